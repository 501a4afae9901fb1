package cli

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// helpWidth is the maximum length of lines in help texts: the default width of terminals.
const helpWidth = 80

// commandGroups are the groups of commands in heraldctl --help. A last group contains all other commands. There are
// more commands than a screen has lines, so only some groups describe theirs.
var commandGroups = []struct {
	title     string
	commands  []string
	described bool
}{
	{"Find problems", []string{"status", "explain", "test", "doctor", "ui"}, true},
	{"Plan and make changes", []string{"validate", "simulate", "drain", "move"}, true},
	{"List", []string{"announcements", "events", "peers", "pools", "speakers"}, false},
	{"Set up and remove", []string{"migrate", "observe", "control-plane", "cleanup"}, false},
}

// globalFlags matches the part of cobra's template with the flags of all commands. heraldctl options lists them.
var globalFlags = regexp.MustCompile(`(?s){{if \.HasAvailableInheritedFlags}}.*?{{end}}`)

// setHelp sets the help of all commands.
func setHelp(root *cobra.Command) {
	usage := strings.ReplaceAll(root.UsageTemplate(), ".FlagUsages", fmt.Sprint(".FlagUsagesWrapped ", helpWidth))
	root.SetUsageTemplate(globalFlags.ReplaceAllLiteralString(usage, `{{if .HasAvailableInheritedFlags}}

"{{.Root.CommandPath}} options" lists the flags of all commands, such as --context.{{end}}`))
	wrapHelp(root)
	commandHelp := root.HelpFunc()
	root.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		if cmd.HasParent() {
			commandHelp(cmd, args)
		} else {
			printOverview(cmd.OutOrStdout(), cmd)
		}
	})
}

// wrapHelp breaks the lines of the descriptions of a command and its subcommands.
func wrapHelp(cmd *cobra.Command) {
	paragraphs := strings.Split(cmd.Long, "\n\n")
	for i, p := range paragraphs {
		paragraphs[i] = wrap(strings.Join(strings.Fields(p), " "), helpWidth, 0)
	}
	cmd.Long = strings.Join(paragraphs, "\n\n")
	for _, c := range cmd.Commands() {
		wrapHelp(c)
	}
}

// printOverview prints the help of the program, which fits on one screen.
func printOverview(w io.Writer, root *cobra.Command) {
	var others []string
	short := map[string]string{}
	for _, cmd := range root.Commands() {
		if cmd.IsAvailableCommand() {
			others, short[cmd.Name()] = append(others, cmd.Name()), cmd.Short
		}
	}
	const nameLine = "%-20s%s\n"
	fmt.Fprintf(w, "%s.\n\n", root.Short)
	for _, group := range commandGroups {
		others = slices.DeleteFunc(others, func(name string) bool { return slices.Contains(group.commands, name) })
		if !group.described {
			fmt.Fprintf(w, nameLine, group.title+":", strings.Join(group.commands, ", "))
			continue
		}
		fmt.Fprintf(w, "%s:\n", group.title)
		for _, name := range group.commands {
			start := fmt.Sprintf("  %-10s", name)
			fmt.Fprintln(w, wrap(start+short[name], helpWidth, len(start)))
		}
		fmt.Fprintln(w)
	}
	fmt.Fprintf(w, nameLine, "Other:", strings.Join(others, ", "))
	fmt.Fprintf(w, `
Usage:
  %[1]s [command] --help   Describe a command and its flags
  %[1]s options            List flags such as --context, and exit codes
`, root.CommandPath())
}

func options() *cobra.Command {
	return &cobra.Command{
		Use:     "options",
		Short:   "List the flags and the exit codes of all commands",
		Example: "heraldctl options",
		Args:    takes("", 0, 0),
		Run: func(cmd *cobra.Command, _ []string) {
			fmt.Fprintf(cmd.OutOrStdout(), `Flags of all commands:
%s
Exit codes:
  0 success, 1 command failed, 2 invalid command line, 3 needs attention
`, cmd.InheritedFlags().FlagUsagesWrapped(helpWidth))
		},
	}
}
