package task_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/task"
)

// follower keeps the newest trace of each record.
type follower struct {
	on     bool
	traces map[record.Offset]*task.Trace
}

func (f *follower) Counted(*task.Counts)   {}
func (f *follower) Tracing(time.Time) bool { return f.on }
func (f *follower) Traced(t *task.Trace)   { f.traces[t.Offset] = t }

func followed(t *testing.T, topo func(*topology.Builder)) (*harness, *follower) {
	f := &follower{on: true, traces: map[record.Offset]*task.Trace{}}
	h := newHarness(t, build(t, topo), func(c *task.Config) { task.Watch(c, f) })
	h.begin()
	return h, f
}

func (f *follower) want(t *testing.T, at record.Offset, want string) {
	t.Helper()
	got := fmt.Sprint(f.traces[at].Done)
	for _, v := range f.traces[at].Visits {
		got += ", " + string(v.Fate)
	}
	for _, o := range f.traces[at].Outputs {
		got += fmt.Sprintf(", %s@%d", o.Topic, o.Offset)
	}
	if got != want {
		t.Errorf("record %d: %s, want %s", at, got, want)
	}
}

// commit answers the commit that is on its way, and those that follow.
func (h *harness) commit() {
	h.t.Helper()
	for more := true; more; {
		more = h.after(time.Second, task.Committed{}).Commit != nil
	}
}

// Goal: a flood has a sample of traces, which does not crowd out a record that comes alone, and none is begun while tracing is off.
// Method: more records than a second allows, one by itself, and one after the end.
func TestTracesAreASample(t *testing.T) {
	h, f := followed(t, func(b *topology.Builder) { topology.From(b, in).ForEach(func(_, _ string) {}) })
	const flood = 3 * task.TracesPerSecond
	h.fetched(0, slices.Repeat([]string{"a"}, flood)...)
	h.fetched(flood, "by hand")
	f.on = false
	h.fetched(flood+1, "too late")
	h.commit()
	if len(f.traces) != task.TracesPerSecond+1 {
		t.Fatalf("%d traces", len(f.traces))
	}
	f.want(t, flood, "true, passed, consumed")
}

// Goal: a trace has nothing of a try that was taken back, and no output before the commit. Method: a record is written, fails
// after that and is tried again, when tracing is off already.
func TestTraceOfARetry(t *testing.T) {
	errs := []error{errors.New("not yet"), nil}
	h, f := followed(t, func(b *topology.Builder) {
		s := topology.From(b, in)
		s.To(out)
		topology.TryForEach(s, func(context.Context, topology.Record[string, string]) (err error) {
			err, errs = errs[0], errs[1:]
			return err
		}, topology.OnError(topology.RetryAfter(time.Millisecond).Always))
	})
	h.fetched(0, "a")
	f.want(t, 0, "false, passed, writing, retried")
	f.on = false
	sends := h.open(h.after(time.Millisecond, task.Tick{}), 1)
	h.step(task.Sent{Seq: sends[0].Seq, Base: 7})
	f.want(t, 0, "false, passed, writing, consumed")
	h.commit()
	f.want(t, 0, "true, passed, written, consumed, out@7")
}

// Goal: an output that its topic rejects is traced to its dead letter. Method: the answer to the batch says that it is too large.
func TestTraceOfARefusedOutput(t *testing.T) {
	h, f := followed(t, copying(topology.OnError(topology.DeadLetter.Always)))
	sends := h.open(h.fetched(0, "a"), 1)
	sends = h.open(h.step(task.Sent{Seq: sends[0].Seq, Err: fault.New(fault.RecordTooLarge, "too large")}), 1)
	h.step(task.Sent{Seq: sends[0].Seq, Base: 3})
	h.commit()
	f.want(t, 0, "true, passed, dead letter, "+sends[0].Topic+"@3")
}
