package txn

import (
	"fmt"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// markers tracks the writing of a transaction's markers to its partitions.
type markers struct {
	after   uint64                     // the change that holds the decision
	open    map[TopicPartition]*target // those without a marker; nil until the log has the decision
	sent    map[uint64]*target
	retryAt time.Time // no target is due earlier
	failed  *target   // the last target that failed
}

type target struct {
	TopicPartition
	retryAt  time.Time // zero while the marker is in flight
	failures int
	err      error
}

// trouble returns a suffix for an error message that says what delays the markers, if that is known.
func (m *markers) trouble() string {
	if t := m.failed; t != nil && m.open[t.TopicPartition] != nil {
		return fmt.Sprintf(": %s/%d takes no marker: %v", t.Topic, t.Partition, t.err)
	}
	return ""
}

// mark requests the markers that are due, and completes the transaction when none is missing.
func (c *Coordinator) mark() {
	m := &c.marks
	if !c.row.State.ending() || c.log.durable < m.after {
		return
	}
	if m.open == nil {
		m.open, m.sent, m.retryAt = map[TopicPartition]*target{}, map[uint64]*target{}, c.now
		for _, p := range c.row.Partitions {
			m.open[p] = &target{TopicPartition: p, retryAt: c.now}
		}
	}
	if len(m.open) == 0 {
		c.complete()
		return
	}
	if m.retryAt.IsZero() || c.now.Before(m.retryAt) {
		return
	}
	m.retryAt = time.Time{}
	marker := record.Marker{
		Producer: c.row.Producer.ID, Epoch: c.row.Producer.Epoch, Commit: c.row.State.committed(), CoordinatorEpoch: c.epoch,
		Bumped: c.row.cause != byNothing,
	}
	for _, p := range c.row.Partitions {
		switch t := m.open[p]; {
		case t == nil || t.retryAt.IsZero():
		case c.now.Before(t.retryAt):
			m.retryAt = earliest(m.retryAt, t.retryAt)
		default:
			c.token++
			m.sent[c.token], t.retryAt = t, time.Time{}
			c.eff.Marks = append(c.eff.Marks, Mark{c.token, p, marker})
		}
	}
}

func (c *Coordinator) onMarked(in Marked) {
	m := &c.marks
	t := m.sent[in.Token]
	if t == nil {
		return
	}
	delete(m.sent, in.Token)
	switch code := fault.CodeOf(in.Err); {
	case in.Err == nil, code == fault.InvalidProducerEpoch, code == fault.UnknownTopicOrPartition:
		delete(m.open, t.TopicPartition)
	case code == fault.TransactionCoordinatorFenced:
		c.stop(in.Err)
	default:
		t.failures++
		t.retryAt, t.err = c.now.Add(retryBackoff.Delay(t.failures-1)), in.Err
		m.retryAt, m.failed = earliest(m.retryAt, t.retryAt), t
	}
}

func (c *Coordinator) complete() {
	r := &c.row
	r.State += CompleteCommit - PrepareCommit
	if len(r.Partitions) > 0 {
		c.expected = r.Partitions
	}
	r.Producer, r.next, r.Partitions, r.UpdatedMs = r.owner(), record.NoProducer, nil, c.wallMs()
	c.marks = markers{}
	c.log.lazyAt = c.now.Add(linger)
	c.unpark()
}
