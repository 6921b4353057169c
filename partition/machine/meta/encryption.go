package meta

// A cluster stores one definition before its first encrypted upload, and never drops it. Its command and all later snapshots have
// versions that earlier builds reject: such a build would take the encrypted objects for missing. It also tells a node that has lost its
// key file setting not to upload plaintext.

import (
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/definition"
)

const (
	encryptionKind = "encryption"
	encryptionName = "objects"

	// There are two, because only a snapshot's version records placement.Table.Tiered.
	snapshotOfEncryption       = 15
	snapshotOfEncryptedTiering = 16
)

// Encrypts reports whether the cluster has begun to encrypt what it uploads.
func Encrypts(t *placement.Table) bool {
	_, ok := t.Definition(encryptionKind, encryptionName)
	return ok
}

// BeginEncryption returns the change after which Encrypts holds. It fails with fault.ConditionFailed if another node was first.
func BeginEncryption() []definition.Change {
	return []definition.Change{{Definition: definition.Definition{Kind: encryptionKind, Name: encryptionName, Body: []byte("{}")}}}
}

func beginsEncryption(c definition.Change) bool { return c.Kind == encryptionKind }

// encryptionSnapshot is the least version of a snapshot as far as encryption goes.
func encryptionSnapshot(t *placement.Table) uint32 {
	switch {
	case !Encrypts(t):
		return 0
	case t.Tiered:
		return snapshotOfEncryptedTiering
	}
	return snapshotOfEncryption
}
