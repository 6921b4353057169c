package partitiontest

import (
	"testing"
	"time"

	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// committing is a compacted group whose tombstones stay for a day, and whose coordinator knows of every transaction.
func committing(t *testing.T, seed uint64) *Cluster {
	c := keyed(t, seed)
	c.topic.DeleteRetentionMs = 24 * time.Hour.Milliseconds()
	c.part = &part{step: func(h *host, eff partition.Effects) {
		for _, e := range eff.Enlist {
			h.live(0, func() { h.step(partition.Enlisted{Token: e.Token}) })
		}
	}}
	for _, h := range c.hosts {
		h.step(partition.Configure{Settings: c.topic})
	}
	return c
}

// commit writes n transactions of one record each.
func (c *Cluster) commit(t *testing.T, n int) {
	t.Helper()
	for epoch := range record.ProducerEpoch(n) {
		var b record.Builder
		if err := b.Append(&record.Record{TimestampMs: c.now.UnixMilli(), Key: []byte("k"), Value: []byte("c0/0/")}); err != nil {
			t.Fatal(err)
		}
		f, err := b.Build(state.FrameRoom, record.CodecNone)
		if err != nil {
			t.Fatal(err)
		}
		record.Batch(f[state.FrameRoom:]).StampTransactional(7, epoch, 0)
		answers, deadline := 0, c.now.Add(time.Minute)
		answered := func(r partition.Reply) {
			if answers++; r.Err != nil {
				t.Fatal(r.Err)
			}
		}
		c.leader().ask(func(req partition.ReqID) partition.Input {
			return partition.Append{
				Req: req, Acks: -1, Epoch: record.NoEpoch, Frame: f, Deadline: deadline, Transaction: partition.Transaction{ID: "x"},
			}
		}, answered)
		c.await(t, "the batch", func() bool { return answers == 1 })
		c.leader().ask(func(req partition.ReqID) partition.Input {
			return partition.Mark{Req: req, Deadline: deadline, Marker: record.Marker{Producer: 7, Epoch: epoch + 1, Commit: true, Bumped: true}}
		}, answered)
		c.await(t, "the marker", func() bool { return answers == 2 })
	}
}

// unsettled counts the markers and the transactional batches on a host's disk.
func (h *host) unsettled(t *testing.T) (markers, batches int) {
	t.Helper()
	tail, _, err := h.store.Load(h.id)
	for at := tail.First; err == nil && at <= tail.Last; {
		var entries []state.Entry
		entries, err = h.store.Entries(h.id, at, tail.Last+1, 1<<20, nil)
		for _, e := range entries {
			if at = e.Through() + 1; e.Type != state.EntryRecords {
				continue
			}
			for _, b := range split([][]byte{e.Payload()}, 0) {
				if b.Control() {
					markers++
				} else if b.Transactional() {
					batches++
				}
			}
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	return markers, batches
}

// Goal: commit markers stay until every replica has them; then they go, and the log comes to rest. Method: a follower is cut off during
// twenty transactions, and comes back.
func TestCommitMarkersWaitForAllReplicas(t *testing.T) {
	c := committing(t, 73)
	l := c.leader()
	away := c.hosts[int(l.id)%3]
	c.net.isolated[away.id] = true
	c.commit(t, 20)
	c.runUntil(20*time.Second, nil)
	if markers, batches := l.unsettled(t); markers != 20 || batches != 0 {
		t.Fatalf("%d markers and %d transactional batches while one is away", markers, batches)
	}
	c.net.isolated[away.id] = false
	c.runUntil(time.Minute, nil)
	passes, last := c.reached["pass"], l.view.LastIndex()
	c.runUntil(time.Minute, nil)
	if c.reached["pass"] != passes || l.view.LastIndex() != last {
		t.Errorf("%d passes and %d entries in an idle log", c.reached["pass"]-passes, l.view.LastIndex()-last)
	}
	for _, h := range c.hosts {
		if markers, batches := h.unsettled(t); markers+batches > 0 || h.view.LastStable != 40 || h.view.Tombstones > 0 {
			t.Errorf("host %d has %d markers, %d transactional batches and %+v", h.id, markers, batches, h.view)
		}
	}
}

// Goal: a new replica never gets a transactional batch whose marker others may have given up. Method: a follower has no memory for
// compaction. It leads, and a new replica joins: that gets nothing before the leader's pass.
func TestNewReplicaOverCommitMarkers(t *testing.T) {
	c := committing(t, 79)
	l := c.leader()
	behind := c.hosts[int(l.id)%3]
	behind.idle = true
	c.commit(t, 20)
	c.runUntil(20*time.Second, nil)
	if markers, _ := l.unsettled(t); markers > 0 {
		t.Fatalf("the leader has %d markers", markers)
	}
	c.await(t, "the other leader", func() bool {
		if c.leader() == l {
			l.step(partition.TransferLeader{To: behind.id})
		}
		return c.leader() == behind
	})
	fresh := c.host(c.join())
	fresh.idle = true // so it has the log as it came
	wanted := []record.ReplicaID{l.id, behind.id, fresh.id}
	behind.step(partition.ChangeMembers{Req: 1 << 40, Voters: wanted})
	c.runUntil(5*time.Second, nil)
	behind.idle = false
	c.change(t, wanted...)
	if _, batches := fresh.unsettled(t); batches > 0 || fresh.view.LastStable != 40 {
		t.Errorf("the new replica has %d transactional batches, and is stable up to %d", batches, fresh.view.LastStable)
	}
}
