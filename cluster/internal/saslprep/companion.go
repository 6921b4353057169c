package saslprep

import (
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"fmt"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/proto/access"
)

const (
	namePrefix    = "millstream-saslprep-"
	nameHashBytes = 16
)

// CompanionName returns the name of a user's companion. It has a hash, because the user's name may be as long as any name.
func CompanionName(user string) string {
	sum := sha256.Sum256([]byte(user))
	return fmt.Sprintf("%s%x", namePrefix, sum[:nameHashBytes])
}

// IsCompanion reports whether a name has the form of CompanionName.
func IsCompanion(name string) bool {
	hash, ok := strings.CutPrefix(name, namePrefix)
	return ok && len(hash) == 2*nameHashBytes && strings.Trim(hash, "0123456789abcdef") == ""
}

// Changes returns a change whose credentials are derived from a password, followed by that of its companion if it needs one. That
// takes some milliseconds of CPU time. Errors are those of access.Derive.
func Changes(c access.UserChange, password string) ([]access.UserChange, error) {
	prepared := prepare(password)
	i := slices.IndexFunc(c.Set, func(set access.Credential) bool { return set.Mechanism == access.ScramSHA256 })
	if i < 0 || prepared == password {
		return []access.UserChange{c}, nil
	}
	own := c.Set[i]
	keys, err := access.Derive(own.Mechanism, prepared, own.Salt, own.Iterations)
	if err != nil {
		return nil, err
	}
	companion := masked(own, keys)
	// Without the real salt, a companion that outlives the user's credential is of no use for guessing the old password.
	companion.Salt = make([]byte, len(own.Salt))
	_, _ = rand.Read(companion.Salt) // it never fails
	return []access.UserChange{c, {Name: CompanionName(c.Name), Set: []access.Credential{companion}}}, nil
}

// Normalized returns the credential of the normalized password, from the SCRAM-SHA-256 credentials of a user and of its companion. If
// the companion was made for another credential, no password matches the result.
func Normalized(own, companion access.Credential) access.Credential { return masked(own, companion) }

// masked is its own inverse.
func masked(own, keys access.Credential) access.Credential {
	mask := func(label string, key []byte) []byte {
		pad := own.Mechanism.Sign(own.ServerKey, []byte(label))
		subtle.XORBytes(pad, pad, key)
		return pad
	}
	result := own
	// The server signs a client's messages with ServerKey too. Those contain commas, so no signature equals a pad.
	result.StoredKey = mask("millstream saslprep stored key", keys.StoredKey)
	result.ServerKey = mask("millstream saslprep server key", keys.ServerKey)
	return result
}
