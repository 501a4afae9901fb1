package problem

import (
	"os"
	"regexp"
	"slices"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/api/v1beta1"
)

func TestEachProblemIsDeclaredOnceAndInFull(t *testing.T) {
	seen := map[Problem]bool{}
	for _, p := range All() {
		if p.ID == "" || p.Meaning == "" || p.Remedy == "" || p.Severity == "" || !slices.Contains(Checks, p.Check) {
			t.Errorf("incomplete: %+v", p)
		}
		key := Problem{ID: p.ID, Condition: p.Condition}
		if p.Condition != (Condition{}) && seen[key] {
			t.Errorf("%s of the condition %s is declared twice", p.ID, p.Condition.Type)
		}
		seen[key] = true
	}
}

// The packages that decide have constants for their reasons. A new one needs a declaration here.
func TestEachReasonInTheCodeIsDeclared(t *testing.T) {
	noProblem := []string{"PoolGone", "ExtraAddress"} // why an address is released
	for file, constant := range map[string]string{
		"../ipam/reasons.go":           `service\.Reason = "(\w+)"`,
		"../service/refusal.go":        ` Reason = "(\w+)"`,
		"../config/problem.go":         `\tReason\w+ += "(\w+)"`,
		"../../api/v1beta1/speaker.go": `Omitted otherwise\.\n\tSpeaker\w+ = "(\w+)"`,
	} {
		code, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		found := regexp.MustCompile(constant).FindAllSubmatch(code, -1)
		if len(found) == 0 {
			t.Errorf("%s has no reasons", file)
		}
		for _, m := range found {
			id := string(m[1])
			if !slices.Contains(noProblem, id) && !slices.ContainsFunc(All(), func(p Problem) bool { return p.ID == id }) {
				t.Errorf("%s of %s is not declared", id, file)
			}
		}
	}
}

func TestHeraldctlReadsTheProblemThatASpeakerReports(t *testing.T) {
	for _, want := range []Problem{ConntrackFull, NotSteering.Because(v1beta1.ReasonNoKubeProxy), ReturnPathLost.Because("New")} {
		if got, reported := InCondition(want.Report("a message").Condition()); !reported || got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
	for _, c := range []metav1.Condition{
		{Type: v1beta1.SpeakerReady, Status: metav1.ConditionTrue},
		{Type: v1beta1.SpeakerServicePathHealthy, Status: metav1.ConditionTrue},
		{Type: v1beta1.SpeakerConntrackFull, Status: metav1.ConditionFalse},
	} {
		if p, reported := InCondition(c); reported {
			t.Errorf("%s=%s is read as the problem %s", c.Type, c.Status, p.ID)
		}
	}
}

func TestProblemOfALaterSpeakerIsNotIgnored(t *testing.T) {
	p, reported := InCondition(metav1.Condition{Type: "CableChewed", Status: metav1.ConditionTrue})
	if !reported || p.ID != "CableChewed" || p.Severity != Warning || p.Check != CheckSpeakers {
		t.Errorf("got %+v, %t", p, reported)
	}
}
