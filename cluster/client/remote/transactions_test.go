//go:build node || integration

package remote_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/client/remote"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

var errNo = errors.New("changed my mind")

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// write is the function of a transaction that writes value i to partition i of topic t, waits for that, and ends with then.
func (w *world) write(then func(*client.Tx) error, values ...string) func(*client.Tx) error {
	return func(tx *client.Tx) error {
		for i, v := range values {
			if _, err := tx.Produce(within(w.t), client.Record{Topic: "t", Value: []byte(v)}.At(record.Partition(i))); err != nil {
				return err
			}
		}
		if then == nil {
			return nil
		}
		return then(tx)
	}
}

// sees compares what a reader gets of topic t, up to its end, with sorted values.
func (w *world) sees(c *client.Client, i client.Isolation, want string) {
	w.t.Helper()
	var values []string
	for _, r := range w.readAll(c, "t", i) {
		values = append(values, string(r.Value))
	}
	if slices.Sort(values); strings.Join(values, " ") != want {
		w.t.Fatalf("a reader of isolation %d sees %q, want %q", i, values, want)
	}
}

// settled waits until no transaction holds readers up.
func (w *world) settled(c *client.Client) {
	w.t.Helper()
	eventually(w.t, "all transactions have ended", func() bool {
		open, err := c.OpenTransactions(within(w.t))
		w.must(err)
		return len(open) == 0
	})
}

// Goal: a transaction counts when its function returns nil and all was taken, and in no other case; the id goes on after each.
// Method: one ending after the other under one id, with a client whose plain records are not idempotent.
func TestTransactionEndings(t *testing.T) {
	forEach(t, cluster.Config{}, func(w *world) {
		c, ctx := w.client(client.WithAcks(client.AcksLeader), client.WithCompression(record.CodecZstd)), within(w.t)
		w.topic(c, "t", 2, "max.message.bytes", "2000")
		w.must(c.Transact(ctx, "id", w.write(nil, "a", "b")))
		w.must(c.Transact(ctx, "id", w.write(nil)))
		large := make([]byte, 5000)
		for i := range large {
			large[i] = byte(rand.Uint32())
		}
		ignored := func(r client.Record) func(*client.Tx) error {
			return func(tx *client.Tx) error { tx.ProduceAsync(ctx, r, nil); return nil }
		}
		short, cancel := context.WithCancel(ctx)
		defer cancel()
		var kept *client.Tx
		for _, e := range []struct {
			ctx  context.Context
			then func(*client.Tx) error
			want error
		}{
			{ctx, func(tx *client.Tx) error { kept = tx; return errNo }, errNo},
			{ctx, ignored(client.Record{Topic: "t", Value: large}), fault.RecordTooLarge},
			{ctx, ignored(client.Record{Topic: "t"}.At(9)), fault.UnknownTopicOrPartition},
			{short, func(*client.Tx) error { cancel(); return nil }, context.Canceled},
		} {
			if err := c.Transact(e.ctx, "id", w.write(e.then, "x", "x")); !errors.Is(err, e.want) {
				w.t.Fatalf("%v, want %v", err, e.want)
			}
		}
		func() {
			defer func() {
				if p := recover(); p != "boom" {
					w.t.Fatalf("the panic became %v", p)
				}
			}()
			w.must(c.Transact(ctx, "id", w.write(func(*client.Tx) error { panic("boom") }, "x", "x")))
		}()
		if _, err := kept.Produce(ctx, client.Record{Topic: "t"}); !errors.Is(err, fault.InvalidTransactionState) {
			w.t.Fatalf("a transaction that is over takes a record: %v", err)
		}
		w.settled(c) // by the aborts themselves: no later transaction and no timeout has come
		w.must(c.Transact(ctx, "id", w.write(nil, "c", "d")))
		w.settled(c)
		w.sees(c, client.ReadCommitted, "a b c d")
		w.sees(c, client.ReadUncommitted, "a b c d"+strings.Repeat(" x", 10))
	})
}

// Goal: an open transaction holds readers of committed records up at its first record, and they miss nothing when it commits.
// Method: a plain record before it and one after it; a reader that has begun at the end, and one that waits in front of it.
func TestOpenTransactionHoldsReaders(t *testing.T) {
	forEach(t, cluster.Config{}, func(w *world) {
		c, ctx := w.client(client.ReadCommitted), within(w.t)
		w.topic(c, "t", 1)
		typed := topology.NewTopic("t", serde.String, serde.String)
		w.must(client.SendPairs(ctx, c, typed, client.P("", "a")))
		_ = c.Transact(ctx, "id", w.write(func(*client.Tx) error { return errNo }, "x")) // what it leaves is read below
		k := c.Consumer(client.WithMaxWait(time.Millisecond))
		defer k.Close()
		w.must(c.Transact(ctx, "id", w.write(func(*client.Tx) error {
			w.must(client.SendPairs(ctx, c, typed, client.P("", "c")))
			w.sees(c, client.ReadCommitted, "a")
			w.sees(c, client.ReadUncommitted, "a b c x")
			w.must(k.Assign(ctx, "t", client.FromLatest()))
			short, cancel := context.WithTimeout(ctx, 30*time.Millisecond)
			defer cancel()
			if rs, err := k.Poll(short); !errors.Is(err, context.DeadlineExceeded) || k.Positions()[0].Offset != 3 {
				w.t.Fatalf("in front of an open transaction: %v, %v, at %v", rs, err, k.Positions())
			}
			return nil
		}, "b")))
		if rs, err := k.Poll(ctx); err != nil || len(rs) == 0 || string(rs[0].Value) != "b" {
			w.t.Fatalf("after the commit: %v, %v", rs, err)
		}
		read, err := client.Read(ctx, c, typed, client.FromEarliest(), 3)
		if err != nil || read[0].Value+read[1].Value+read[2].Value != "abc" {
			w.t.Fatalf("the iterator of such a client: %v, %v", read, err)
		}
	})
}

// Goal: a client that has lost its id is told so, commits nothing, and does not take the id back unless it is asked to. Method:
// another takes the id in the middle of a transaction, and between two.
func TestFencedClientStops(t *testing.T) {
	forEach(t, cluster.Config{}, func(w *world) {
		old, young, ctx := w.client(), w.client(), within(w.t)
		w.topic(old, "t", 2)
		fenced := func(err error) {
			w.t.Helper()
			if fault.CodeOf(err) != fault.ProducerFenced || errors.Is(err, client.ErrOutcomeUnknown) {
				w.t.Fatalf("%s, want to be fenced", told(err))
			}
		}
		fenced(old.Transact(ctx, "id", w.write(func(*client.Tx) error { return young.Transact(ctx, "id", w.write(nil, "a")) }, "x", "x")))
		fenced(old.Transact(ctx, "id", func(*client.Tx) error { panic("it runs") }))
		w.must(young.Transact(ctx, "id", w.write(nil, "b")))
		w.must(old.Claim(ctx, "id"))
		fenced(young.Transact(ctx, "id", w.write(nil, "x")))
		w.must(old.Transact(ctx, "id", w.write(nil, "c")))
		w.settled(old)
		w.sees(old, client.ReadCommitted, "a b c")
	})
}

// Goal: a transaction that nobody ends holds readers up until its timeout, an abort by hand, or the Close of its client.
// Method: its function waits until a reader has got the plain record after it.
func TestAbandonedTransactions(t *testing.T) {
	forEach(t, cluster.Config{}, func(w *world) {
		admin, ctx := w.client(), within(w.t)
		w.topic(admin, "t", 1)
		k := admin.Consumer(client.ReadCommitted)
		defer k.Close()
		w.must(k.Assign(ctx, "t", client.FromEarliest()))
		abandon := func(c *client.Client, id string, end func() error) error {
			return c.Transact(ctx, id, w.write(func(*client.Tx) error {
				_, err := admin.Produce(ctx, client.Record{Topic: "t", Value: []byte(id)})
				w.must(errors.Join(err, end()))
				soon, cancel := context.WithTimeout(ctx, client.DefaultTransactionTimeout/2)
				defer cancel()
				var rs []client.Record
				for len(rs) == 0 && err == nil {
					rs, err = k.Poll(soon)
				}
				if len(rs) != 1 || string(rs[0].Value) != id {
					w.t.Fatalf("behind transaction %q: %v, %v", id, rs, err)
				}
				return nil
			}, "x"))
		}
		hasty := w.client(client.WithTransactionTimeout(200 * time.Millisecond))
		for written := false; !written; { // on a busy machine the timeout may come before the record
			w.must(hasty.Claim(ctx, "timeout"))
			if err := abandon(hasty, "timeout", func() error { written = true; return nil }); fault.CodeOf(err) != fault.ProducerFenced {
				w.t.Fatalf("after its timeout: %s", told(err))
			}
		}
		byHand := func() error { return admin.AbortTransaction(ctx, "hand") }
		if err := abandon(w.client(), "hand", byHand); !errors.Is(err, fault.ProducerFenced) {
			w.t.Errorf("after an abort by hand: %s", told(err))
		}
		closed := w.client()
		if err := abandon(closed, "close", closed.Close); !errors.Is(err, fault.Closing) || errors.Is(err, client.ErrOutcomeUnknown) {
			w.t.Errorf("after Close: %s", told(err))
		}
		w.sees(admin, client.ReadCommitted, "close hand timeout")
	})
}

// Goal: the tools name an open transaction and where it holds readers, and can end it in a partition. Method: ask from within.
func TestTransactionAdmin(t *testing.T) {
	forEach(t, cluster.Config{}, func(w *world) {
		c, ctx := w.client(client.WithTransactionTimeout(2*time.Minute)), within(w.t)
		w.topic(c, "t", 2)
		if _, err := c.DescribeTransaction(ctx, "id"); !errors.Is(err, fault.TransactionalIDNotFound) {
			w.t.Fatalf("an id that nobody has: %v", err)
		}
		w.must(c.Transact(ctx, "id", w.write(func(*client.Tx) error {
			all, err := c.Transactions(ctx)
			if err != nil || len(all) != 1 || !all[0].Open() || all[0].ID != "id" || all[0].Timeout != 2*time.Minute ||
				all[0].ClientID == "" || all[0].StartMs <= 0 || fmt.Sprint(all[0].Partitions) != "[{t 0}]" {
				w.t.Fatalf("listed: %+v, %v", all, err)
			}
			open, err := c.OpenTransactions(ctx, "t")
			if err != nil || len(open) != 1 || open[0].Producer != all[0].Producer || open[0].First != 0 {
				w.t.Fatalf("open: %+v, %v", open, err)
			}
			if hanging, err := c.HangingTransactions(ctx); err != nil || len(hanging) > 0 {
				w.t.Fatalf("hanging: %+v, %v", hanging, err)
			}
			w.must(c.AbortInPartition(ctx, open[0]))
			if err := c.AbortInPartition(ctx, open[0]); !errors.Is(err, fault.InvalidTransactionState) {
				w.t.Fatalf("aborted twice: %v", err)
			}
			return nil
		}, "x")))
		w.sees(c, client.ReadCommitted, "")
		if err := c.AbortTransaction(ctx, "id"); !errors.Is(err, fault.InvalidTransactionState) {
			w.t.Fatalf("the abort of what has ended: %v", err)
		}
	})
}

// Goal: offsets count with their transaction, and who goes on from them waits for its end. Method: abort one, commit another;
// from within the second ask for stable offsets, and join the group.
func TestOffsetsInTransaction(t *testing.T) {
	forEach(t, cluster.Config{}, func(w *world) {
		c, ctx := w.client(), within(w.t)
		w.topic(c, "t", 1)
		w.produce(c, "t", 0, 10)
		tp := client.TopicPartition{Topic: "t"}
		commit := func(tx *client.Tx, at record.Offset) {
			w.must(tx.CommitOffsets(ctx, "g", client.GroupOffset{TopicPartition: tp, Offset: at, LeaderEpoch: record.NoEpoch}))
		}
		_ = c.Transact(ctx, "id", func(tx *client.Tx) error { commit(tx, 3); return errNo }) // what it leaves is read next
		if o, err := c.StableGroupOffsets(ctx, "g", tp); err != nil || o[0].Offset != -1 {
			w.t.Fatalf("after an abort: %v, %v", o, err)
		}
		var g *client.Group
		w.must(c.Transact(ctx, "id", func(tx *client.Tx) (err error) {
			commit(tx, 7)
			g, err = c.Group(ctx, "g", []string{"t"}, client.ReadCommitted, client.WithStart(client.FromEarliest()))
			w.must(err)
			eventually(w.t, "the member has its partition", func() bool {
				d, err := c.DescribeGroup(ctx, "g")
				return err == nil && len(d.Members) == 1 && len(d.Members[0].Partitions) == 1
			})
			short, cancel := context.WithTimeout(ctx, 50*time.Millisecond)
			defer cancel()
			if o, err := c.StableGroupOffsets(short, "g", tp); err == nil {
				w.t.Fatalf("stable in an open transaction: %v", o)
			}
			return nil
		}))
		if rs, err := g.Poll(ctx); err != nil || len(rs) != 3 || rs[0].Offset != 7 {
			w.t.Fatalf("the member reads %v, %v", rs, err)
		}
		w.must(g.Close())
	})
}

// copier is a member of group g that copies topic in to topic t in transactions, and aborts every third.
func (w *world) copier(ctx context.Context, id string, committed func()) {
	g, err := w.client().Group(ctx, "g", []string{"in"}, client.ReadCommitted, client.WithManualCommit(),
		client.WithStart(client.FromEarliest()), client.WithGroupPartitionBytes(1))
	for n := 1; err == nil || errors.Is(err, errNo) || errors.Is(err, fault.RebalanceInProgress); n++ {
		var rs []client.Record
		if rs, err = g.Poll(ctx); err != nil {
			break
		}
		err = g.Transact(within(w.t), id, func(tx *client.Tx) error {
			for _, r := range rs {
				tx.ProduceAsync(ctx, client.Record{Topic: "t", Value: r.Value}.At(r.Partition), nil)
			}
			if n%3 == 0 {
				return errNo
			}
			return nil
		})
		if err == nil {
			committed()
		}
	}
	if ctx.Err() == nil {
		w.t.Errorf("%s: %v", id, err)
	}
	if g != nil {
		_ = g.Close() // its commits are made
	}
}

// Goal: members that read, write and commit in transactions copy each record once, through aborts and rebalances, and leave no
// lag after the last marker. Method: the input is written in transactions while a second member comes and the first goes.
func TestGroupTransact(t *testing.T) {
	forEach(t, cluster.Config{}, func(w *world) {
		c, ctx := w.client(), within(w.t)
		w.topic(c, "in", 2)
		w.topic(c, "t", 2)
		n := 0
		var running sync.WaitGroup
		defer running.Wait()
		leave := func() {}
		for _, id := range []string{"first", "second"} {
			life, end := context.WithCancel(ctx)
			defer end()
			working, works := context.WithCancel(life)
			running.Go(func() { defer works(); w.copier(life, id, works) })
			for ; working.Err() == nil || n%10 != 0; n++ {
				w.must(c.Transact(ctx, "input", func(tx *client.Tx) error {
					_, err := tx.Produce(ctx, client.Record{Topic: "in", Value: fmt.Append(nil, n)}.At(record.Partition(n%2)))
					<-time.After(5 * time.Millisecond) // paces the input
					return err
				}))
			}
			leave()
			leave = end
		}
		w.settled(c)
		ends, err := c.DescribeLogs(ctx, "in")
		w.must(err)
		eventually(w.t, "the group has no lag", func() bool {
			o, err := c.StableGroupOffsets(ctx, "g")
			w.must(err)
			return len(o) == 2 && o[0].Offset == ends[0].End && o[1].Offset == ends[1].End
		})
		w.settled(c)
		w.must(inOrder(w.readAll(c, "t", client.ReadCommitted), n))
	})
}

// Goal: a member commits nothing of a partition that is another's by now. Method: static members read and are replaced;
// one transacts without knowing, one after Poll has told it.
func TestGroupTransactAfterLoss(t *testing.T) {
	forEach(t, cluster.Config{}, func(w *world) {
		c, ctx := w.client(client.ReadCommitted), within(w.t)
		w.topic(c, "t", 1)
		w.topic(c, "in", 1)
		w.produce(c, "in", 0, 1)
		join := func(instance string, opts ...client.GroupOption) *client.Group {
			g, err := c.Group(ctx, "g", []string{"in"}, append(opts, client.WithStart(client.FromEarliest()), client.WithInstance(instance))...)
			w.must(err)
			if rs, err := g.Poll(ctx); err != nil || len(rs) != 1 {
				w.t.Fatalf("%v, %v", rs, err)
			}
			return g
		}
		unaware, told := join("i", client.WithManualCommit()), join("i", client.WithManualCommit())
		automatic := join("i")
		if err := unaware.Transact(ctx, "a", w.write(nil, "x")); !errors.Is(err, fault.FencedInstanceID) {
			w.t.Errorf("a member that was replaced: %v", err)
		}
		if _, err := told.Poll(ctx); !errors.Is(err, fault.FencedInstanceID) {
			w.t.Fatal(err)
		}
		if err := told.Transact(ctx, "b", w.write(nil, "x")); !errors.Is(err, fault.RebalanceInProgress) {
			w.t.Errorf("a member that has lost what it read: %v", err)
		}
		if err := automatic.Transact(ctx, "c", w.write(nil, "x")); !errors.Is(err, fault.InvalidRequest) {
			w.t.Errorf("a member that commits by itself: %v", err)
		}
		w.settled(c)
		w.sees(c, client.ReadCommitted, "")
	})
}

// Goal: connections that break anywhere cost no transaction and double none. Method: a proxy cuts them after random numbers of
// bytes; each call has to succeed.
func TestTransactionsOverBrokenConnections(t *testing.T) {
	w := &world{t: t}
	w.start(cluster.Config{GRPC: "127.0.0.1:0"})
	p, ctx := newProxy(t, w.member.GRPCAddr()), within(t)
	c, err := remote.Dial(ctx, p.addr())
	w.must(err)
	w.topic(w.keep(c), "t", 2)
	p.cutting(func() int { return 600 + rand.IntN(2500) })
	n := 0
	for ; p.count() < 10; n += 2 {
		w.must(c.Transact(ctx, "id", w.write(nil, fmt.Sprint(n), fmt.Sprint(n+1))))
	}
	w.settled(w.member.Client())
	w.must(inOrder(w.readAll(w.member.Client(), "t", client.ReadCommitted), n))
}
