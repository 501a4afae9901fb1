package gossip

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/go-kit/log/level"
	"github.com/hashicorp/memberlist"

	"heraldlb.io/herald/internal/idle"
)

const (
	// keyInterval is the time between two reads of the secret.
	keyInterval = 5 * time.Second

	// keyDelay is how long a new key is accepted before it is used, and how long a removed key is accepted after its
	// last use. Members notice a change at different times: within seconds from the API server, and within about a
	// minute from a file that the kubelet updates.
	keyDelay = 2 * time.Minute
)

// rotation decides which keys a member accepts, and which one it uses. A new key is accepted immediately. It is used
// when all members have had time to accept it. The old key is accepted until all members have had time to use the new
// one. So members that notice a change within keyDelay of each other always understand each other, however the secret
// is edited.
type rotation struct {
	keys []heldKey // messages are encrypted with the first one
}

type heldKey struct {
	key      []byte
	since    time.Time // when it was first wanted
	unwanted time.Time // since when it is neither wanted nor used; zero if it is
}

// update sets the wanted keys, with the one to use first, and reports whether anything changed.
func (r *rotation) update(now time.Time, wanted [][]byte) (changed bool) {
	for _, key := range wanted {
		if r.index(key) < 0 {
			r.keys = append(r.keys, heldKey{key: key, since: now})
			changed = true
		}
	}
	if i := r.index(wanted[0]); i > 0 && now.Sub(r.keys[i].since) >= keyDelay {
		primary := r.keys[i]
		r.keys = slices.Insert(slices.Delete(r.keys, i, i+1), 0, primary)
		changed = true
	}
	for i := len(r.keys) - 1; i > 0; i-- {
		k := &r.keys[i]
		switch {
		case slices.ContainsFunc(wanted, func(w []byte) bool { return bytes.Equal(w, k.key) }):
			k.unwanted = time.Time{}
		case k.unwanted.IsZero():
			k.unwanted = now
		case now.Sub(k.unwanted) >= keyDelay:
			r.keys = slices.Delete(r.keys, i, i+1)
			changed = true
		}
	}
	return changed
}

func (r *rotation) index(key []byte) int {
	return slices.IndexFunc(r.keys, func(k heldKey) bool { return bytes.Equal(k.key, key) })
}

// keychain copies a rotation to memberlist's keyring.
type keychain struct {
	rotation
	ring *memberlist.Keyring
}

// newKeychain returns the keychain of a member that starts. It uses the first key immediately, because it cannot know
// how long the others have had it.
func newKeychain(now time.Time, wanted [][]byte) (*keychain, error) {
	ring, err := memberlist.NewKeyring(wanted, wanted[0])
	k := &keychain{ring: ring}
	k.update(now, wanted)
	return k, err
}

// install updates the keyring.
func (k *keychain) install() error {
	for _, held := range k.keys {
		if err := k.ring.AddKey(held.key); err != nil {
			return err
		}
	}
	if err := k.ring.UseKey(k.keys[0].key); err != nil {
		return err
	}
	// Begin at the end: the keyring removes keys in place, while others read it.
	for _, key := range slices.Backward(slices.Clone(k.ring.GetKeys())) {
		if k.index(key) < 0 {
			if err := k.ring.RemoveKey(key); err != nil {
				return err
			}
		}
	}
	return nil
}

// missingSecret is an error of Config.Secret.
type missingSecret struct{ error }

// readKeys reads the secret and derives the keys.
func readKeys(secret func() ([]byte, error)) (keys [][]byte, err error) {
	b, err := secret()
	if err != nil {
		return nil, fmt.Errorf("gossip key: %w", missingSecret{err})
	}
	if keys, err = deriveKeys(b); err != nil {
		return nil, fmt.Errorf("gossip key: %w", err)
	}
	return keys, nil
}

// follow applies changes of the secret until ctx is done. It ignores a secret that is unreadable or invalid.
func (k *keychain) follow(ctx context.Context, s *state) {
	for logged := ""; ; {
		s.metrics.keys.Set(float64(len(k.keys)))
		if !idle.Wait(ctx, keyInterval) {
			return
		}
		wanted, err := readKeys(s.cfg.Secret)
		if err == nil && k.update(time.Now(), wanted) {
			err = k.install()
			level.Info(s.logger).Log("msg", "gossip keys changed", "keys", len(k.keys), "wanted", len(wanted), "speaks_with_first", bytes.Equal(k.keys[0].key, wanted[0]))
		}
		switch {
		case err == nil:
			logged = ""
		case err.Error() != logged:
			logged = err.Error()
			level.Warn(s.logger).Log("msg", "keeping the current gossip keys", "err", err)
		}
	}
}
