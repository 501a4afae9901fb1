package script

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// String returns the text that Parse reads.
func (s Script) String() string {
	text := fmt.Sprintf("nodes %d\nnetworks %d\n", s.Nodes, s.Networks)
	for _, setting := range [][2]string{{"option", string(s.Option)}, {"stranger", s.Stranger}, {"fails", s.Fails}} {
		if setting[1] != "" {
			text += setting[0] + " " + setting[1] + "\n"
		}
	}
	if s.Plays != 0 {
		text += fmt.Sprintln("plays", s.Plays)
	}
	for _, step := range s.Steps {
		text += step.String() + "\n"
	}
	return text
}

func (s Step) String() string {
	words := fmt.Sprintln(s.At, s.Action, s.Service, strings.Join(s.Nodes, ","), s.Network)
	if forms[s.Action].lasts {
		words += fmt.Sprint("for ", s.For)
	}
	return strings.Join(strings.Fields(words), " ")
}

// Parse reads a script. A comment begins with #.
func Parse(text string) (s Script, err error) {
	for i, line := range strings.Split(text, "\n") {
		line, _, _ = strings.Cut(line, "#")
		switch words := strings.Fields(line); len(words) {
		case 0:
		case 2:
			err = s.set(words[0], words[1])
		default:
			err = s.addStep(words)
		}
		if err != nil {
			return Script{}, fmt.Errorf("line %d: %w", i+1, err)
		}
	}
	return s, s.validate()
}

func (s *Script) set(name, value string) (err error) {
	switch name {
	case "nodes":
		s.Nodes, err = strconv.Atoi(value)
	case "networks":
		s.Networks, err = strconv.Atoi(value)
	case "plays":
		s.Plays, err = strconv.Atoi(value)
	case "option":
		s.Option = Option(value)
	case "stranger":
		s.Stranger = value
	case "fails":
		s.Fails = value
	default:
		err = fmt.Errorf("unknown setting %q: must be nodes, networks, option, stranger, fails or plays", name)
	}
	return err
}

func (s *Script) addStep(words []string) error {
	next := func() (word string) {
		if len(words) > 0 {
			word, words = words[0], words[1:]
		}
		return word
	}
	at, err := time.ParseDuration(next())
	if err != nil {
		return err
	}
	step := Step{At: at, Action: Action(next())}
	f, known := forms[step.Action]
	if !known {
		return fmt.Errorf("unknown action %q: see docs/simulation.md", step.Action)
	}
	if f.service {
		step.Service = next()
	}
	if f.nodes {
		step.Nodes = strings.Split(next(), ",")
	}
	if f.network {
		step.Network = Network(next())
	}
	if f.lasts {
		if next() != "for" {
			return errors.New(`the step lacks a word, or does not end with a duration such as "for 5s"`)
		}
		if step.For, err = time.ParseDuration(next()); err != nil {
			return err
		}
	}
	if len(words) > 0 {
		return fmt.Errorf("unexpected %q at the end of the step", words[0])
	}
	s.Steps = append(s.Steps, step)
	return nil
}
