package meta

import (
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/placement"
)

// snapshotOfTiering is the version of every snapshot once a topic was tiered. It never goes back, because partition logs keep
// entries that earlier builds cannot read.
const snapshotOfTiering = 14

// checkTiering rejects settings that turn tiered storage on where it cannot work, or off without consent.
func (p Policy) checkTiering(t *placement.Table, before, after config.Topic) error {
	if err := config.CheckTieringChange(before, after); err != nil || before.Tiering != nil || after.Tiering == nil {
		return err
	}
	if err := KnowObjectStorage(t); err != nil || p.CheckObjectStore == nil {
		return err
	}
	return p.CheckObjectStore()
}
