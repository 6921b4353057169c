package damage

import (
	"cmp"
	"fmt"
	"log/slog"
	"slices"
	"sync"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// Limits of what is remembered and looked at.
const (
	maxRangesOfOne = 64   // a partition with more is counted, not listed
	maxRangesOfAll = 1024 // over all partitions
)

// MaxAround is how many entries are looked at on each side of a damaged one.
const MaxAround = 4096

// Range is a stretch of a log that cannot be read.
type Range = broker.DamagedRange

// Log remembers what readers found damaged: one line in the log for each range. It is safe for
// concurrent use.
type Log struct {
	log  *slog.Logger
	name func(record.ReplicaID) (topic string, p record.Partition, class state.Class)
	tell func(record.ReplicaID, error) // hears of each new range, and must not block; nil: nobody

	mu       sync.Mutex
	of       map[record.ReplicaID][]Range // by First
	all      int
	unlisted map[record.ReplicaID]int
}

// NewLog returns an empty log. name says what a replica is called.
func NewLog(log *slog.Logger, name func(record.ReplicaID) (string, record.Partition, state.Class)) *Log {
	return &Log{
		log: log, name: name, of: map[record.ReplicaID][]Range{}, unlisted: map[record.ReplicaID]int{},
	}
}

// Attach replaces the names of replicas, and has tell hear of each new range. Call it before the first read.
func (l *Log) Attach(name func(record.ReplicaID) (string, record.Partition, state.Class), tell func(record.ReplicaID, error)) {
	l.name, l.tell = name, tell
}

// ByID calls a replica by its id, for where its partition is not known.
func ByID(id record.ReplicaID) (topic string, p record.Partition, class state.Class) {
	return fmt.Sprintf("replica %d", id), 0, state.ClassCount
}

// Known returns the range that holds an entry.
func (l *Log) Known(id record.ReplicaID, index uint64) (Range, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, d := range l.of[id] {
		if d.First <= index && index <= d.Last {
			return d, true
		}
	}
	return Range{}, false
}

// add remembers a range, and tells the log of it the first time.
func (l *Log) add(id record.ReplicaID, d Range, err error) Range {
	topic, p, class := l.name(id)
	d.Topic, d.Partition, d.Class, d.Err, d.Replica = topic, p, class.String(), err.Error(), id
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := range l.of[id] {
		k := &l.of[id][i]
		if k.Last+1 == d.First && k.First > 0 { // a long one, that was measured in pieces
			k.Last, k.To = d.Last, d.To
		}
		if k.First <= d.First && d.Last <= k.Last {
			return *k
		}
	}
	if len(l.of[id]) >= maxRangesOfOne || l.all >= maxRangesOfAll {
		l.unlisted[id]++
		return d
	}
	l.all++
	l.of[id] = append(l.of[id], d)
	slices.SortFunc(l.of[id], func(a, b Range) int { return cmp.Compare(a.First, b.First) })
	l.log.Error("damage found: what is in this range cannot be read", "topic", topic, "partition", p,
		"offset", d.From, "to", d.To, "first_index", d.First, "last_index", d.Last, "class", d.Class,
		"code", fault.CodeOf(err).String(), "err", err)
	if l.tell != nil {
		l.tell(id, err)
	}
	return d
}

// Count is how many ranges of a replica were found.
func (l *Log) Count(id record.ReplicaID) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.of[id]) + l.unlisted[id]
}

// Total is how many ranges were found, over all replicas.
func (l *Log) Total() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := l.all
	for _, more := range l.unlisted {
		n += more
	}
	return n
}

// Listed is how many of them are remembered one by one.
func (l *Log) Listed() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.all
}

// List returns the remembered ranges, by topic, partition and place.
func (l *Log) List() []Range {
	l.mu.Lock()
	defer l.mu.Unlock()
	out := []Range{}
	for _, ds := range l.of {
		out = append(out, ds...)
	}
	slices.SortFunc(out, func(a, b Range) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.First, b.First))
	})
	return out
}

// Forget drops what is known of a replica that has gone for good.
func (l *Log) Forget(id record.ReplicaID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all -= len(l.of[id])
	delete(l.of, id)
	delete(l.unlisted, id)
}
