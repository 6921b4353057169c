//go:build node || integration

package mirrored

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/mirror"
)

// Goal: a read that names its leader epoch notices a log that has lost its end and grown again, and takes an election for no loss.
// Method: a promoted topic is read to its end, and from there after a restart and after the restore of an earlier backup.
func TestReadAfterLostEnd(t *testing.T) {
	backups := t.TempDir()
	config := cluster.Config{Backup: backup.Config{URL: backups}}
	node := clustertest.StartRestartable(t, config)
	s := on(t, node.Member)
	topic := s.create(1)
	s.copyUsual(topic.Partition(0))
	s.ok(s.logs.Promote(s.ctx, topic, mirror.Promotion{Reverse: true}))
	next := mirror.Read{Partition: topic.Partition(0), From: end - 1, MaxBytes: 1 << 20}
	read := func() mirror.Records { return s.logs.Read(s.ctx, []mirror.Read{next}, 1<<20, time.Second)[0] }
	advance := func() {
		got := read()
		s.ok(got.Err)
		s.equal("the read has advanced, and has an epoch", got.Next > next.From && got.Epoch > 0, true)
		next.From, next.Epoch = got.Next, got.Epoch
	}
	advance()
	s.ok(errOf(s.Backup(s.ctx, backup.Options{})))
	s.ok(errOf(s.produce("t")))
	advance()

	node.Restart(config)
	s = on(t, node.Member)
	s.ok(errOf(s.produce("t")))
	advance()

	o := backup.RestoreOptions{DataDir: filepath.Join(t.TempDir(), "data"), Source: backup.Source{Local: true}}
	s.ok(errOf(cluster.BackupStore{URL: backups}.Restore(s.ctx, o)))
	s = on(t, clustertest.Start(t, cluster.Config{DataDir: o.DataDir}))
	for range 3 {
		s.ok(errOf(s.produce("t")))
	}
	s.fails("a read after the restore", read().Err, mirror.ErrDiverged)
}
