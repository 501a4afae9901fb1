// Package property checks properties with package rapid, so that a change only fails for what it has changed: the quick
// form of a test always tries the same cases.
package property

import (
	"flag"
	"strconv"
	"testing"

	"pgregory.net/rapid"

	"heraldlb.io/herald/e2etest/long"
)

// Check tries a number of cases. With the build tag long, it tries a hundred times as many, from a new seed. The flags
// -rapid.checks and -rapid.seed override both. Parallel tests must not call it.
func Check(t *testing.T, cases int, property func(*rapid.T)) {
	t.Helper()
	const newSeed = 0
	defaults := map[string]int{"rapid.checks": long.Choose(cases, 100*cases), "rapid.seed": long.Choose(1, newSeed)}
	flag.Visit(func(given *flag.Flag) { delete(defaults, given.Name) })
	for name, value := range defaults {
		if err := flag.Lookup(name).Value.Set(strconv.Itoa(value)); err != nil { // flag.Set would mark it as given
			t.Fatal(err)
		}
	}
	rapid.Check(t, property)
}
