// Package excuse lets tests with random histories accept what the manual documents as a limit, and nothing else. An excuse
// quotes its limit, covers one address for a bounded time, and is counted. A fault of Herald is no limit: it gets a test
// that is expected to fail.
package excuse

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"
)

// Limit is a documented case in which Herald does not keep one of its rules.
type Limit struct {
	Name  string
	Page  string        // a file in docs/
	Quote string        // the words that state the limit on that page
	Most  time.Duration // for one address; zero in a test without a clock, where it covers one step
}

// Check returns an error unless the manual in a directory states the limit. It ignores line breaks.
func (l Limit) Check(docs string) error {
	page, err := os.ReadFile(filepath.Join(docs, l.Page))
	if err != nil {
		return fmt.Errorf("excuse %q: %w", l.Name, err)
	}
	if l.Quote == "" || !strings.Contains(strings.Join(strings.Fields(string(page)), " "), l.Quote) {
		return fmt.Errorf("excuse %q: %s does not say %q: correct the quote, or delete the excuse", l.Name, l.Page, l.Quote)
	}
	return nil
}

// Tally counts excuses. The zero Tally is empty. It is safe for concurrent use.
type Tally struct {
	mu   sync.Mutex
	uses map[Limit][]time.Duration
}

// Add records that a limit has excused one address for some time.
func (t *Tally) Add(l Limit, lasted time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.uses == nil {
		t.uses = map[Limit][]time.Duration{}
	}
	t.uses[l] = append(t.uses[l], lasted)
}

// String returns a line for each limit that was used, sorted by name.
func (t *Tally) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.uses) == 0 {
		return "excuses: none"
	}
	out := "excuses:"
	byName := func(x, y Limit) int { return strings.Compare(x.Name, y.Name) }
	for _, l := range slices.SortedFunc(maps.Keys(t.uses), byName) {
		out += fmt.Sprintf("\n%7d x %s (%s)", len(t.uses[l]), l.Name, l.Page)
		if l.Most > 0 {
			out += fmt.Sprintf(", for up to %v of %v", slices.Max(t.uses[l]).Round(time.Millisecond), l.Most)
		}
	}
	return out
}
