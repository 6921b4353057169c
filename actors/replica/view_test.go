package replica

import (
	"testing"
	"testing/synctest"

	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: a leader shows its readers what is committed before a follower hears of it. Else a reader that has a record from the follower
// may be told by the leader that its next offset is outside the log. Method: two replicas; each message is held against the view of
// the one that sends it.
func TestViewBeforeMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pair, started := []*bench{newBench(t, newDrive(nil)), newBench(t, newDrive(nil))}, make(chan struct{})
		for i, b := range pair {
			b.wire = func(p *Ports) {
				p.Config.ID, p.Config.Voters = record.ReplicaID(i+1), []record.ReplicaID{1, 2}
				p.Send = func(m *partition.Message, _ bool) {
					if v := b.view.Load(); m.Commit > 0 && (v == nil || v.LastIndex() < m.Commit) {
						t.Errorf("replica %d tells of commit %d, and shows %+v", i+1, m.Commit, v)
					}
					<-started
					pair[1-i].ref.Tell(partition.Received{Message: *m})
				}
			}
			b.start()
		}
		close(started)
		for range 3 {
			pair[0].mustAppend(1)
		}
		synctest.Wait()
		if v := pair[1].view.Load(); v.HighWatermark != 3 {
			t.Errorf("the follower shows %+v", v)
		}
	})
}
