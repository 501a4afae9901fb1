package idle

// Gate blocks its callers while their process counts as stopped. A simulation runs many speakers in one process, and pauses
// one of them by holding back its packets and its timers. The nil Gate is always open.
type Gate func()

// Pass returns when the Gate is open. The caller must hold no lock.
func (g Gate) Pass() {
	if g != nil {
		g()
	}
}
