//go:build node || integration

package cluster

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/backup"
)

// Goal: a prune that has only the location keeps the last backup before a loss that is not recorded yet, also while its node is down,
// and no longer than the loss is open. Health does not claim that repaired records are gone. Method: one of three nodes accepts an older
// copy of its log during a held upgrade.
func TestPruneKeepsBackupBeforePendingLoss(t *testing.T) {
	withRecords(t, 3, func(w *trio) {
		ctx, store := w.t.Context(), BackupStore{URL: w.t.TempDir()}
		backUpAndPrune := func(wantKept ...string) string {
			w.t.Helper()
			<-time.After(time.Second) // of fake time, which orders the ids
			made, err := w.member(1).Backup(ctx, backup.Options{URL: store.URL})
			w.succeeds(err)
			<-time.After(time.Second)
			p, err := store.Prune(ctx, backup.PruneOptions{Retention: backup.Retention{Keep: 1}})
			w.succeeds(err)
			if left, err := store.List(ctx); !slices.Equal(p.BeforeLosses, wantKept) || len(left) != len(wantKept)+1 {
				w.t.Fatalf("the prune %+v has left %+v, want also %q: %v", p, left, wantKept, err)
			}
			return made.ID
		}
		backUpAndPrune()
		w.stop(3)
		backUpAndPrune() // outside of an upgrade, an absent node keeps nothing
		w.start(3)

		holdBeforeLosses(w.t, w.member(1))
		putBack := w.olderClass(2)
		w.writeUncompressed(1)
		before := backUpAndPrune()
		putBack()
		w.adjust = append(w.adjust, func(_ int, c *Config) { c.AcceptLoss = true })
		w.start(2)
		backUpAndPrune(before)
		lastWithNode := backUpAndPrune(before)
		w.stop(2)
		backUpAndPrune(before, lastWithNode)
		backUpAndPrune(before, lastWithNode)

		w.start(2)
		w.succeeds(w.member(1).Client().FinishUpgrade(ctx))
		w.awaitHealth(1, 1, "t/0: offsets from 12 on may be lost")
		w.awaitHealth(1, 1, "nothing is lost if another replica had them")
		cl, read := w.kafka(kgo.ConsumeTopics("t")), 0
		defer cl.Close()
		w.within(time.Minute, "the record after the copy", func() (any, bool) {
			read += cl.PollFetches(nil).NumRecords() //nolint:staticcheck // nil asks for what is there
			return read, read == repairedRecords+1
		})
		backUpAndPrune(before)
		w.acknowledgeLost("[from 12 on]")
		backUpAndPrune()
	})
}
