package atomicwrite

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// mishap is what happens to one append.
type mishap int

const (
	responseLost  mishap = iota + 1
	requestLost          // and another producer appends the same record instead
	deposedLeader        // it fails the condition without knowing the producer
	unavailable          // from now on
)

// faultyLog is a partition whose batches have one record each.
type faultyLog struct {
	Port
	batches [][]byte
	mishaps []mishap
}

func (l *faultyLog) InitProducer(_ broker.InitProducer, done func(broker.InitedProducer)) {
	done(broker.InitedProducer{ID: 1})
}

func (l *faultyLog) Produce(p broker.Produce, done func(broker.Produced)) {
	var m mishap
	if len(l.mishaps) > 0 {
		if m = l.mishaps[0]; m != unavailable {
			l.mishaps = l.mishaps[1:]
		}
	}
	b, err := record.Batch(p.Frame[broker.FrameRoom:]), error(fault.New(fault.RequestTimedOut, "no response"))
	repeats := func(stored []byte) bool { return record.Batch(stored).ProducerID() == b.ProducerID() }
	switch {
	case m == unavailable:
	case m != deposedLeader && slices.ContainsFunc(l.batches, repeats):
		err = nil
	case m == deposedLeader, int(*p.ExpectEnd) != len(l.batches):
		err = fault.New(fault.ConditionFailed, "another end")
	default:
		if m == requestLost {
			b.StampProducer(2, 0, 0)
		} else if m != responseLost {
			err = nil
		}
		b.SetBaseOffset(*p.ExpectEnd)
		l.batches = append(l.batches, b)
	}
	done(broker.Produced{Err: err})
}

func (l *faultyLog) Fetch(f broker.Fetch, done func(broker.Fetched)) func() {
	got := broker.FetchedPartition{Batches: l.batches[f.Partitions[0].From:], HighWatermark: record.Offset(len(l.batches))}
	done(broker.Fetched{Partitions: []broker.FetchedPartition{got}})
	return func() {}
}

// Goal: a lost response is neither taken for a conflict, which would apply a statement twice, nor another's equal record for one's own,
// which would lose it. Method: a log with scripted faults.
func TestLostResponses(t *testing.T) {
	for name, c := range map[string]struct {
		mishaps []mishap
		want    error
	}{
		"response":                     {[]mishap{responseLost}, nil},
		"response, then an old leader": {[]mishap{responseLost, deposedLeader}, nil},
		"request":                      {[]mishap{requestLost}, ErrConflict},
		"response, then the partition": {[]mishap{responseLost, unavailable}, ErrOutcomeUnknown},
	} {
		synctest.Test(t, func(t *testing.T) {
			log := &faultyLog{mishaps: c.mishaps}
			topic := broker.Topic{Name: "t", Partitions: make([]placement.Partition, 1), Config: new(config.Default())}
			records := []Record{{Record: record.Record{Key: []byte("k"), Value: []byte("6")}}}
			condition := Condition{Read: Ends{0}, Conflicts: func(r *record.Record) bool { return string(r.Key) == "k" }}
			if err := New(log, broker.Who{}, 1).AppendIf(t.Context(), topic, records, condition); !errors.Is(err, c.want) || len(log.batches) != 1 {
				t.Errorf("%s: %v with %d batches, want %v", name, err, len(log.batches), c.want)
			}
		})
	}
}

// Goal: only transactions of writers that have ended are aborted. Method: the ids of each kind of owner, while node 3 is down.
func TestAbandoned(t *testing.T) {
	w := New(nil, broker.Who{}, 1)
	for id, want := range map[string]bool{
		w.prefix + "1": false, "sql-write/1/earlier/1": true, "sql-write/2/x/1": false, "sql-write/3/x/1": true, "3/x/1": false,
	} {
		if w.Abandoned(id, func(node record.MemberID) bool { return node == 3 }) != want {
			t.Errorf("%s: want %v", id, want)
		}
	}
}
