package broker_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// agreeing is a coordinator that knows of every partition.
func agreeing(_ partition.Enlist, done func(error)) { done(nil) }

// transacting is the Produce of a batch in a transaction, to partition 0 of "t".
func transacting(t *testing.T, id record.ProducerID, seq record.Sequence, ms int64) broker.Produce {
	var b record.Builder
	wantCode(t, "append", b.Append(&record.Record{TimestampMs: ms, Value: make([]byte, 100)}), fault.None)
	f, err := b.Build(state.FrameRoom, record.CodecNone)
	if err != nil {
		t.Fatal(err)
	}
	record.Batch(f[state.FrameRoom:]).StampTransactional(id, 0, seq)
	return broker.Produce{Topic: "t", Acks: -1, Frame: f, TransactionalID: fmt.Sprint("txn-", id)}
}

func (m *member) putWithin(id record.ProducerID, seq record.Sequence) {
	m.t.Helper()
	wantCode(m.t, "produce", (<-m.send(transacting(m.t, id, seq, 1000))).Err, fault.None)
}

// marking gives a marker for partition 0 of "t" to a Port method.
func (m *member) marking(intent func(broker.Mark, func(error)), marker record.Marker) error {
	return <-once(m.t, func(done func(error)) {
		intent(broker.Mark{PartitionName: broker.PartitionName{Topic: "t"}, Marker: marker, Deadline: soon()}, done)
	})
}

func (m *member) endWithin(id record.ProducerID, commit bool) {
	m.t.Helper()
	wantCode(m.t, "mark", m.marking(m.broker.Mark, record.Marker{Producer: id, Commit: commit}), fault.None)
}

// batchWords tells a response: the offset of each batch, with "m" for a marker and "-" for a header alone.
func batchWords(t *testing.T, a broker.Fetched) string {
	defer a.Release()
	p := a.Partitions[0]
	wantCode(t, "fetch", p.Err, fault.None)
	var words []string
	for _, rest := range p.Batches {
		for len(rest) > 0 {
			b, next, err := record.Next(rest)
			if err != nil {
				t.Fatal(err)
			}
			word := fmt.Sprint(b.BaseOffset())
			if b.Control() {
				word += "m"
			} else if b.Count() == 0 {
				word += "-"
			}
			words, rest = append(words, word), next
		}
	}
	return fmt.Sprintf("%s|stable %d of %d|%v", strings.Join(words, " "), p.LastStable, p.HighWatermark, p.Aborted)
}

// Goal: each kind of reader gets what it asks for, and none changes what another gets. Method: an aborted, a committed and an open
// transaction among plain records, from memory and borrowed of the store; then the ends of the log, and a search by time.
func TestReadCommitted(t *testing.T) {
	for name, tail := range map[string]int{"memory": 0, "disk": 1} {
		m := start(t, 1, func(m *member) { m.tail, m.enlist = tail, agreeing })
		m.putWithin(1, 0)
		m.putWithin(2, 0)
		m.endWithin(1, false)
		m.endWithin(2, true)
		future := time.Now().Add(10 * time.Minute).UnixMilli()
		wantCode(t, "produce", (<-m.send(transacting(t, 1, 1, future))).Err, fault.None)
		m.put(0, 10)
		for _, c := range []struct {
			from              record.Offset
			committed, listed bool
			want              string
		}{
			{0, true, false, "0- 1 2m 3m|stable 4 of 6|[]"},
			{0, true, true, "0 1 2m 3m|stable 4 of 6|[{1 0 2}]"},
			{1, true, true, "1 2m 3m|stable 4 of 6|[]"},
			{4, true, false, "|stable 4 of 6|[]"},
			{5, true, true, "|stable 4 of 6|[]"},
			{0, false, true, "0 1 2m 3m 4 5|stable 4 of 6|[]"},
		} {
			f := fetching(0, 0, c.from)
			f.ReadCommitted, f.ListAborted, f.Borrow = c.committed, c.listed, true
			at, _ := m.fetch(f)
			if got := batchWords(t, <-at); got != c.want {
				t.Errorf("%s, %+v: %s", name, c, got)
			}
		}
		var q []broker.OffsetQuery
		for _, ms := range []int64{broker.TimestampLatest, 1000, future, broker.TimestampMax} {
			all := broker.OffsetQuery{Topic: "t", TimestampMs: ms, Epoch: record.NoEpoch}
			committed := all
			committed.ReadCommitted = true
			q = append(q, all, committed)
		}
		var got []record.Offset
		for _, a := range <-once(t, func(done func([]broker.OffsetAnswer)) { m.broker.ListOffsets(broker.Who{}, q, soon(), done) }) {
			got = append(got, a.Offset)
		}
		if !equal(got, 6, 4, 0, 0, 4, -1, 4, -1) {
			t.Errorf("%s: offsets %v", name, got)
		}
	}
}

// Goal: a reader in front of an open transaction sleeps while others write, and wakes at once when that ends. Method: fake time, and
// the count of its tries; the transaction begins in memory, or on the disk only.
func TestReadCommittedWaits(t *testing.T) {
	for _, tail := range []int{0, 1} {
		synctest.Test(t, func(t *testing.T) {
			m := start(t, 1, func(m *member) { m.tail, m.enlist = tail, agreeing })
			m.putWithin(1, 0)
			m.put(0, 10)
			f := fetching(1, time.Minute, 0)
			f.ReadCommitted = true
			zero := time.Now()
			at, _ := m.fetch(f)
			m.putWithin(2, 0)
			m.endWithin(2, false)
			tries := m.rounds.Load()
			if synctest.Wait(); len(at) > 0 || m.rounds.Load() != tries {
				t.Fatalf("%d answers and %d tries while the transaction is open", len(at), m.rounds.Load()-tries)
			}
			m.endWithin(1, true)
			if got := batchWords(t, <-at); got != "0 1 2- 3m 4m|stable 5 of 5|[]" || time.Since(zero) != 0 {
				t.Errorf("%s after %s", got, time.Since(zero))
			}
		})
	}
}

// Goal: the coordinator is asked what the producer said, and a producer hears its errors in words that it expects of a partition.
// Method: each response in turn; then a batch without an id, and a replica without a coordinator.
func TestProduceAsksCoordinator(t *testing.T) {
	answers := make(chan error, 1)
	m := start(t, 1, func(m *member) {
		m.enlist = func(e partition.Enlist, done func(error)) {
			if e.Transaction != (partition.Transaction{ID: "txn-7", Add: true, ClientID: "c"}) || e.Producer != 7 {
				t.Errorf("asked for %+v", e)
			}
			done(<-answers)
		}
	})
	for said, want := range map[fault.Code]fault.Code{
		fault.NotCoordinator: fault.NotEnoughReplicas, fault.CoordinatorNotAvailable: fault.NotEnoughReplicas,
		fault.CoordinatorLoadInProgress: fault.NotEnoughReplicas, fault.ConcurrentTransactions: fault.NotEnoughReplicas,
		fault.ProducerFenced: fault.InvalidProducerEpoch, fault.InvalidTransactionState: fault.InvalidTransactionState,
		fault.InvalidProducerIDMapping: fault.InvalidProducerIDMapping,
	} {
		answers <- fault.New(said, "says the coordinator")
		p := transacting(t, 7, 0, 1000)
		p.Enlist, p.Who.ClientID = true, "c"
		if err := (<-m.send(p)).Err; fault.CodeOf(err) != want {
			t.Errorf("%v is told as %v, want %v", said, err, want)
		}
	}
	nameless := transacting(t, 7, 0, 1000)
	nameless.TransactionalID = ""
	wantCode(t, "no id", (<-m.send(nameless)).Err, fault.InvalidTransactionState)
	if at := m.put(0, 1); at != 0 {
		t.Errorf("%d records were appended", at)
	}
	wantCode(t, "no coordinator", (<-start(t, 1, nil).send(transacting(t, 7, 0, 1000))).Err, fault.InvalidTransactionState)
}

// Goal: by hand a transaction is only aborted, and its coordinator keeps its say. Method: a commit, then an abort in the name of a
// coordinator from the future, twice.
func TestAbortInPartition(t *testing.T) {
	m := start(t, 1, func(m *member) { m.enlist = agreeing })
	m.putWithin(1, 0)
	wantCode(t, "commit", m.marking(m.broker.AbortInPartition, record.Marker{Producer: 1, Commit: true}), fault.InvalidRequest)
	abort := record.Marker{Producer: 1, CoordinatorEpoch: 99}
	wantCode(t, "abort", m.marking(m.broker.AbortInPartition, abort), fault.None)
	wantCode(t, "again", m.marking(m.broker.AbortInPartition, abort), fault.InvalidTransactionState)
	m.endWithin(1, true)
	f := fetching(0, 0, 0)
	f.ReadCommitted = true
	at, _ := m.fetch(f)
	if got := batchWords(t, <-at); got != "0- 1m 2m|stable 3 of 3|[]" {
		t.Error(got)
	}
	m.remove("t")
	wantCode(t, "no topic", m.marking(m.broker.Mark, abort), fault.UnknownTopicOrPartition)
}

// Goal: on a full disk no id is given out and no transaction grows, while ends and verifications still go to the coordinator.
// Method: a node that coordinates nothing, and so answers what comes that far with fault.NotCoordinator.
func TestTransactionsOnFullDisk(t *testing.T) {
	m, id := start(t, 1, nil), "a"
	add := func(verify bool) error {
		a := broker.AddToTransaction{Transactor: broker.Transactor{ID: id}, OnlyVerify: verify, Deadline: soon()}
		return <-once(t, func(done func(error)) { m.broker.Enlist(a, done) })
	}
	wantCode(t, "with room", add(false), fault.NotCoordinator)
	m.full.Store(true)
	inited := <-once(t, func(done func(broker.InitedProducer)) {
		m.broker.InitProducer(broker.InitProducer{TransactionalID: &id, Timeout: time.Minute, Deadline: soon()}, done)
	})
	for _, err := range []error{inited.Err, add(false)} {
		if wantCode(t, "begin", err, fault.CoordinatorNotAvailable); !errors.Is(err, fault.DiskFull) {
			t.Errorf("the disk is not named: %v", err)
		}
	}
	wantCode(t, "verify", add(true), fault.NotCoordinator)
	ended := <-once(t, func(done func(broker.EndedTransaction)) {
		m.broker.EndTransaction(broker.EndTransaction{Transactor: broker.Transactor{ID: id}, Deadline: soon()}, done)
	})
	wantCode(t, "end", ended.Err, fault.NotCoordinator)
}
