package migrate

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/config"
)

type Object struct {
	Kind, Name string
	YAML       string // a single document
}

// validate returns the drafts that Herald accepts together, and their configuration. It reports why the others are rejected.
func (c *conversion) validate() (out []Object, cluster Cluster) {
	slices.SortStableFunc(c.drafts, func(x, y *draft) int { return cmp.Or(cmp.Compare(x.kind, y.kind), cmp.Compare(x.name, y.name)) })
	var drafts []*draft
	for i, d := range c.drafts {
		if i > 0 && c.drafts[i-1].kind == d.kind && c.drafts[i-1].name == d.name {
			first := c.drafts[i-1].from
			c.report(d.from, d.from.node.Line, "", Refused, "%s %s was already created from another object (%s): rename one of them", d.kind, d.name,
				Remark{File: first.file, Line: first.at(first.node.Line)}.Place())
		} else if c.encode(d) {
			drafts = append(drafts, d)
		}
	}
	for {
		var problems []config.Problem
		cluster.Resources, drafts = c.parse(drafts)
		cluster.Config, problems = config.New(cluster.Resources)
		refused := slices.DeleteFunc(slices.Clone(problems), func(p config.Problem) bool { return p.Condition == config.ConditionResolvedRefs })
		if len(refused) == 0 {
			c.reportProblems(drafts, problems, Check)
			break
		}
		c.reportProblems(drafts, refused, Refused)
		without := map[[2]string]bool{}
		for _, p := range refused {
			without[[2]string{p.Kind, p.Name}] = true
		}
		drafts = slices.DeleteFunc(drafts, func(d *draft) bool { return without[[2]string{d.kind, d.name}] })
	}
	for _, d := range drafts {
		out = append(out, Object{d.kind, d.name, d.text})
	}
	return out, cluster
}

// reportProblems reports problems of drafts at their place in the input.
func (c *conversion) reportProblems(drafts []*draft, problems []config.Problem, level Level) {
	for _, p := range problems {
		for _, d := range drafts {
			if d.kind == p.Kind && d.name == p.Name {
				c.reportProblem(d, p, level)
			}
		}
	}
}

var variable = regexp.MustCompile(`\$\{[A-Za-z_][^}]*\}`)

// reportProblem names the field if the object has the same kind in the input, and otherwise the new object.
func (c *conversion) reportProblem(d *draft, p config.Problem, level Level) {
	if name := cmp.Or(variable.FindString(p.Message), variable.FindString(d.text)); name != "" && level == Refused {
		p.Message = name + " is a variable, which Flux or another program replaces when it applies the file: without -f, heraldctl converts the objects of the cluster, which have the values"
	}
	if d.from.kind == d.kind {
		c.report(d.from, d.line(p.Field), p.Field, level, "%s", p.Message)
		return
	}
	c.report(d.from, d.line(p.Field), "", level, "%s", p.Error())
}

// encode sets the draft's text, and reports whether that is possible.
func (c *conversion) encode(d *draft) bool {
	metadata := map[string]any{"name": d.name}
	if !empty(d.labels) {
		metadata["labels"] = d.labels
	}
	var b bytes.Buffer
	encoder := yaml.NewEncoder(&b)
	encoder.SetIndent(2)
	encoder.CompactSeqIndent()
	if err := encoder.Encode(map[string]any{"apiVersion": v1beta1.GroupVersion.String(), "kind": d.kind, "metadata": metadata, "spec": d.spec}); err != nil {
		c.report(d.from, d.from.node.Line, "", Refused, "%s %s cannot be written: %v", d.kind, d.name, err)
		return false
	}
	d.text = b.String()
	return true
}

// chunkSize is the number of drafts for each call of config.Parse, which limits the size of its input.
const chunkSize = 500

// parse parses the drafts as Herald does. It reports those that are invalid, and returns the others.
func (c *conversion) parse(drafts []*draft) (all config.Resources, valid []*draft) {
	for chunk := range slices.Chunk(drafts, chunkSize) {
		texts, byField := map[string]string{}, map[string]*draft{}
		for i, d := range chunk {
			key := fmt.Sprint(i)
			texts[key], byField[fmt.Sprintf("data[%q]", key)] = d.text, d
		}
		r, problems := config.Parse("", texts)
		invalid := map[*draft]bool{}
		for _, p := range problems {
			key, _, _ := strings.Cut(p.Field, " ")
			if d := byField[key]; d != nil {
				invalid[d] = true
				c.reportProblem(d, config.Problem{Kind: d.kind, Name: d.name, Message: p.Message}, Refused)
			}
		}
		valid = append(valid, slices.DeleteFunc(chunk, func(d *draft) bool { return invalid[d] })...)
		all.Pools, all.Communities = append(all.Pools, r.Pools...), append(all.Communities, r.Communities...)
		all.L2Advertisements, all.BGPAdvertisements = append(all.L2Advertisements, r.L2Advertisements...), append(all.BGPAdvertisements, r.BGPAdvertisements...)
		all.BGPPeers, all.BFDProfiles = append(all.BGPPeers, r.BGPPeers...), append(all.BFDProfiles, r.BFDProfiles...)
	}
	return all, valid
}

// Documents returns objects as YAML documents.
func Documents(objects []Object) string {
	var texts []string
	for _, o := range objects {
		texts = append(texts, o.YAML)
	}
	return strings.Join(texts, "---\n")
}

// File returns the file for an object. Users apply the files one after the other: FilePools has no effect outside the cluster, FileLayer2
// starts answers to ARP and NDP, and FileBGP starts BGP sessions.
func (o Object) File() string {
	switch o.Kind {
	case config.KindL2Advertisement:
		return FileLayer2
	case config.KindBGPAdvertisement, config.KindBGPPeer:
		return FileBGP
	}
	return FilePools
}

// The files, in the order in which users apply them.
const (
	FilePools  = "pools.yaml"
	FileLayer2 = "layer2.yaml"
	FileBGP    = "bgp.yaml"
)

// Script returns shell commands that add the annotations, or an empty string.
func (r Result) Script() string {
	var b strings.Builder
	if len(r.Services) > 0 {
		b.WriteString("# If you keep the Services in Git, add the annotations there too. Otherwise a Service that is created again gets another address.\n")
	}
	for _, s := range r.Services {
		b.WriteString(s.command("service"))
	}
	if len(r.Gateways) > 0 {
		b.WriteString("# If you keep the Gateways in Git, change them there too. They pass the annotations on.\n")
	}
	for _, g := range r.Gateways {
		b.WriteString(g.command("gateways." + gatewayGroup))
	}
	return b.String()
}

// command returns the line of a script that adds the annotations to an object of this resource.
func (a Annotations) command(resource string) string {
	object := fmt.Sprintf("%s -n %s %s", resource, quote(a.Namespace), quote(a.Name))
	if a.Infrastructure {
		set, _ := json.Marshal(a.Set) // strings cause no error
		patch := fmt.Sprintf(`{"spec":{"infrastructure":{"annotations":%s}}}`, set)
		return fmt.Sprintf("kubectl patch %s --type merge -p %s\n", object, quote(patch))
	}
	line := "kubectl annotate --overwrite " + object
	for _, pair := range a.pairs() {
		line += " " + quote(pair)
	}
	return line + "\n"
}

// pairs returns the annotations as KEY=VALUE, sorted.
func (a Annotations) pairs() (out []string) {
	for _, key := range slices.Sorted(maps.Keys(a.Set)) {
		out = append(out, key+"="+a.Set[key])
	}
	return out
}

func quote(s string) string { return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'" }
