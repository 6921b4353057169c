//go:build node || integration

package runner_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/cluster/worker/runner"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// skipper has a target that remembers next, in the original history.
type skipper struct {
	taker
	history.Branches
	next record.Offset
}

func (s *skipper) Routes() bool { return false }

func (s *skipper) Remembered(_ context.Context, records []connect.Record) (map[connect.Partition]record.Offset, error) {
	if len(records) == 0 || s.Branch(records[0].Place.Partition).ID != "" {
		return nil, nil
	}
	return map[connect.Partition]record.Offset{records[0].Place.Partition: s.next}, nil
}

func (w *world) skipping(next record.Offset) runner.Attempt {
	there := &target{got: map[string]int{}}
	return w.attempt(connect.Plugin{Sink: func(connect.Task) connect.Sink { return &skipper{taker: taker{there}, next: next} }})
}

type fixedTable struct {
	runner.Port
	table *placement.Table
}

func (f fixedTable) Table() *placement.Table { return f.table }

// Goal: a target that is ahead makes a branch only if no task of this history can have written it. Method: a first attempt may leave
// a bound in the empty log; the second finds ten records, and five in the target.
func TestTargetAhead(t *testing.T) {
	for i, c := range []struct{ first, second, warning string }{
		{"finished", "finished", "never sent"}, {"held", "held", "no note"}, {"held", "finished", "no note"}, {"", "finished", "no note"},
	} {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			w := newWorld(t, 1)
			held := *member.Table()
			held.HeldAt = 1
			ports := map[string]runner.Port{"finished": member, "held": fixedTable{member, &held}}
			if c.first != "" {
				w.commit(0, fmt.Sprintf("connect epoch=0 topic=%s reading=1 offset=0", held.Topics[w.name].ID))
				w.stopAtCommit(w.skipping(0), ports[c.first], " sent=0 ")
			}
			w.fill(w.name, 0, 10, 1)
			l := w.skipping(5)
			l.Port = ports[c.second]
			w.start(l)
			w.until("all is committed", func() bool { return w.committed(l) == 10 })
			for _, text := range []string{"never sent", "no note"} {
				if warns(l, text) != (text == c.warning) {
					t.Error(text, l.Progress.Status().Warnings)
				}
			}
		})
	}
}

// Goal: what a task of 0.3.0 has written without a commit is skipped with a warning. Method: an upgraded node finds an earlier bound.
func TestTargetAheadAfterUpgrade(t *testing.T) {
	w := newWorld(t, 1)
	w.commit(0, fmt.Sprintf("connect epoch=0 topic=%s reading=1 offset=0", member.Table().Topics[w.name].ID))
	w.stopAtCommit(w.skipping(0), member, " sent=0 ")
	w.fill(w.name, 0, 10, 1)
	l := w.skipping(5)
	l.Upgraded = true
	w.start(l)
	w.until("all is committed", func() bool { return w.committed(l) == 10 })
	if warns(l, "never sent") || !warns(l, "no note") {
		t.Error(l.Progress.Status().Warnings)
	}
}

// Goal: a commit of 0.3.0 vouches for its leader epoch only. Method: the target has five records, and none or two are committed.
func TestTargetAheadOfRelease(t *testing.T) {
	for _, committed := range []record.Offset{0, 2} {
		t.Run(fmt.Sprint(committed), func(t *testing.T) {
			w := newWorld(t, 1)
			w.fill(w.name, 0, 10, 1)
			w.commit(committed, fmt.Sprintf("connect epoch=0 topic=%s reading=1 offset=%d", member.Table().Topics[w.name].ID, committed))
			l := w.skipping(5)
			w.start(l)
			w.until("all is committed", func() bool { return w.committed(l) == 10 })
			if warns(l, "never sent") || warns(l, "no note") != (committed == 0) {
				t.Error(l.Progress.Status().Warnings)
			}
		})
	}
}

// router has a folder that is ahead, and that its first write omits.
type router struct{ skipper }

func (r *router) Routes() bool { return true }

func (r *router) Remembered(ctx context.Context, records []connect.Record) (map[connect.Partition]record.Offset, error) {
	if len(records) == 0 || records[0].Place.Offset == 0 {
		return nil, nil
	}
	return r.skipper.Remembered(ctx, records)
}

// Goal: a sink without a note warns of a folder that it meets late. Method: more records than fit one write.
func TestTargetAheadInLaterFolder(t *testing.T) {
	w, there := newWorld(t, 1), &target{got: map[string]int{}}
	w.fill(w.name, 0, 5000, 1)
	l := w.attempt(connect.Plugin{Sink: func(connect.Task) connect.Sink { return &router{skipper{taker: taker{there}, next: 4500}} }})
	l.Transform = func(*connect.Record) (bool, error) { return true, nil }
	w.start(l)
	w.until("a warning", func() bool { return warns(l, "no note") })
}

// stopping calls stop when a note with some text is committed.
type stopping struct {
	runner.Port
	text string
	stop func()
}

func (s stopping) CommitGroup(c broker.CommitGroup, done func([]error)) {
	s.Port.CommitGroup(c, func(errs []error) {
		if strings.Contains(c.Offsets[0].Metadata, s.text) {
			s.stop()
		}
		done(errs)
	})
}

func (w *world) stopAtCommit(l runner.Attempt, port runner.Port, text string) {
	ctx, cancel := context.WithTimeout(w.Context(), longEnough)
	defer cancel()
	l.Port = stopping{port, text, cancel}
	if err := runner.Run(ctx, l); ctx.Err() != context.Canceled {
		w.Fatalf("no commit has %q: %v", text, err)
	}
}

// Goal: an attempt does not rely on a bound that its successor may overwrite. Method: it is stopped during that commit.
func TestReplacedSinkSendsNoMore(t *testing.T) {
	w := newWorld(t, 1)
	w.stopAtCommit(w.skipping(0), member, " sent=0 ")
	w.fill(w.name, 0, 1, 1)
	l := w.skipping(0)
	if w.stopAtCommit(l, member, " sent=1 "); l.Progress.Status().Out != 0 {
		t.Error("the record was sent")
	}
}
