//go:build node || integration

package runner_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/cluster/worker/runner"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// Goal: the ids in a target stay the same whoever changes the offsets. Method: an offset of another cluster makes a branch, which the
// log does not show. An attempt follows each change, and fails at its first Write.
func TestBranchOutlastsOffsets(t *testing.T) {
	w := newWorld(t, 1)
	w.fill(w.name, 0, 1, 1)
	var told map[connect.Partition]string
	p := connect.Plugin{Sink: func(connect.Task) connect.Sink {
		return bookkeeper{taker{&target{refuse: func([]connect.Record) error { return errCrash }}}, &told}
	}}
	partition := connect.Partition{Topic: w.name}
	branch := func() history.Branch {
		w.ends(w.attempt(p), errCrash)
		_, b := history.Split(told[partition])
		return b
	}
	released := fmt.Sprintf("connect epoch=0 topic=%s reading=1 offset=0", member.Table().Topics[w.name].ID)
	w.commit(0, released+" leader=1 cluster=1 forked=0 inferred=false fetched=0")
	want, start := branch(), runner.Positions{Sink: []connect.Place{{Partition: partition}}}
	for name, change := range map[string]func(){
		"tool":  func() { w.commit(0, "") },
		"0.3.0": func() { w.commit(0, released) },
		"set":   func() { w.must(runner.AlterPositions(t.Context(), w.attempt(p), start)) },
		"set without a leader": func() {
			l := w.attempt(p)
			l.Port = leaderless{member, w.name}
			w.must(runner.AlterPositions(t.Context(), l, start))
		},
		"reset": func() { w.must(runner.DeletePositions(t.Context(), w.attempt(p))) },
	} {
		change()
		if got := branch(); got != want || got.ID == "" {
			t.Errorf("%s: %q became %q", name, want, got)
		}
	}
}

// leaderless does not know where one topic ends.
type leaderless struct {
	runner.Port
	topic string
}

func (l leaderless) ListOffsets(by broker.Who, q []broker.OffsetQuery, deadline time.Time, done func([]broker.OffsetAnswer)) {
	l.Port.ListOffsets(by, q, deadline, func(a []broker.OffsetAnswer) {
		for i := range q {
			if q[i].Topic == l.topic {
				a[i].Err = fault.New(fault.LeaderNotAvailable, "no leader")
			}
		}
		done(a)
	})
}

// Goal: a source does not depend on a topic that it no longer writes to. Method: that topic has no leader in the second attempt.
func TestSourceIgnoresFormerTopic(t *testing.T) {
	w := newWorld(t, 1)
	s := w.script(1, 10)
	s.atLeastOnce = true
	w.must(w.run(w.attempt(s.plugin())))
	s.topic, s.to = w.name+"-next", 20
	w.create(s.topic, 1)
	l := w.attempt(s.plugin())
	l.Port = leaderless{member, w.name}
	w.must(w.run(l))
	w.has(s.topic, 10, 0)
}

// powerCut shows, once cut is set, a topic whose next leader epoch begins at offset 5.
type powerCut struct {
	runner.Port
	topic string
	cut   atomic.Bool
}

func (c *powerCut) ListOffsets(by broker.Who, q []broker.OffsetQuery, deadline time.Time, done func([]broker.OffsetAnswer)) {
	c.Port.ListOffsets(by, q, deadline, func(a []broker.OffsetAnswer) {
		if q[0].Topic == c.topic && c.cut.Load() {
			a[0].Epoch++
		}
		done(a)
	})
}

func (c *powerCut) Fetch(f broker.Fetch, done func(broker.Fetched)) func() {
	return c.Port.Fetch(f, func(a broker.Fetched) {
		if asked, got := f.Partitions[0], &a.Partitions[0]; asked.Topic == c.topic && c.cut.Load() {
			if asked.LastEpoch != record.NoEpoch {
				got.Diverging = &broker.EpochEnd{Epoch: asked.LastEpoch, End: 5}
			}
			got.Batches = slices.Clone(got.Batches)
			for i, b := range got.Batches {
				got.Batches[i] = bytes.Clone(b)
				got.Batches[i][15]++ // the low byte of the leader epoch
			}
		}
		done(a)
	})
}

func warns(l runner.Attempt, text string) bool {
	return strings.Contains(strings.Join(l.Progress.Status().Warnings, "\n"), text)
}

// Goal: a source notices a lost end although the log has grown again, also of records that it wrote just before a crash; setting
// an offset turns the error into a warning. Method: a port that pretends a power cut after ten records.
func TestSourceNoticesPowerCut(t *testing.T) {
	for _, crash := range []bool{false, true} {
		t.Run(fmt.Sprint("crash=", crash), func(t *testing.T) {
			w := newWorld(t, 1, "flush.policy=interval")
			p, port := w.script(1, 10).plugin(), &powerCut{Port: member, topic: w.name}
			if crash {
				w.ends(crashing(w.attempt(p)), errCrash)
			}
			w.must(w.run(w.attempt(p)))
			port.cut.Store(true)
			next := func() runner.Attempt {
				l := w.attempt(p)
				l.Port = port
				return l
			}
			w.ends(next(), connect.ErrFatal)
			w.ends(next(), connect.ErrFatal)
			w.must(runner.AlterPositions(t.Context(), next(), runner.Positions{Source: []connect.Position{{Where: "other"}}}))
			w.epochs[0]++ // that has fenced the next one
			for range 2 {
				l := next()
				if w.must(w.run(l)); !warns(l, "up to offset 5, but the source had written up to 10") {
					t.Error(l.Progress.Status().Warnings)
				}
			}
		})
	}
}

// Goal: a running sink goes back to a lost end although the log has grown again. Method: the same port.
func TestRunningSinkNoticesPowerCut(t *testing.T) {
	w := newWorld(t, 1)
	s, port := w.script(1, 10), &powerCut{Port: member, topic: w.name}
	w.must(w.run(w.attempt(s.plugin())))
	l := w.attempt(new(target).plugin())
	l.Port = port
	w.start(l)
	w.until("ten records are written", func() bool { return l.Progress.Status().Out == 10 })
	port.cut.Store(true)
	s.to = 12
	w.must(w.run(w.attempt(s.plugin())))
	w.until("seven more are written, with a warning", func() bool { return l.Progress.Status().Out == 17 && warns(l, "from 5 on") })
}

// mute drops commits once crashed is set.
type mute struct {
	runner.Port
	crashed *atomic.Bool
}

func (m mute) CommitGroup(c broker.CommitGroup, done func([]error)) {
	if m.crashed.Load() {
		done(nil)
	} else {
		m.Port.CommitGroup(c, done)
	}
}

// Goal: a power cut that takes only uncommitted records makes a branch, and a crash does not. Durable topics pay nothing for that.
// Method: attempts crash in their first Write, and commit nothing afterwards; the same port.
func TestCrashedSinkNoticesPowerCut(t *testing.T) {
	for policy, want := range map[string]record.Offset{"interval": 5, "durable": 0} {
		t.Run(policy, func(t *testing.T) {
			w := newWorld(t, 1, "flush.policy="+policy)
			w.fill(w.name, 0, 10, 1)
			port := &powerCut{Port: member, topic: w.name}
			for attempt, want := range []record.Offset{0, 0, want} {
				var (
					told    map[connect.Partition]string
					crashed atomic.Bool
				)
				there := &target{refuse: func([]connect.Record) error { crashed.Store(true); return errCrash }}
				l := w.attempt(connect.Plugin{Sink: func(connect.Task) connect.Sink { return bookkeeper{taker{there}, &told} }})
				l.Port = mute{port, &crashed}
				w.ends(l, errCrash)
				if _, b := history.Split(told[connect.Partition{Topic: w.name}]); b.Start != want || (b.ID != "") != (want > 0) {
					t.Errorf("attempt %d has the branch %q", attempt, b)
				}
				port.cut.Store(attempt == 1)
			}
		})
	}
}

// Goal: a reset does not hide a power cut, and the warning names each partition. Method: the same port, with and without a cut.
func TestResetSinkNoticesPowerCut(t *testing.T) {
	w := newWorld(t, 2, "flush.policy=interval")
	w.fill(w.name, 0, 20, 2)
	port := &powerCut{Port: member, topic: w.name}
	for attempt := range 3 {
		l := w.attempt(new(target).plugin())
		l.Port = port
		running := w.start(l)
		w.until("all is written", func() bool { return w.committed(l) == 20 })
		if warns(l, "partition 0 from 5 on, partition 1 from 5 on") != port.cut.Load() {
			t.Errorf("attempt %d warns %q", attempt, l.Progress.Status().Warnings)
		}
		w.must(running.stop())
		port.cut.Store(attempt > 0)
		w.must(runner.DeletePositions(t.Context(), l))
	}
}
