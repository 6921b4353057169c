package live

import (
	"github.com/millstream-io/millstream/cluster/seek"
	"github.com/millstream-io/millstream/proto/record"
)

// logs holds the start and end offsets of all partitions, by topic. A partition without a leader keeps the last reported ones.
type logs struct {
	round  uint64
	topics map[string]*extent
}

type extent struct {
	incarnation uint64
	round       uint64 // the last round in which the metadata had the topic
	partitions  []bounds
	complete    bool // a Core's last sample has all partitions
}

type bounds struct {
	start, end int64
	round      uint64 // the last round in which a leader reported it; 0 for never
}

// begin starts a round with the current topics.
func (l *logs) begin(shapes []Shape) {
	l.round++
	if l.topics == nil {
		l.topics = map[string]*extent{}
	}
	for _, s := range shapes {
		e := l.topics[s.Name]
		if e == nil || e.incarnation != s.Life || len(e.partitions) > s.Partitions {
			e = &extent{incarnation: s.Life}
			l.topics[s.Name] = e
		}
		e.round = l.round
		e.partitions = append(e.partitions, make([]bounds, s.Partitions-len(e.partitions))...)
	}
	if len(l.topics) > len(shapes) {
		for name, e := range l.topics {
			if e.round != l.round {
				delete(l.topics, name)
			}
		}
	}
}

// take records a leader's report. It returns false if the report is about another incarnation of the topic than the metadata has.
func (l *logs) take(log Log) bool {
	e := l.topics[log.Topic]
	if e == nil || e.incarnation != log.Life {
		return false
	}
	for _, b := range log.Bounds {
		// If two nodes claim to lead, the real leader is ahead.
		if at := e.at(b[0]); at != nil && (at.round != l.round || b[2] > at.end) {
			*at = bounds{start: b[1], end: b[2], round: l.round}
		}
	}
	return true
}

// at is nil where there is no such partition.
func (e *extent) at(partition int64) *bounds {
	if e == nil || partition < 0 || partition >= int64(len(e.partitions)) {
		return nil
	}
	return &e.partitions[partition]
}

// lag returns the lag of a committed offset.
func (b *bounds) lag(committed int64) int64 {
	if b == nil {
		return 0
	}
	return seek.Lag(record.Offset(committed), record.Offset(b.start), record.Offset(b.end))
}

// heldFrom returns the number of offsets from one to the end that the log still has. Unlike the lag it omits deleted records, which do
// not wait for anybody.
func (b *bounds) heldFrom(offset int64) int64 {
	if b == nil {
		return 0
	}
	return max(0, b.end-max(offset, b.start))
}

// records returns the number of records in the topic.
func (e *extent) records() (n int64) {
	if e != nil {
		for i := range e.partitions {
			n += e.partitions[i].heldFrom(0)
		}
	}
	return n
}

// lag sums the lag of committed offsets. It skips partitions without a commit, where the consumer's start is unknown.
func (e *extent) lag(positions [][3]int64) (n int64) {
	for _, p := range positions {
		if p[1] >= 0 {
			n += e.at(p[0]).lag(p[1])
		}
	}
	return n
}

// unread returns what an application has yet to read. It begins at the start of a partition without a commit.
func (e *extent) unread(positions [][3]int64) int64 {
	n := e.records()
	for _, p := range positions {
		b := e.at(p[0])
		n -= b.heldFrom(0) - b.heldFrom(p[1])
	}
	return max(0, n)
}
