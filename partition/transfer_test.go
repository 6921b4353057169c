package partition_test

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/proto/unapplied"
	"github.com/millstream-io/millstream/state"
)

func (c *trio) append(t *testing.T, req partition.ReqID) {
	a, _ := appendOf(t, 10)
	a.Req = req
	c.step(c.leader, a)
}

func (c *trio) ticks(n int) {
	for range n {
		c.tick()
	}
}

// Goal: a transfer acknowledges what was appended before it, and rejects the rest as unapplied. If the drain cannot end, the append in
// doubt is not called unapplied. Method: the first append needs a replica that is away, and comes back or not.
func TestTransferDrains(t *testing.T) {
	for _, returns := range []bool{true, false} {
		c := newTrio(t, partition.Settings{Class: state.ClassLong, MinInsync: 3})
		old, next := c.leader, c.leader%3+1
		c.away = next%3 + 1
		c.append(t, 1)
		c.step(old, partition.TransferLeader{To: next})
		c.append(t, 2)
		if c.ticks(3); c.leader != old || len(c.replies) > 0 {
			t.Fatalf("during the drain replica %d leads, with the responses %+v", c.leader, c.replies)
		}
		if returns {
			c.away = 0
		}
		if c.ticks(25); c.leader != next || len(c.replies) != 2 {
			t.Fatalf("replica %d leads, with the responses %+v", c.leader, c.replies)
		}
		if err := c.replies[0].Err; (err == nil) != returns || unapplied.Is(err) {
			t.Errorf("the replica returns: %v; the first append: %v", returns, err)
		}
		if err := c.replies[1].Err; !unapplied.Is(err) || fault.CodeOf(err) != fault.NotLeader {
			t.Errorf("the second append: %v", err)
		}
	}
}

// Goal: after an abandoned transfer, the appends that have waited are stored in order. Method: the successor is away.
func TestAbandonedTransfer(t *testing.T) {
	c := newTrio(t, partition.Settings{Class: state.ClassLong})
	c.away = c.leader%3 + 1
	c.step(c.leader, partition.TransferLeader{To: c.away})
	c.append(t, 1)
	c.append(t, 2)
	if c.ticks(12); len(c.replies) != 2 {
		t.Fatalf("responses: %+v", c.replies)
	}
	for _, r := range c.replies {
		if r.Err != nil || r.Base != record.Offset(r.Req-1) {
			t.Errorf("%+v", r)
		}
	}
}

// Goal: a transfer waits for its preparation, and the log has the reason of each move. Method: a transfer, then the loss of the leader.
func TestTransferIsPreparedAndLogged(t *testing.T) {
	var log bytes.Buffer
	c := &trio{now: time.UnixMilli(1), replicas: map[record.ReplicaID]*partition.Replica{}, stored: map[uint64]state.Entry{}}
	for id := record.ReplicaID(1); id <= 3; id++ {
		c.start(t, partition.Config{
			ID: id, Voters: []record.ReplicaID{1, 2, 3}, Settings: partition.Settings{Class: state.ClassLong}, PreparesTransfer: true,
			Logger: slog.New(slog.NewTextHandler(&log, nil)), NodeOf: func(id record.ReplicaID) record.MemberID { return record.MemberID(10 * id) },
		})
	}
	c.ticks(10)
	c.step(1, partition.TransferLeader{To: 2, Reason: "balancer"})
	if c.ticks(3); c.leader != 1 {
		t.Fatalf("replica %d leads before the transfer is prepared", c.leader)
	}
	if c.step(1, partition.TransferPrepared{}); c.leader != 2 {
		t.Fatalf("replica %d leads after it", c.leader)
	}
	c.away = 2
	c.ticks(60)
	for _, want := range []string{"from=10 to=20 reason=balancer", "the leader stopped or was unreachable", "no contact with a majority"} {
		if strings.Count(log.String(), want) != 1 {
			t.Errorf("want %q once in:\n%s", want, &log)
		}
	}
}
