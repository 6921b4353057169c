//go:build integration

package backups

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/state/objectstore"
)

// Goal: a backup uploads only what is new, and is right after the offsets that an earlier one holds have got other records. Method:
// a topic that is recreated, and a node that goes back to an older copy of its directory, with the same topic id and leader epochs.
func TestIncrements(t *testing.T) {
	t.Parallel()
	l := newLocation()
	c, older := l.config(), t.TempDir()
	c.DataDir = t.TempDir()
	m := start(t, c, 1)[0]
	want := map[string][]string{}
	write := func(pairs ...string) backup.Summary {
		produce(t, m.KafkaAddr(), "log", 1, pairs...)
		made := backUp(t, m)
		want[made.ID] = contents(t, m, "log")
		return made
	}
	createTopic(t, m.KafkaAddr(), "log", 2)
	first := write("a=1", "b=2", "c=3")
	check(t, errors.Join(m.Close(), os.CopyFS(older, os.DirFS(c.DataDir))))
	m = start(t, c, 1)[0]
	if second := write("d=lost", "e=lost"); second.Uploaded != second.Bytes-first.Bytes || backUp(t, m).Uploaded != 0 {
		t.Errorf("%+v follows %+v", second, first)
	}
	c.DataDir = older
	m = start(t, c, 1)[0]
	write("d=anew", "e=anew")
	check(t, m.Client().DeleteTopic(within(t), "log"))
	createTopic(t, m.KafkaAddr(), "log", 2)
	write("a=4", "b=5", "c=6")
	_, err := m.Client().DeleteRecords(within(t), "log", 1, 2)
	check(t, err)
	write("d=7")
	for id, lines := range want {
		wantContents(t, l.restore(t, id), "log", lines)
	}
}

// Goal: a backup has the log of its cut although records are deleted and overwritten while it runs, and the next one has what
// compaction leaves. A prune beside it spares what it reuses. Method: stall the backup before its first read, and wait until the
// pass has run that the same writes cause in a topic without a pin.
func TestPinsAndCompaction(t *testing.T) {
	t.Parallel()
	l := newLocation()
	m := start(t, l.config(), 1)[0]
	brokers := m.KafkaAddr()
	createTopic(t, brokers, "log", 1)
	produce(t, brokers, "log", 0, "a=1", "b=2")
	createTopic(t, brokers, "table", 1, "cleanup.policy=compact")
	produce(t, brokers, "table", 0, "a=old", "b=old", "c=kept")
	first, log, table := backUp(t, m), contents(t, m, "log"), contents(t, m, "table")
	reached, resume := l.stall("list", "data/")
	made := make(chan backup.Summary)
	go func() {
		s, err := m.Backup(within(t), backup.Options{Full: true})
		if err != nil {
			t.Error(err)
		}
		made <- s
	}()
	<-reached
	l.SetHook(nil) // the prune lists too
	pruned, err := l.backups.Prune(within(t), backup.PruneOptions{Delete: []string{first.ID}})
	if err != nil || !pruned.Deferred || pruned.Objects > 0 {
		t.Fatalf("beside a backup: %+v, %v", pruned, err)
	}
	_, err = m.Client().DeleteRecords(within(t), "log", 0, 2)
	check(t, err)
	produce(t, brokers, "table", 0, "a=new", "b")
	createTopic(t, brokers, "unpinned", 1, "cleanup.policy=compact")
	produce(t, brokers, "unpinned", 0, "a=old", "b=old", "c=kept", "a=new", "b")
	awaitCompaction(t, m, "unpinned", "table")
	resume()
	restored := l.restore(t, (<-made).ID)
	wantContents(t, restored, "log", log)
	wantContents(t, restored, "table", table)
	awaitCompaction(t, m, "table")
	wantContents(t, l.restore(t, backUp(t, m).ID), "table", contents(t, m, "table"))
}

// awaitCompaction makes passes over topics due, and waits until the first has three records.
func awaitCompaction(t *testing.T, m *cluster.Member, topics ...string) {
	lag := 0
	clustertest.Await(t, "the compaction of "+topics[0], func() bool {
		lag++ // each change makes the replicas look at their logs
		for _, topic := range slices.Backward(topics) {
			change := client.ConfigChange{Topic: topic, Set: map[string]string{"max.compaction.lag.ms": fmt.Sprint(lag)}}
			check(t, m.Client().AlterConfigs(within(t), change))
		}
		return len(contents(t, m, topics[0])) == 3
	})
}

// Goal: an erased message is in no later backup, even before the logs are rewritten. Method: search the objects' bytes once the
// earlier backup is pruned; before that they must be found.
func TestErasure(t *testing.T) {
	t.Parallel()
	ctx, l := within(t), newLocation()
	m := start(t, l.config(), 1)[0]
	stream := fillStream(t, m, "first", "a secret", "last")
	backUp(t, m)
	check(t, stream.SecureDeleteMsg(ctx, 2))
	backUp(t, m)
	hasSecret := func(key string) bool {
		object, err := objectstore.GetBytes(ctx, l, key, 1<<20)
		check(t, err)
		return bytes.Contains(object, []byte("a secret"))
	}
	before := slices.ContainsFunc(l.Keys(), hasSecret)
	_, err := l.backups.Prune(ctx, backup.PruneOptions{Retention: backup.Retention{Keep: 1}})
	if after := slices.ContainsFunc(l.Keys(), hasSecret); err != nil || !before || after {
		t.Fatalf("the secret is found before the prune: %t, and after it: %t (%v)", before, after, err)
	}
	if got := contents(t, l.restore(t, ""), "ORDERS"); len(got) != 2 {
		t.Errorf("restored %q", got)
	}
}
