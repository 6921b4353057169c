//go:build node || integration

package statements_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/cluster/statements/internal/atomicwrite"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// watchedPort is the port of a writer on another node.
type watchedPort struct {
	broker.Port
	fetches, listings atomic.Int64
	offsetRequests    atomic.Int64
	listedState       string // replaces that of each transaction
	fetchDelay        time.Duration
	listingErr        error
	listingDelay      time.Duration
	lacksPartitionOne atomic.Bool // it lists an error for its offsets
	isFrozen          bool        // it lists no offsets
	beforeProduce     func(broker.Produce)
}

func (p *watchedPort) Fetch(f broker.Fetch, done func(broker.Fetched)) func() {
	p.fetches.Add(1)
	<-time.After(p.fetchDelay)
	return p.Port.Fetch(f, done)
}

func (p *watchedPort) ListTransactions(who broker.Who, deadline time.Time, done func([]broker.DescribedTransaction, error)) {
	if p.listings.Add(1); p.listingErr != nil {
		done(nil, p.listingErr)
		return
	}
	p.Port.ListTransactions(who, deadline, func(all []broker.DescribedTransaction, err error) {
		for i := range all {
			all[i].State = cmp.Or(p.listedState, all[i].State)
		}
		time.AfterFunc(p.listingDelay, func() { done(all, err) })
	})
}

func (p *watchedPort) ListOffsets(who broker.Who, q []broker.OffsetQuery, deadline time.Time, done func([]broker.OffsetAnswer)) {
	if p.offsetRequests.Add(1); !p.isFrozen {
		p.Port.ListOffsets(who, q, deadline, func(all []broker.OffsetAnswer) {
			for i := range all {
				if q[i].Partition == 1 && p.lacksPartitionOne.Load() {
					all[i] = broker.OffsetAnswer{Offset: -1, Err: fault.NotLeader}
				}
			}
			done(all)
		})
	}
}

func (p *watchedPort) Produce(request broker.Produce, done func(broker.Produced)) {
	if p.beforeProduce != nil {
		p.beforeProduce(request)
	}
	p.Port.Produce(request, done)
}

// ends lists the last stable offsets, or the high watermarks.
func (p *watchedPort) ends(w world, topic broker.Topic, stable bool) (ends []record.Offset) {
	for n := range topic.Partitions {
		q := broker.OffsetQuery{
			Topic: topic.Name, Partition: record.Partition(n), Epoch: record.NoEpoch, TimestampMs: broker.TimestampLatest, ReadCommitted: stable,
		}
		a, err := broker.Await(w.ctx, func(done func([]broker.OffsetAnswer)) {
			p.ListOffsets(caller.Local("test"), []broker.OffsetQuery{q}, time.Time{}, done)
		})
		w.ok(err)
		ends = append(ends, a[0].Offset)
	}
	return ends
}

// watched returns a writer with such a port, and its Cut at the last stable offsets.
func (w world) watched(name string) (*watchedPort, *atomicwrite.Writer, func() atomicwrite.Verdict) {
	_, topic := w.writerOf(name)
	port, who := &watchedPort{Port: statements.PortOf(w.m.SQL())}, caller.Local("test")
	writer := atomicwrite.New(port, who, 2)
	pin := func() ([]record.Offset, error) { return port.ends(w, topic, true), nil }
	return port, writer, func() atomicwrite.Verdict {
		v, err := writer.Cut(w.ctx, topic, pin)
		w.ok(err)
		return v
	}
}

// atOnce fails if f takes fake time.
func (w world) atOnce(f func()) {
	w.t.Helper()
	began := time.Now()
	f()
	w.equal(time.Since(began).Round(time.Second), "0s")
}

// Goal: a reader fetches no hidden record unless a statement has ended since its node last looked. Method: the fetches are counted beside a
// stranger, an open load, and a statement that came before the stranger.
func TestCutReadsOnlyAfterStatements(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(fmt.Sprintf(racedTable, "t", 2))
		port, _, cut := w.watched("t")
		fetches := func() int64 {
			w.atOnce(func() { w.equal(cut(), "{false <nil>}") })
			return port.fetches.Swap(0)
		}
		w.hold("t", 0)(0)
		commitAfter := w.holdAs("second", "t", 0)
		w.equal(fetches(), "0")
		commitAfter(0)
		_, err := w.load("t", rowsOfAWave+1, func(i int) {
			if i == rowsOfAWave {
				w.equal(fetches(), "0")
			}
		})
		w.ok(err)
		commitAfter = w.holdAs("third", "t", 0)
		w.equal(fetches(), "1")
		w.do("INSERT INTO t VALUES ('a', 1), ('a', 2)")
		w.equal(fetches(), "0")
		commitAfter(0)
	})
}

// Goal: a search that runs out of time cannot rule out a split, and the next goes on. Method: a fetch takes longer than the search may.
func TestSlowCut(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(fmt.Sprintf(racedTable, "t", 2) + "INSERT INTO t" + sixRows)
		defer w.hold("t", 0)(0)
		defer w.hold("t", 1)(0)
		port, _, cut := w.watched("t")
		port.fetchDelay = 3 * time.Second
		v := cut()
		w.equal(v.Split, "true")
		w.has(v.Doubt, "read t/1")
		w.equal(cut(), "{false <nil>}")
		w.equal(port.fetches.Load(), "2")
	})
}

// Goal: a plain INSERT waits for a statement's transaction, and for no other. Method: each kind stays open before it.
func TestInsertWaitsOnlyForStatements(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(fmt.Sprintf(racedTable, "t", 1) + "CREATE STREAM s (id VARCHAR, n BIGINT) WITH (PARTITIONS = 1)")
		for _, name := range []string{"s", "t"} {
			commitAfter := w.hold(name, 0)
			for _, rows := range []string{" VALUES ('a', 1)", sixRows} {
				w.atOnce(func() { w.equal(w.do("INSERT INTO "+name+rows).Notes, "[]") })
				w.has(fmt.Sprint(w.askNotes("SELECT count(*) FROM "+name, nil)), "[0]", lacksRows)
			}
			commitAfter(0)
			commitAfter = w.holdAs(asStatement+name, name, 0)
			w.has(w.do("INSERT INTO "+name+" VALUES ('a', 1)").Notes, "no query sees them")
			commitAfter(0)
		}
	})
}

// Goal: INSERT and a load neither wait nor abort for a stranger, and a statement that it hides as a whole is not called split. Method: it
// has an open transaction in each partition, with a key of the INSERT.
func TestAppendBesideStranger(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(fmt.Sprintf(racedTable, "t", 2))
		first, second := w.hold("t", 0), w.hold("t", 1)
		w.atOnce(func() {
			w.equal(w.do("INSERT INTO t"+sixRows+", ('held', 1)").Notes, "[]")
			result, err := w.load("t", rowsOfAWave+1, func(int) {})
			w.equal(fmt.Sprint(result.Notes, err), "[] <nil>")
		})
		rows, notes := w.askNotes("SELECT count(*) FROM t", nil)
		w.equal(fmt.Sprint(rows, len(notes)), "[0] 1")
		w.has(notes, lacksRows)
		first(0)
		second(0)
		w.gives("SELECT count(*) FROM t WHERE id <> 'held'", fmt.Sprintf("[%d]", rowsOfAWave+7))
	})
}

// Goal: the locks of TRUNCATE get through beside a steady transactional producer, and still yield to a statement. Method: the producer
// writes before each append, and a statement opens just before the one without a condition.
func TestLocksBesideSteadyStranger(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(fmt.Sprintf(racedTable, "t", 1) + "INSERT INTO t VALUES ('a', 1)")
		_, topic := w.writerOf("t")
		port, writer, _ := w.watched("t")
		var overtake sync.Once
		began := time.Now()
		w.ok(w.m.Client().Transact(w.ctx, "steady", func(tx *client.Tx) error {
			port.beforeProduce = func(p broker.Produce) {
				_, err := tx.Produce(w.ctx, client.Record{Topic: "t", Key: []byte("busy")})
				if w.ok(err); p.ExpectEnd == nil {
					overtake.Do(func() { w.holdAs(asStatement, "t", 0)(5 * time.Second) })
				}
			}
			sweep := &atomicwrite.Sweep{Read: func() atomicwrite.Ends { return atomicwrite.Ends{1} }, Split: func() {}}
			_, err := writer.Append(w.ctx, topic, func(yield func(*atomicwrite.Record, error) bool) { yield(placed(topic, "a", nil), nil) },
				atomicwrite.Guard{Keyed: true, Sweep: sweep})
			return err
		}))
		w.equal(time.Since(began) >= 5*time.Second, "true")
		w.gives("SELECT id FROM t", "[]")
	})
}

// Goal: an aborted statement delays no reader. Method: a stranger hides one of its two partitions.
func TestAbortedStatementIsNoSuspect(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(fmt.Sprintf(racedTable, "t", 2))
		defer w.hold("t", 0)(0)
		writer, topic := w.writerOf("t")
		refusal := errors.New("refused")
		_, err := writer.Append(w.ctx, topic, func(yield func(*atomicwrite.Record, error) bool) {
			r := record.Record{Key: []byte("a")}
			_ = yield(&atomicwrite.Record{Record: r}, nil) && yield(&atomicwrite.Record{Record: r, Partition: 1}, nil)
		}, atomicwrite.Guard{Current: func(context.Context) error { return refusal }})
		w.equal(err, "refused")
		w.atOnce(func() { w.equal(fmt.Sprint(w.askNotes("SELECT count(*) FROM t", nil)), "[0] []") })
	})
}

// Goal: a suspect costs one listing, needs no coordinator afterwards, and the error of a listing is reported. Method: a stranger hides
// half a statement from two nodes, one of which gets no listing.
func TestCutListsOnce(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(fmt.Sprintf(racedTable, "t", 2))
		defer w.hold("t", 0)(0)
		w.do("INSERT INTO t" + sixRows)
		port, _, cut := w.watched("t")
		w.equal(cut(), "{true <nil>}")
		port.listingErr = errors.New("no coordinator")
		w.equal(cut(), "{true <nil>}")
		w.equal(fmt.Sprint(port.listings.Load(), port.fetches.Load()), "1 1")

		port, _, cut = w.watched("t")
		port.listingErr = errors.New("no coordinator")
		v := cut()
		w.equal(fmt.Sprint(v.Split, port.listings.Load()), "true 1")
		w.has(v.Doubt, "no coordinator")
	})
}
