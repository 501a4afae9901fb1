package service

import (
	"strings"
	"testing"
)

func TestNamespacesTakeTurns(t *testing.T) {
	got := InTurns(strings.Fields("b1 b2 b3 a1 b4 c1 a2"), func(item string) string { return item[:1] })
	if got, want := strings.Join(got, " "), "b1 a1 c1 b2 a2 b3 b4"; got != want {
		t.Errorf("the order is %s, want %s", got, want)
	}
}
