//go:build node || integration

package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/tests/integration"
	"github.com/millstream-io/millstream/topology"
)

var (
	namesIn   = topology.NewTopic("names", serde.String, serde.String)
	nameStore = topology.KV("name", serde.String, serde.String)
)

// name writes rows "0" to n-1 of the global table in one transaction, which it aborts for an error.
func (w *hosts) name(n int, value string, fail error) {
	w.t.Helper()
	err := w.member(1).Client().Transact(w.ctx, "namer", func(tx *client.Tx) error {
		for k := range n {
			client.SendIn(w.ctx, tx, namesIn, fmt.Sprint(k), value)
		}
		<-time.After(100 * time.Millisecond) // they are in the log by then
		return fail
	})
	if !errors.Is(err, fail) {
		w.t.Fatal(err)
	}
}

// named waits until the copy of a node has the given number of rows, all with one value.
func (w *hosts) named(member, n int, value string) {
	w.t.Helper()
	w.until(fmt.Sprint(n, " rows ", value, " on node ", member), func() bool {
		rows := 0
		for r, err := range topology.Scan(w.ctx, w.member(member), "app", nameStore, topology.WaitRunning(), topology.PageBytes(300)) {
			rows++
			if r.Value == "aborted" {
				w.t.Fatal("an aborted record is in the table")
			}
			if err != nil || r.Value != value {
				return false
			}
		}
		return rows == n
	})
}

// Goal: every host has the whole of a global table, with committed records only, before its tasks take a record; it follows new
// partitions and a topic that is recreated, answers on any node, is described once, and goes with a reset.
func TestGlobalTableOnHosts(t *testing.T) {
	withHosts(t, 1, func(w *hosts) {
		b := topology.NewBuilder("app")
		names := topology.GlobalTableFrom(b, namesIn, nameStore)
		other := func(k, _ string) string { return fmt.Sprint(len(k) * 7) }
		topology.JoinGlobal(topology.From(b, salesIn), names, other, func(_, name string) string { return name }).GroupByKey().Count(salesCount)
		var err error
		w.topo, err = b.Build()
		w.ok(err)
		c := w.member(1).Client()
		w.ok(c.EnsureTopics(w.ctx, w.topo, 2))
		w.name(20, "first", nil)
		w.name(25, "aborted", errors.New("no"))
		w.sell(1, "x")
		w.run(1, 2)
		w.shared(1, 1, 0)
		w.counted(w.member(3))
		if w.metric(1, "millstream_") == 0 { // they go by the names of databases
			t.Error("there are no metrics")
		}
		w.ok(c.AddPartitions(w.ctx, "names", 4))
		_, err = c.Produce(w.ctx, client.Record{Topic: "names", Key: []byte("new"), Value: []byte("first")}.At(3))
		w.ok(err)
		for member := range 3 {
			w.named(member+1, 21, "first")
		}
		d, err := w.member(3).DescribeApp(w.ctx, "app", true)
		if w.ok(err); len(d.Stores) != 2 || d.Stores[1].Kind != "global" || d.Stores[1].Changelog != "names" || d.Stores[1].Rows != 21 {
			t.Errorf("%+v", d.Stores)
		}

		w.stop(2) // one meets the new topic at its start, the other while it follows
		w.ok(c.DeleteTopic(w.ctx, "names"))
		w.ok(c.EnsureTopics(w.ctx, w.topo, 4))
		w.name(15, "second", nil)
		w.run(2)
		w.named(1, 15, "second")
		w.named(2, 15, "second")
		w.sell(1, "x")
		w.counted(w.member(3))

		w.stop(1, 2)
		r, err := w.member(3).ResetApp(w.ctx, "app", true)
		if w.ok(err); !slices.Contains(r.States, "app/global-name") || slices.Contains(r.Topics, "names") || w.databases(1)+w.databases(2) > 0 {
			t.Errorf("%+v", r)
		}
	})
}

// Goal: a bounded run ends by itself on every host, and emits all buffered results once; a host that leaves in the middle changes
// neither that nor the end. Method: a foreign-key join, which is a cycle, followed by Suppress; its first records are tried again
// while more come.
func TestBoundedRunOnHosts(t *testing.T) {
	integration.Only(t)
	withHosts(t, 2, func(w *hosts) {
		b := topology.NewBuilder("app", topology.UntilEnd(), topology.ExactlyOnce())
		gate := make(chan struct{})
		sales := topology.TryMapValues(topology.From(b, salesIn), func(_ context.Context, r topology.Record[string, string]) (string, error) {
			select {
			case <-gate:
				return r.Value, nil
			default:
				return "", fault.Unreachable
			}
		}, topology.OnError(topology.RetryAfter(50*time.Millisecond).Always))
		to := func(_, v string) (string, bool) { return v, true }
		topology.JoinForeign(sales.ToTable(salesLast), topology.TableFrom(b, namesIn, nameStore), to,
			func(_, name string) int64 { return int64(len(name)) }, topology.KV("joined", serde.String, serde.Int64)).
			Suppress("held", topology.UntilTimeLimit(time.Hour)).ToStream().To(salesOut)
		topo, err := b.Build()
		w.ok(err)
		w.ok(w.member(1).Client().EnsureTopics(w.ctx, topo, 1))
		w.name(3, "four", nil)
		w.sell(1, "1")
		w.sell(1, "2")
		ended := make(chan error, 3)
		ctx, leave := context.WithCancel(w.ctx)
		defer leave()
		go func() { ended <- w.member(1).Run(ctx, topo) }()
		w.shared(2, 0, 0)
		<-time.After(time.Second)
		w.name(3, "beyond the end", nil)
		w.sell(1, "0")
		for _, n := range []int{2, 3} {
			go func() { ended <- w.member(n).Run(w.ctx, topo) }()
		}
		w.until("three hosts", func() bool { return len(w.table().Hosts) == 3 })
		if leave(); !errors.Is(<-ended, context.Canceled) {
			t.Error("a run that is stopped says nothing of that")
		}
		close(gate)
		w.ok(errors.Join(<-ended, <-ended))
		w.gaveOut(slices.Repeat([]int64{4}, salesKeys))
		w.ok(w.member(1).Run(w.ctx, topo))
		w.gaveOut(slices.Concat(slices.Repeat([]int64{4}, salesKeys), slices.Repeat([]int64{14}, salesKeys)))
	})
}

// gaveOut compares all that is committed to the output.
func (w *hosts) gaveOut(want []int64) {
	w.t.Helper()
	k := w.member(1).Client().Consumer(client.ReadCommitted)
	defer k.Close()
	w.ok(k.Assign(w.ctx, salesOut.Name, client.FromEarliest()))
	var got []int64
	ends, err := k.Ends(w.ctx)
	for w.ok(err); !k.Reached(ends); {
		records, err := k.Poll(w.ctx)
		w.ok(err)
		for _, r := range records {
			_, v, err := client.Decode(salesOut, r)
			w.ok(err)
			got = append(got, v)
		}
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		w.t.Errorf("given out: %v\nexpected:  %v", got, want)
	}
}

// Goal: times are found in the log, also one before its start and one beyond its end; a task that crashes for good ends the run.
func TestBoundedRunByTime(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := &hosts{ctx: t.Context(), trio: newNodes(t, 1, 3, func(_ int, c *Config) { c.DefaultPartitions = 2 })}
		defer func() {
			w.close()
			<-time.After(3 * time.Second) // for what waits to try again
		}()
		c, began := w.member(1).Client(), time.Now()
		for i := range 6 {
			_, err := c.Produce(w.ctx, client.Record{Topic: "sales", Value: make([]byte, i), TimestampMs: began.UnixMilli() + int64(i)}.At(1))
			w.ok(err)
		}
		_, err := c.DeleteRecords(w.ctx, "sales", 1, 1)
		w.ok(err)
		run := func(app string, from, to time.Duration, size func(string) int64) error {
			b := topology.NewBuilder(app, topology.Between(topology.AtTime(began.Add(from)), topology.AtTime(began.Add(to))))
			topology.MapValues(topology.From(b, salesIn), size).To(salesOut)
			topo, err := b.Build()
			w.ok(err)
			return w.member(1).Run(w.ctx, topo)
		}
		size := func(v string) int64 { return int64(len(v)) }
		w.ok(run("app", -time.Hour, 3*time.Millisecond, size))
		w.gaveOut([]int64{1, 2})
		w.ok(run("app", 4*time.Millisecond, time.Hour, size))
		w.gaveOut([]int64{1, 2, 4, 5})
		if err := run("broken", 0, time.Hour, func(string) int64 { panic("no") }); err == nil {
			t.Error("a task that crashes is not told of")
		}
	})
}
