package service

import "slices"

// InTurns reorders items so that namespaces take turns: first comes the first item of each namespace, then the second one of each.
// Otherwise, the order stays. If only the first items get something, each namespace thus has an equal share, and what it does not
// need goes to the others.
func InTurns[T any](items []T, namespaceOf func(T) string) []T {
	var rounds [][]T
	seen := map[string]int{}
	for _, item := range items {
		namespace := namespaceOf(item)
		round := seen[namespace]
		seen[namespace]++
		if round == len(rounds) {
			rounds = append(rounds, nil)
		}
		rounds[round] = append(rounds[round], item)
	}
	return slices.Concat(rounds...)
}
