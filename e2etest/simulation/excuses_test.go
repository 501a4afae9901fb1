package simulation

import (
	"strings"
	"testing"

	"heraldlb.io/herald/e2etest/excuse"
)

func TestEachExcuseIsInTheManual(t *testing.T) {
	for _, l := range limits {
		if err := l.Check("../../docs"); err != nil {
			t.Error(err)
		}
	}
}

func TestExcuseIsCountedAndEnds(t *testing.T) {
	t.Parallel()
	const missesDeletion = "nodes 2\nnetworks 1\n0s create a n1\n2s no-api n1 for 2m\n3s delete a for "
	var tally excuse.Tally
	check(t, missesDeletion+"10s", &tally)
	if want := "1 x a speaker has lost the API server (layer2.md), for up to 10s of 1m0s"; !strings.Contains(tally.String(), want) {
		t.Errorf("got %v\nwant %s", &tally, want)
	}
	check(t, missesDeletion+"90s\nfails deleted", &tally)
}
