package main

import (
	"slices"
	"testing"
)

func tableWith(rows string) string { return header + "\n|---|---|--:|--:|\n" + rows + "\n\nText.\n" }

func TestEachLoadBalancerHasItsFastestRow(t *testing.T) {
	rows, err := readTable(tableWith("| a | slow | 9 | 9 |\n| a | tuned | 4 | 5 |\n| b | default | 1 | 2 |"))
	if err != nil {
		t.Fatal(err)
	}
	want := []bar{{"b", "default", 1, 0, longestBar / 4}, {"a", "tuned", 4, rowHeight, longestBar}}
	if got := fastest(rows); !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}

func TestTableThatCannotBeDrawnIsRefused(t *testing.T) {
	for _, page := range []string{"", tableWith("| a | 1 |"), tableWith("| a | b | 1 s | 2 |"), tableWith("| a | b | 0 | 0 |")} {
		if rows, err := readTable(page); err == nil {
			t.Errorf("%q gives %v, want an error", page, rows)
		}
	}
}
