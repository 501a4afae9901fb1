package reach

import (
	"maps"
	"slices"
	"time"
)

// Set replaces all attempts.
func (p *Prober) Set(wish map[Key]Attempt, askPause time.Duration) {
	ended := slices.DeleteFunc(p.keys(), func(k Key) bool { _, stays := wish[k]; return stays })
	p.Change(wish, ended, askPause)
}

// Reports returns all verdicts.
func (p *Prober) Reports() map[Key]Report {
	out := map[Key]Report{}
	for _, k := range p.keys() {
		if r := p.Report(k); r != (Report{}) {
			out[k] = r
		}
	}
	return out
}

func (p *Prober) keys() []Key {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Collect(maps.Keys(p.subjects))
}
