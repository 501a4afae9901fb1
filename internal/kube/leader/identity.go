package leader

import (
	"crypto/rand"
	"fmt"
	"strconv"
	"strings"
)

// Holder is what the identity in a Lease says about a process. An annotation of the Lease could not carry this, because the
// next leader may be too old to replace it.
type Holder struct {
	Host             string
	Version          string // empty if the process reports none
	ManifestRevision int    // 0 if it reports none
}

// NewIdentity returns HOST_RANDOM.REVISION_VERSION. Earlier builds ignore the part between the underscores.
func (h Holder) NewIdentity() string {
	return fmt.Sprintf("%s_%s.%d_%s", h.Host, rand.Text(), h.ManifestRevision, h.Version)
}

// ParseIdentity returns the parts of an identity.
func ParseIdentity(identity string) Holder {
	host, rest, _ := strings.Cut(identity, "_")
	middle, version, _ := strings.Cut(rest, "_")
	_, number, _ := strings.Cut(middle, ".")
	revision, _ := strconv.Atoi(number)
	return Holder{Host: host, Version: version, ManifestRevision: revision}
}
