package task_test

import (
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/topology"
)

// reminders sets a timer 50 ms after each positive number, with a name of that length.
type reminders struct{ timers *topology.Timers }

func (a *reminders) Init(ctx *topology.ProcessorContext[string, int64]) (err error) {
	a.timers, err = ctx.Timers(func(int64, string) error { return nil })
	return err
}

func (a *reminders) Process(_ *topology.ProcessorContext[string, int64], r topology.Record[string, int64]) error {
	if r.Value == 0 {
		return nil
	}
	return a.timers.Set(r.Time.UnixMilli()+50, strings.Repeat("x", int(r.Value)))
}

func (*reminders) Close() error { return nil }

// Goal: timers that fired with a record that is then rolled back for its size fire again. Method: none may remain in the store.
func TestTimersAfterTooLargeRecord(t *testing.T) {
	w := newStateWorld(t, nil, func(b *topology.Builder) {
		topology.Process(topology.From(b, numbers), func() topology.Processor[string, int64, string, int64] { return &reminders{} },
			topology.WithTimers("reminders", 0)).To(results)
	}, topology.OnError(topology.Skip.Always))
	w.graph.MaxRecordBytes = 100
	w.put("numbers", "k", 10, 1, 2)
	w.put("numbers", "k", 100, 500)
	w.put("numbers", "k", 200, 0)
	w.start()
	if w.advance(time.Second); w.offsets["numbers"] != 4 || len(w.kept("reminders")) > 0 {
		t.Errorf("at offset %d, these timers remain: %q", w.offsets["numbers"], w.kept("reminders"))
	}
}
