package config

import (
	"strings"
	"testing"
)

// Each message shows the correct form, and the pool is accepted with that form in place of what was typed.
func TestMessagesShowTheCorrectForm(t *testing.T) {
	messages := func(spec string) (all string) {
		text := "apiVersion: heraldlb.io/v1beta1\nkind: IPAddressPool\nmetadata: {name: p}\nspec:\n  " + spec + "\n"
		r, problems := ParseFiles(map[string]string{"f": text})
		_, more := New(r)
		for _, p := range append(problems, more...) {
			all += p.Text()
		}
		return all
	}
	for _, c := range []struct{ around, typed, form, place string }{
		{"%", "dhcp:", "dhcp: {}", ""},
		{"%", "dhcp: true", "dhcp: {}", "line 5"},
		{"%", "dhcp: yes", "dhcp: {}", "line 5"},
		{"%", "nodes:", `nodes: {ports: ["80", "443"]}`, ""},
		{"dhcp:\n    %", "hostname: {name}", `hostname: "{name}"`, "line 6"},
		{"dhcp:\n    maxLeases: 3\n    %", "hostname: {name}-{namespace}", `hostname: "{name}-{namespace}"`, "line 7"},
		{"dhcp: {%}", "hostname: lab-{name}", `hostname: "lab-{name}"`, "line 5"},
		{"dhcp: {%}", "clusterName: 2", `clusterName: "2"`, "line 5"},
		{"nodes: {%}", "ports: 80", `ports: ["80"]`, "line 5"},
		{"%", "addresses: 192.0.2.0/28", "addresses: [192.0.2.0/28]", "line 5"},
	} {
		got := messages(strings.Replace(c.around, "%", c.typed, 1))
		if !strings.Contains(got, c.form) || !strings.Contains(got, c.place) {
			t.Errorf("for %s, the message is %q, want %s %s", c.typed, got, c.place, c.form)
		}
		if got := messages(strings.Replace(c.around, "%", c.form, 1)); got != "" {
			t.Errorf("%s is not accepted: %s", c.form, got)
		}
	}
	if got := messages("dhcp:\n    hostname: lab-{name}\n  drain: [true"); !strings.Contains(got, "not valid YAML") {
		t.Errorf("another mistake is blamed on the host name: %s", got)
	}
}
