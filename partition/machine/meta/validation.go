package meta

// A build without schema id validation would keep its topic keys, and accept every record. So the keys wait until all nodes know
// them, and their commands and snapshots have versions that such a build rejects.

import (
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/placement"
)

// KnowValidation rejects the topic keys of schema id validation while a node has a build without them. Error: fault.UnsupportedVersion.
func KnowValidation(t *placement.Table) error {
	return know(t, versionOfProtection, "topics can validate schema ids when every node has a build that does it")
}

// checkValidation is KnowValidation for settings that need it.
func checkValidation(t *placement.Table, settings map[string]string) error {
	if !config.NamesValidation(settings) {
		return nil
	}
	return KnowValidation(t)
}

// withValidation raises the version of a command that sets these settings.
func withValidation(c Command, settings map[string]string) Command {
	if config.NamesValidation(settings) {
		c.stored.Version = max(c.stored.Version, versionOfProtection)
	}
	return c
}

// validationSnapshot is the least version of a snapshot as far as schema id validation and KnowPublishing go. They came with the
// same release as encryption, and share its versions.
func validationSnapshot(t *placement.Table) uint32 {
	for _, topic := range t.Topics {
		switch {
		case !config.NamesValidation(topic.Config.Overrides) && !topic.Config.Stream.NeedsPublishing():
		case t.Tiered:
			return snapshotOfEncryptedTiering
		default:
			return snapshotOfEncryption
		}
	}
	return 0
}
