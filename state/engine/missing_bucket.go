package engine

import (
	"path/filepath"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state"
)

// restoreHint is the remedy for files that nothing on this node can replace.
const restoreHint = "replace a node of a cluster, or use millstream backup restore; an older copy of the directory needs " +
	"millstream recover --older-copy, or connectors and groups may skip or repeat records"

func (v *diskVolume) errMissing(id bucketID, cause error) error {
	err := fault.New(fault.StorageError, "bucket %s of the manifest is not there: %w", id, cause)
	if filepath.Base(v.dir) == state.ClassMeta.String() {
		return err.WithHint(restoreHint)
	}
	return err.WithHint("to give up all records of this class, move any folders out of %s and start once with --storage-accept-loss; or %s",
		v.dir, restoreHint)
}

// restartIfEmptied gives a class without any bucket an empty one, and returns its manifest. The sidecar still shows the loss after a
// crash. A class with some buckets is left alone: without the active one, intact logs in the others might be taken for deleted.
func (c *class) restartIfEmptied(m manifest) (manifest, error) {
	if names, err := c.vol.list(); err != nil || len(names) > 0 {
		return m, err
	}
	m.buckets = m.buckets[len(m.buckets)-1:]
	if err := c.vol.stage(m.encode()); err != nil {
		return m, err
	}
	if err := c.vol.publish(); err != nil {
		return m, err
	}
	b, err := c.vol.create(m.buckets[0])
	if err != nil {
		return m, err
	}
	c.lose(0, 0, "its buckets are not there")
	return m, b.close()
}
