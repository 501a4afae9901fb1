// Package text formats lists and quotations for messages.
package text

import (
	"fmt"
	"strings"
)

// Join is [strings.Join] for items of any type.
func Join[T any](items []T, separator string) string {
	texts := make([]string, len(items))
	for i, item := range items {
		texts[i] = fmt.Sprint(item)
	}
	return strings.Join(texts, separator)
}

// First lists items, but no more than most: "n1, n2 and 5 more".
func First(items []string, most int) string {
	if more := len(items) - most; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(items[:most], ", "), more)
	}
	return strings.Join(items, ", ")
}

// Cut shortens s to at most this many bytes, without splitting a character.
func Cut(s string, most int) string {
	if len(s) <= most {
		return s
	}
	const more = "..."
	return strings.ToValidUTF8(s[:most-len(more)], "") + more
}

// Sentence capitalizes a clause, unless it begins with the name of a field or an annotation.
func Sentence(clause string) string {
	first, _, _ := strings.Cut(clause, " ")
	if clause == "" || strings.ContainsAny(first, "./") {
		return clause
	}
	return strings.ToUpper(clause[:1]) + clause[1:]
}
