package txn

import (
	"fmt"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// markers is the end of a transaction on its way to the partitions.
type markers struct {
	after   uint64                     // the change that decided
	open    map[TopicPartition]*target // those without a marker; nil until the log has the decision
	sent    map[uint64]*target
	againAt time.Time // no target is due earlier
	failed  *target   // the last that did
}

type target struct {
	TopicPartition
	againAt  time.Time // zero while it is under way
	failures int
	err      error
}

// trouble ends a sentence with what holds the markers up, if anything is known to.
func (m *markers) trouble() string {
	if t := m.failed; t != nil && m.open[t.TopicPartition] != nil {
		return fmt.Sprintf(": %s/%d takes no marker: %v", t.Topic, t.Partition, t.err)
	}
	return ""
}

// mark asks for the markers that are due, and completes the transaction when none is missing.
func (c *Coordinator) mark() {
	m := &c.marks
	if !c.row.State.ending() || c.log.durable < m.after {
		return
	}
	if m.open == nil {
		m.open, m.sent, m.againAt = map[TopicPartition]*target{}, map[uint64]*target{}, c.now
		for _, p := range c.row.Partitions {
			m.open[p] = &target{TopicPartition: p, againAt: c.now}
		}
	}
	if len(m.open) == 0 {
		c.complete()
		return
	}
	if m.againAt.IsZero() || c.now.Before(m.againAt) {
		return
	}
	m.againAt = time.Time{}
	marker := record.Marker{
		Producer: c.row.Producer.ID, Epoch: c.row.Producer.Epoch, Commit: c.row.State.committed(), CoordinatorEpoch: c.epoch,
		Bumped: c.row.cause != byNothing,
	}
	for _, p := range c.row.Partitions {
		switch t := m.open[p]; {
		case t == nil || t.againAt.IsZero():
		case c.now.Before(t.againAt):
			m.againAt = earliest(m.againAt, t.againAt)
		default:
			c.token++
			m.sent[c.token], t.againAt = t, time.Time{}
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
		t.againAt, t.err = c.now.Add(retryBackoff.Delay(t.failures-1)), in.Err
		m.againAt, m.failed = earliest(m.againAt, t.againAt), t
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
