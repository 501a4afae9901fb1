package excuse

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestLimitMustBeInTheManual(t *testing.T) {
	docs := t.TempDir()
	if err := os.WriteFile(filepath.Join(docs, "a.md"), []byte("* Failover takes\n  a second.\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for limit, stated := range map[Limit]bool{
		{Page: "a.md", Quote: "takes a second"}: true,
		{Page: "a.md", Quote: "takes a minute"}: false,
		{Page: "b.md", Quote: "takes a second"}: false,
		{Page: "a.md"}:                          false,
	} {
		if err := limit.Check(docs); (err == nil) != stated {
			t.Errorf("%+v: got %v", limit, err)
		}
	}
}

func TestTallyShowsCountAndLongestUse(t *testing.T) {
	var tally Tally
	failover := Limit{Name: "failover", Page: "a.md", Most: time.Second}
	tally.Add(failover, 700*time.Millisecond)
	tally.Add(failover, 300*time.Millisecond)
	tally.Add(Limit{Name: "edit", Page: "b.md"}, 0)
	const want = "excuses:\n      1 x edit (b.md)\n      2 x failover (a.md), for up to 700ms of 1s"
	if got := tally.String(); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
