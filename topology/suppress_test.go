package topology_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/topologytest"
)

var released = topology.NewTopic("released", serde.String, serde.Int64)

// suppressed holds the table of payments back.
func suppressed(until topology.Suppression, failures *int) func(b *topology.Builder) {
	return func(b *topology.Builder) {
		stubborn(failures, topology.TableFrom(b, payments, sumStore).Suppress("held", until).ToStream()).To(released)
	}
}

// Goal: the last change of a key comes when the limit has passed since the first, once, whatever its time is, over a restart
// and a record that is tried again; deletions too. Method: times around the limit.
func TestSuppressUntilTimeLimit(t *testing.T) {
	failures := 0
	r := newRig(t, suppressed(topology.UntilTimeLimit(10*ms), &failures), 1)
	send(r, payments, 5, "a", 1)
	send(r, payments, 3, "b", 1)
	send(r, payments, 12, "a", 2)
	send(r, payments, 4, "a", 3)
	r.want(got(r, released), "")
	r.restart(false)
	failures = 2
	tick(r, 14)
	r.want(got(r, released), "b=1@3")
	tombstone(r, payments, 15, "b")
	r.want(got(r, released), "a=3@4")
	send(r, payments, 5, "old", 1)
	r.want(got(r, released), "old=1@5")
	tick(r, 25)
	r.want(fmt.Sprint(got(r, released), " ", r.retries, rowsInHex(r, "held")), "b=null@15 2")
}

// Goal: one result comes for each window when it is over, of every kind, after filters, maps and joins; none for what was
// deleted before. Method: the same records in each, and stream time right before and at the end of the first.
func TestSuppressUntilWindowsClose(t *testing.T) {
	until := topology.UntilWindowsClose()
	r := newRig(t, func(b *topology.Builder) {
		g := topology.From(b, payments).GroupByKey()
		counts := topology.CountWindowed(g, topology.Tumbling(10*ms), perKey)
		slow := topology.CountWindowed(g, topology.Tumbling(10*ms).Grace(5*ms), topology.WindowKV("slow", serde.String, serde.Int64))
		even := counts.Filter(func(_ topology.Windowed[string], n int64) bool { return n%2 == 0 })
		tens := topology.MapTableValues(even, func(n int64) order { return order{fmt.Sprint(10 * n)} }).WithValue(serde.JSON[order]())
		sums := topology.JoinTables(tens.Suppress("tens", until), slow.Table, func(o order, n int64) string { return fmt.Sprint(o, n) })
		sums.Suppress("sums", until).ToStream().To(topology.NewTopic[topology.Windowed[string], string]("joined", nil, nil))
		topology.CountSessions(g, topology.Sessions(5*ms), perSession).Suppress("sessions", until).ToStream().To(sessionsOut)
		topology.CountWindowed(g, topology.Sliding(10*ms), topology.WindowKV("slides", serde.String, serde.Int64)).
			Suppress("slid", until).ToStream().To(slides)
	}, 1)
	joined := topology.NewTopic("joined", windowed.Key, serde.String)
	sendAt(r, "a", 1, 4, 4)
	sendAt(r, "b", 6, 9)
	r.want(got(r, joined)+got(r, sessionsOut)+got(r, slides), "")
	tick(r, 10)
	r.want(got(r, sessionsOut)+got(r, slides), "a[1,4]=3@4")
	tick(r, 14)
	r.want(got(r, slides), "a[0,11)=3@4 b[0,11)=2@9 a[2,13)=2@4")
	r.want(got(r, joined)+got(r, sessionsOut), "")
	tick(r, 15)
	r.want(got(r, joined)+" "+got(r, sessionsOut), "b[0,10)={20} 2@9 b[6,9]=2@9")
	tick(r, 100)
	r.want(rowsInHex(r, "tens")+rowsInHex(r, "sums")+rowsInHex(r, "sessions")+rowsInHex(r, "slid"), "")
}

// Goal: joins and regroupings after Suppress see what was emitted. Method: a sum over all keys, and look-ups while a first and a
// second change wait.
func TestSuppressShowsWhatWasGivenOut(t *testing.T) {
	asks, found := topology.NewTopic("asks", serde.String, serde.Int64), topology.NewTopic("found", serde.String, serde.Int64)
	r := newRig(t, func(b *topology.Builder) {
		table := topology.TableFrom(b, payments, sumStore).Suppress("held", topology.UntilTimeLimit(10*ms))
		topology.JoinTable(topology.From(b, asks), table, func(_, v int64) int64 { return v }).To(found)
		topology.GroupTableBy(table, serde.String, func(_ string, v int64) (string, int64) { return "all", v }).
			Reduce(func(a, b int64) int64 { return a + b }, func(a, b int64) int64 { return a - b },
				topology.KV("all", serde.String, serde.Int64)).ToStream().To(released)
	}, 1)
	for at := int64(0); at <= 40; at += 5 {
		if at < 25 {
			send(r, payments, at, "k", at+100)
		}
		send(r, asks, at, "k", 0)
	}
	r.want(got(r, found), "k=110@10 k=110@15 k=110@20 k=110@25 k=120@30 k=120@35 k=120@40")
	r.want(got(r, released), "all=110@10 all=120@20")
}

// Goal: a full buffer emits what is due first, by keys and by bytes, also after a restart. Method: room for two.
func TestSuppressEmitsEarly(t *testing.T) {
	for _, bound := range []topology.BufferBound{{Keys: 2}, {Bytes: 18}} {
		r := newRig(t, suppressed(topology.UntilTimeLimit(time.Hour).EmitEarlyAbove(bound), new(0)), 1)
		sendAt(r, "a", 5)
		sendAt(r, "b", 3, 6)
		r.want(got(r, released), "")
		r.restart(true)
		sendAt(r, "c", 7)
		sendAt(r, "d", 1)
		r.want(got(r, released), "b=1@6 d=1@1")
	}
}

// Goal: a full buffer that may give nothing out stops the task whatever the policy is, and loses nothing. Method: whole
// tasks with room for one key; the record fails again after a restart.
func TestSuppressFails(t *testing.T) {
	until := topology.UntilTimeLimit(time.Hour).FailAbove(topology.BufferBound{Keys: 1})
	d := topologytest.New(t, built(t, suppressed(until, new(0)), topology.OnError(topology.Skip.Always)))
	topologytest.Send(d, payments, "a", 1)
	d.Advance(time.Hour)
	topologytest.Send(d, payments, "b", 1)
	d.Advance(time.Second)
	topologytest.Expect(d, released, topologytest.P("a", int64(1)))
	topologytest.Send(d, payments, "c", 1)
	for range 2 {
		d.Advance(time.Minute)
		if err := d.Failed(); err == nil || !strings.Contains(err.Error(), "suppress_test.go:") || !strings.Contains(err.Error(), "2 keys") {
			t.Errorf("failed with %v", err)
		}
		if at := d.Committed(payments.Name, 0); at != 2 {
			t.Errorf("committed %d", at)
		}
		d.Restart()
	}
	d.Advance(time.Minute)
	if d.Failed() == nil {
		t.Error("the record was let pass")
	}
}

// Goal: what is held back keeps its bytes. Method: a change with a row before it, and the deletion of nothing.
func TestSuppressRows(t *testing.T) {
	r := newRig(t, suppressed(topology.UntilTimeLimit(16*ms), new(0)), 1)
	send(r, payments, 0, "k", 1)
	tombstone(r, payments, 16, "l")
	send(r, payments, 17, "k", 2)
	r.want(rowsInHex(r, "held"), "686b=00000000000000210000000000000011000000080000000000000002000000000000000102 "+
		"686c=00000000000000200000000000000010 ff=00000000000000020000000000000012 ff6400000000000000206c= ff6400000000000000216b=")
}

// Goal: one result comes for a window also where operators in front give theirs out as late as it is over, or later. Method: a
// join of two tables of final results, a left join with one, and a time limit that reaches beyond the window.
func TestSuppressWaitsForThoseInFront(t *testing.T) {
	type table = topology.Table[topology.Windowed[string], int64]
	count := func(g topology.Grouped[string, int64], store string, opts ...topology.Option) table {
		return topology.CountWindowed(g, topology.Tumbling(10*ms), topology.WindowKV(store, serde.String, serde.Int64), opts...).Table
	}
	for name, front := range map[string]func(topology.Grouped[string, int64]) table{
		"final": func(g topology.Grouped[string, int64]) table {
			return topology.JoinTables(count(g, "l", topology.EmitFinal()), count(g, "r", topology.EmitFinal()),
				func(l, _ int64) int64 { return l })
		},
		"left": func(g topology.Grouped[string, int64]) table {
			return topology.LeftJoinTables(count(g, "l"), count(g, "r", topology.EmitFinal()), func(_, r int64, _ bool) int64 { return r })
		},
		"limit": func(g topology.Grouped[string, int64]) table {
			return count(g, "l").Suppress("calm", topology.UntilTimeLimit(5*ms))
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, func(b *topology.Builder) {
				front(topology.From(b, payments).GroupByKey()).Suppress("held", topology.UntilWindowsClose()).ToStream().To(windowed)
			}, 1)
			sendAt(r, "a", 1, 6, 9)
			sendAt(r, "b", 10)
			tick(r, 15)
			r.want(got(r, windowed), "a[0,10)=3@9")
		})
	}
}
