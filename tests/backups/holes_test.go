//go:build integration

package backups

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/state/objectstore/objectstoretest"
)

// Goal: a single node's partial backup has the records before, between and after damage, except those of a transaction whose marker
// it may have lost. Method: change the records at the offsets 1 and 4 on the disk, while a transaction is open from 3 to 5.
func TestBackupAroundDamage(t *testing.T) {
	t.Parallel()
	ctx, l, value := within(t), newLocation(), objectstoretest.RandomBytes(64<<10)
	c := l.config()
	c.DataDir = t.TempDir()
	m := start(t, c, 1)[0]
	createTopic(t, m.KafkaAddr(), "log", 1)
	produce(t, m.KafkaAddr(), "log", 0, "a=0", "b="+string(value), "c=2")
	writer := dial(t, m.KafkaAddr(), kgo.TransactionalID("writer"))
	check(t, errors.Join(writer.BeginTransaction(), writer.ProduceSync(ctx, &kgo.Record{Topic: "log"}).FirstErr()))
	produce(t, m.KafkaAddr(), "log", 0, "e="+string(value))
	check(t, writer.EndTransaction(ctx, kgo.TryAbort))
	read(t, m.KafkaAddr(), "log") // waits for the marker
	produce(t, m.KafkaAddr(), "log", 0, "g=6")
	check(t, m.Close())
	check(t, filepath.WalkDir(filepath.Join(c.DataDir, "log"), func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || d.Name() == "BALLAST" {
			return err
		}
		content, err := os.ReadFile(path)
		if mark := value[1000:1032]; bytes.Contains(content, mark) {
			return os.WriteFile(path, bytes.ReplaceAll(content, mark, make([]byte, len(mark))), 0o600)
		}
		return err
	}))
	m = start(t, c, 1)[0]
	if made, err := m.Backup(ctx, backup.Options{}); err == nil {
		t.Fatalf("without consent: %+v", made)
	}
	_, err := m.Backup(ctx, backup.Options{AllowPartial: true})
	check(t, err)
	o := backup.RestoreOptions{Source: backup.Source{AllowPartial: true}, DataDir: t.TempDir()}
	restored, err := l.backups.Restore(ctx, o)
	check(t, err)
	got := ""
	for _, gap := range restored.Missing {
		got += fmt.Sprintf("%d-%d %s, ", gap.From, gap.To, gap.Reason)
	}
	if got != "1-2 damaged, 3-4 undecided, 4-5 damaged, " {
		t.Fatalf("it lacks %v", restored.Missing)
	}
	got = ""
	for _, r := range read(t, start(t, cluster.Config{DataDir: o.DataDir}, 1)[0].KafkaAddr(), "log") {
		got += fmt.Sprint(string(r.Key), r.Offset)
	}
	if got != "a0c2g6" {
		t.Errorf("it has %q", got)
	}
}
