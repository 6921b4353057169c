package client

import (
	"iter"
	"math/rand/v2"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// lane is a group of sinks: those of a client's non-transactional records, or those of one transaction. Each transaction has its
// own producer epoch, so its sequence numbers begin and end with its lane. The producer's lock guards it.
type lane struct {
	o      *options
	sinks  map[place]*sink
	sticky map[string]stickyPartition

	by     *Transactor // nil: not a transaction
	used   bool        // the cluster may have received part of it
	calls  int         // offset commits in flight
	sealed bool        // its function has returned
	failed error       // the first reason why it cannot commit
}

type place struct {
	topic     string
	partition record.Partition
}

// stickyPartition is the sticky partition of a topic: records that name no partition go there until its batch is closed (KIP-480).
type stickyPartition struct {
	sink   *sink // nil: none chosen yet
	closed uint64
}

func newLane(o *options, by *Transactor) *lane {
	return &lane{o: o, by: by, sinks: map[place]*sink{}, sticky: map[string]stickyPartition{}}
}

// refusal returns the reason why a lane accepts no more records, or nil.
func (l *lane) refusal() error {
	if l.sealed {
		return fault.New(fault.InvalidTransactionState, "the transaction of %q is over", l.by.ID).
			WithHint("use a Tx only until its function returns")
	}
	return l.failed
}

// fail prevents a transaction from committing. It does nothing for a nil lane.
func (l *lane) fail(err error) {
	if l != nil && l.failed == nil {
		l.failed = err
	}
}

// choose returns the sink of a record's partition, calling the partitioner if necessary.
func (l *lane) choose(r *Record, m TopicMetadata) (*sink, error) {
	n := len(m.Partitions)
	to := r.Partition
	if !r.pinned {
		to = l.o.partitioner(*r, n) // a copy, so that r stays on the stack
	}
	if to == AnyPartition && !r.pinned {
		return l.stick(m, n), nil
	}
	if to < 0 || int(to) >= n {
		return nil, fault.New(fault.UnknownTopicOrPartition, "topic %q has no partition %d, it has %d", m.Name, to, n).
			WithHint("partitions are numbered from 0")
	}
	return l.sink(m, to), nil
}

// stick returns the partition whose batch is still open for the topic, or else picks another one.
func (l *lane) stick(m TopicMetadata, n int) *sink {
	at := l.sticky[m.Name]
	if s := at.sink; s != nil && int(s.partition) < n && s.closed == at.closed {
		return s
	}
	next := record.Partition(rand.IntN(n))
	if at.sink != nil && next == at.sink.partition {
		next = (next + 1) % record.Partition(n)
	}
	s := l.sink(m, next)
	l.sticky[m.Name] = stickyPartition{s, s.closed}
	return s
}

func (l *lane) sink(m TopicMetadata, to record.Partition) *sink {
	at := place{m.Name, to}
	s := l.sinks[at]
	if s == nil {
		s = &sink{topic: m.Name, topicID: m.ID, partition: to, o: l.o, lastAcked: -1}
		if l.by != nil {
			s.tx, s.id = l, &identity{l.by.Producer, l.by.Epoch}
		}
		l.sinks[at] = s
	}
	return s
}

// sinks yields the sinks of one lane, or of all lanes for nil. Call it with the lock held.
func (p *producer) sinks(only *lane) iter.Seq[*sink] {
	return func(yield func(*sink) bool) {
		for l := range p.lanes {
			if only != nil && l != only {
				continue
			}
			for _, s := range l.sinks {
				if !yield(s) {
					return
				}
			}
		}
	}
}

// openLane begins the lane of a transaction. Its batches are idempotent and wait for all replicas, regardless of the options.
func (p *producer) openLane(by Transactor) *lane {
	o := *p.o
	o.acks, o.idempotent = AcksAll, true
	l := newLane(&o, &by)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lanes[l] = struct{}{}
	return l
}

// endLane asks the sender to remove a lane, because only the sender knows that no batch is being read. It returns whether the
// cluster may have received part of the transaction, and why the transaction cannot commit.
func (p *producer) endLane(l *lane) (used bool, failed error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	l.sealed = true
	p.ended = append(p.ended, l)
	poke(p.signal)
	return l.used, l.failed
}

// removeEnded fails the records left in lanes that have ended. Call it with the lock held.
func (p *producer) removeEnded() {
	var e effects
	for _, l := range p.ended {
		for _, s := range l.sinks {
			s.abort(&e)
			delete(p.timers, s)
		}
		delete(p.lanes, l)
	}
	p.ended = nil
	p.finish(e.finished)
}
