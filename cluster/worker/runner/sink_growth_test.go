//go:build node || integration

package runner_test

import (
	"fmt"
	"maps"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/worker/runner"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// Goal: no record overtakes one from before a growth. Method: three rounds of numbers with two growths between them, for each kind of
// sink. A running sink is blocked in its first write meanwhile.
func TestSinkOrdersGrowths(t *testing.T) {
	const round = 30_000
	for i := range 8 {
		tables, runs, tasks := i&1 != 0, i&2 != 0, 1+i/4*2
		t.Run(fmt.Sprintf("tables=%t,running=%t,tasks=%d", tables, runs, tasks), func(t *testing.T) {
			w, there, filled := newWorld(t, 2), &target{}, make(chan struct{})
			var seen, misplaced atomic.Int64
			var blocked atomic.Bool
			there.refuse = func(records []connect.Record) error {
				blocked.Store(true)
				<-filled
				for _, r := range records {
					if n, _ := strconv.ParseInt(r.Value.Tree.(string), 10, 64); n/round != (seen.Add(1)-1)/round {
						misplaced.Add(1)
					}
				}
				return nil
			}
			plugin := there.plugin()
			plugin.Tables = tables
			start := func() {
				for _, l := range w.place(plugin, tasks) {
					w.start(l)
				}
				w.until("a write", blocked.Load)
			}
			if w.fill(w.name, 0, round, 2); runs {
				start()
			}
			w.grow(3)
			w.fill(w.name, round, round, 3)
			w.grow(4)
			if w.fill(w.name, 2*round, round, 4); !runs {
				start()
			}
			close(filled)
			if w.until("all is delivered", there.has(3*round, 3*round)); misplaced.Load() > 0 {
				t.Errorf("%d records are out of order", misplaced.Load())
			}
		})
	}
}

// Goal: a task says that it waits for another one, and then continues. Method: the task of the old partition starts late.
func TestSinkAwaitsTaskAfterGrowth(t *testing.T) {
	w, there := newWorld(t, 1), &target{}
	w.fill(w.name, 0, 10, 1)
	w.grow(2)
	w.fill(w.name, 10, 10, 2)
	tasks := w.place(there.plugin(), 2)
	w.start(tasks[1])
	w.until("a warning", func() bool { return warns(tasks[1], "partition 0 is delivered up to offset 10") && there.has(0, 0)() })
	w.start(tasks[0])
	w.until("all is delivered", func() bool { return there.has(20, 20)() && !warns(tasks[1], "more partitions") })
}

// Goal: a sink does not wait for records that the log has lost. Method: the metadata has an end beyond the log's.
func TestSinkPassesLostEndOfGrowth(t *testing.T) {
	w, there := newWorld(t, 2), &target{}
	w.fill(w.name, 0, 10, 2)
	l := w.attempt(there.plugin())
	l.Port = w.portWith(func(t *placement.Topic) {
		t.Ends = []placement.Ends{{Before: []record.Offset{99}, After: []record.Offset{99}}}
	})
	w.start(l)
	w.until("all is delivered", there.has(10, 10))
}

// Goal: later records wait for those that an open transaction hides, and no longer. Method: its record is the last one before the growth,
// and it is aborted when each kind of sink has warned.
func TestSinkAwaitsTransactionAcrossGrowth(t *testing.T) {
	w := newWorld(t, 1)
	w.fill(w.name, 0, 2, 1)
	w.openTransaction()
	w.grow(2)
	w.fill(w.name, 2, 4, 2)
	var waiting, finished []func() bool
	for i := range 4 {
		there := &target{}
		plugin := there.plugin()
		plugin.Tables = i&1 != 0
		tasks := w.place(plugin, 1+i/2)
		for _, l := range tasks {
			l.Task.Connector += strconv.Itoa(i)
			w.start(l)
		}
		waiting = append(waiting, func() bool { return warns(tasks[i/2], "open transaction") && there.has(2, 2)() })
		finished = append(finished, there.has(6, 6))
	}
	for _, so := range waiting {
		w.until("a warning", so)
	}
	w.call(func(d time.Time, done func(error)) { member.AbortTransaction(who, w.name, d, done) })
	for _, so := range finished {
		w.until("all is delivered", so)
	}
}

// Goal: records from before a growth are not repeated without the later ones. Method: a Holder is stopped while it buffers some.
func TestHolderCommitsGrowthInOrder(t *testing.T) {
	w := newWorld(t, 1)
	w.fill(w.name, 0, 10, 1)
	w.grow(2)
	w.fill(w.name, 10, 10, 2)
	there := &target{held: map[connect.Partition]record.Offset{{Topic: w.name}: 7}}
	plugin := there.plugin()
	l := w.attempt(plugin)
	first := w.start(l)
	w.until("all is written", there.has(20, 20))
	if w.must(first.stop()); w.committed(l) != 7 {
		t.Errorf("%d records are committed, want 7", w.committed(l))
	}
	there.locked(func() { clear(there.held) })
	w.start(w.attempt(plugin))
	w.until("all is committed", func() bool { return w.committed(l) == 20 && there.has(20, 33)() })
}

// portWith has other metadata for the world's topic.
func (w *world) portWith(change func(*placement.Topic)) runner.Port {
	table := *member.Table()
	topic := *table.Topics[w.name]
	change(&topic)
	table.Topics = maps.Clone(table.Topics)
	table.Topics[w.name] = &topic
	return fixedTable{member, &table}
}

func (w *world) fillKeys(count int) {
	records := make([]connect.Record, count)
	for i := range records {
		records[i] = connect.Record{Topic: w.name, Key: data.Text(strconv.Itoa(i)), Value: data.Text("v")}
	}
	l := runner.Attempt{Port: member, Task: connect.Task{Connector: "filler"}, Key: text{}, Value: text{}}
	w.must(runner.Deliver(w.Context(), l, records))
}

// Goal: a sink warns for an hour of a growth that it cannot order, if keys of its backlog have moved. Method: the topic grows between two
// attempts or before the first, and ends are taken from its metadata.
func TestSinkWarnsOfUnrecordedGrowth(t *testing.T) {
	none := func(t *placement.Topic) { t.Ends, t.GrownFrom = nil, nil }
	leaderless := func(t *placement.Topic) { t.Ends = []placement.Ends{placement.Ends{}.Padded(1)} }
	for name, c := range map[string]struct {
		ends                 func(*placement.Topic)
		read, keyed, keyless int // records before the growth
		warns                bool
	}{
		"upgrade":    {none, 10, 10, 0, true},
		"leaderless": {leaderless, 10, 10, 0, true},
		"new sink":   {leaderless, 0, 10, 0, true},
		"caught up":  {none, 10, 0, 0, false},
		"no keys":    {none, 10, 0, 10, false},
		"recorded":   {func(*placement.Topic) {}, 10, 10, 0, false},
	} {
		t.Run(name, func(t *testing.T) {
			w, plugin := newWorld(t, 1), (&target{}).plugin()
			deliver := func(port runner.Port, total int, later time.Duration) bool {
				l := w.attempt(plugin)
				l.Port, l.Task.Now = port, func() time.Time { return time.Now().Add(later) }
				attempt := w.start(l)
				w.until("all is committed", func() bool { return l.Progress.Status().Opened && w.committed(l) == total })
				defer func() { w.must(attempt.stop()) }()
				return warns(l, "earlier records after its later ones")
			}
			w.fillKeys(c.read)
			deliver(member, c.read, 0)
			w.fillKeys(c.keyed)
			w.fill(w.name, 0, c.keyless, 1)
			w.grow(2)
			w.fillKeys(10)
			for _, later := range []time.Duration{0, time.Minute, 2 * time.Hour} {
				if got := deliver(w.portWith(c.ends), c.read+c.keyed+c.keyless+10, later); got != (c.warns && later < time.Hour) {
					t.Errorf("after %s it warns: %t", later, got)
				}
			}
		})
	}
}

// Goal: so it does if a producer has kept the former count. Method: the growth is recorded as if it had come before the first records.
func TestSinkWarnsOfFormerCount(t *testing.T) {
	for _, isStale := range []bool{true, false} {
		t.Run(strconv.FormatBool(isStale), func(t *testing.T) {
			w := newWorld(t, 1)
			w.fillKeys(30)
			w.grow(2)
			w.fillKeys(30)
			l := w.attempt((&target{}).plugin())
			if l.Task.Now = func() time.Time { return time.Now().Add(time.Minute) }; isStale {
				l.Port = w.portWith(func(t *placement.Topic) {
					t.Ends = []placement.Ends{{Before: []record.Offset{0}, After: []record.Offset{0}}}
				})
			}
			attempt := w.start(l)
			w.until("all is committed", func() bool { return w.committed(l) == 60 })
			if got := warns(l, "kept the former count"); got != isStale {
				t.Errorf("it warns: %t", got)
			}
			w.must(attempt.stop())
		})
	}
}
