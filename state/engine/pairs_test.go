package engine

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// Goal: writes that keep coming in pairs share a sync, and a missing partner costs half a sync once. Method: a committer in fake time.
func TestPairsShareASync(t *testing.T) {
	const syncTime, gap = 4 * time.Millisecond, time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		c := newClass(&Store{o: Options{Now: time.Now}}, state.ClassCompact, nil)
		c.pairs.syncTime = syncTime
		defer c.stop()
		go func() {
			for c.waitForWork() {
				g := c.take(false)
				<-time.After(syncTime)
				c.answer(g, nil)
			}
		}()
		for i, round := range []struct {
			writes int
			want   time.Duration
		}{{2, 2 * syncTime}, {2, 2 * syncTime}, {2, gap + syncTime}, {2, gap + syncTime}, {1, syncTime * 3 / 2}, {1, syncTime}} {
			began, done := time.Now(), make(chan error, round.writes)
			for n := range round.writes {
				c.push(&item{w: state.Write{Replica: record.ReplicaID(n), Sync: true}, done: func(err error) { done <- err }})
				<-time.After(gap)
			}
			for range round.writes {
				if err := <-done; err != nil {
					t.Fatal(err)
				}
			}
			if took := time.Since(began); took != round.want {
				t.Errorf("round %d takes %s, want %s", i, took, round.want)
			}
		}
	})
}
