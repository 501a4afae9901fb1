package controller

import (
	"fmt"
	"slices"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

func TestConditionsOfUnconcernedServicesAreNotComputedAgain(t *testing.T) {
	b, set := newState(""), conditionSet{}
	key := func(name string) types.NamespacedName { return types.NamespacedName{Name: name} }
	for _, name := range []string{"changed", "had-one", "other", "reported"} {
		b.services[key(name)] = &serviceState{key: key(name)}
	}
	asked := func(some ...types.NamespacedName) string {
		var names []string
		set.update(b, slices.Values(some), func(e *serviceState) *metav1.Condition {
			names = append(names, e.key.Name)
			return map[string]*metav1.Condition{"had-one": {}}[e.key.Name]
		})
		clear(b.unreviewed)
		return fmt.Sprint(slices.Sorted(slices.Values(names)))
	}
	if got := asked(); got != "[changed had-one other reported]" {
		t.Errorf("the first update asks for %s, want all", got)
	}
	b.markChanged(key("changed"))
	if got := asked(key("reported")); got != "[changed had-one reported]" {
		t.Errorf("the next one asks for %s", got)
	}
}
