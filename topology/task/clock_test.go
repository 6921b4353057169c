package task_test

import (
	"slices"
	"testing"
	"time"
	"unsafe"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/actor"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
	"github.com/millstream-io/millstream/topology/task"
)

// alarms is a task whose actors set a timer of a minute for each message, on a node whose clock can be wrong.
type alarms struct {
	*stateWorld
	ahead          time.Duration
	delivered      int         // batches of the mailbox
	handled, fired []time.Time // by ctx.Now
}

func newAlarms(t *testing.T) *alarms {
	a := &alarms{}
	a.stateWorld = newStateWorld(t, nil, func(b *topology.Builder) {
		actor.Define(b, actor.NewType[int, int, int]("alarm"), func(ctx *actor.Context[int, int, int], _ int) error {
			if ctx.Timer() != "" {
				a.fired = append(a.fired, ctx.Now())
				return nil
			}
			a.handled = append(a.handled, ctx.Now())
			ctx.SetTimer("t", time.Minute, 0)
			return nil
		}, actor.KeepRequests(10*time.Minute))
	})
	a.now = time.Now() // with a monotonic reading
	a.start()
	a.settle()
	return a
}

func (a *alarms) median() time.Time { return a.now.Round(0).Add(-a.ahead) }

// stepClock sets the node's wall clock, but neither its monotonic one nor the median.
func (a *alarms) stepClock(by time.Duration) {
	*(*uint64)(unsafe.Pointer(&a.now)) += uint64(by/time.Second) << 30 // seconds stand above 30 bits of nanoseconds
	a.ahead += by
	a.core.SetClock(a.ahead)
	a.step(task.Tick{})
}

// send delivers a message with the time that a node gives it, and lets a second pass.
func (a *alarms) send(request string) {
	m := mailbox.Message{ID: "a", RequestID: request, Payload: []byte("1"), TimeMs: a.median().UnixMilli()}
	var b record.Builder
	if err := b.Append(new(m.Record())); err != nil {
		a.t.Fatal(err)
	}
	frame, err := b.Build(0, record.CodecNone)
	if err != nil {
		a.t.Fatal(err)
	}
	a.log(alarmMailbox).append(frame)
	a.run(1)
}

var alarmMailbox = mailbox.Topic("app", "alarm")

// run lets seconds pass, and responds to the fetch that waits at the end of the mailbox.
func (a *alarms) run(seconds int) {
	for l := a.log(alarmMailbox); seconds > 0; seconds-- {
		if a.delivered < len(l.batches) {
			a.delivered++
			a.step(task.Fetched{Topic: alarmMailbox, End: l.end, Batches: [][]byte{l.batches[a.delivered-1]}})
		}
		a.advance(time.Second)
	}
}

// Goal: a timer fires after its delay by the median clock, which handlers see. Method: it is set on a wrong clock that is then
// corrected, or on a right one that then jumps.
func TestTimerAcrossClockSteps(t *testing.T) {
	for _, steps := range [][2]time.Duration{{time.Hour, -time.Hour}, {-time.Hour, time.Hour}, {0, time.Hour}, {0, -time.Hour}} {
		a := newAlarms(t)
		a.stepClock(steps[0])
		sent := a.median()
		a.send("")
		a.stepClock(steps[1])
		if a.run(50); len(a.handled) != 1 || a.handled[0].Sub(sent).Abs() > time.Second || len(a.fired) != 0 {
			t.Fatalf("steps %v: sent at %v, handled at %v, fired at %v", steps, sent, a.handled, a.fired)
		}
		if a.run(20); len(a.fired) != 1 || a.fired[0].Sub(a.handled[0]).Round(10*time.Second) != time.Minute {
			t.Errorf("steps %v: set at %v, fired at %v", steps, a.handled, a.fired)
		}
	}
}

// Goal: a request id is kept for its time by the median clock. Method: the node's clock jumps ahead between a request and its retry,
// and another request makes the task look for old ids.
func TestRequestIDAcrossClockStep(t *testing.T) {
	a := newAlarms(t)
	a.stepClock(-time.Hour)
	a.send("first")
	a.stepClock(time.Hour)
	a.send("second")
	a.send("first")
	if len(a.handled) != 2 {
		t.Errorf("handled at %v", a.handled)
	}
}

// Goal: a wall-clock schedule keeps its interval when the median clock goes back. Method: that happens between two turns.
func TestScheduleIgnoresMedianSteps(t *testing.T) {
	h := newHarness(t, build(t, func(b *topology.Builder) {
		topology.Process(topology.From(b, in), func() topology.Processor[string, string, string, string] { return &ticking{} }).To(out)
	}), nil)
	h.begin()
	h.acknowledge(h.open(h.fetched(0, "a"), 1)...)
	h.core.SetClock(time.Hour)
	sends := h.after(time.Second, task.Tick{}).Send
	if len(sends) != 1 || !slices.Equal(values(t, sends[0]), []string{"tick"}) {
		t.Errorf("sent %+v", sends)
	}
}
