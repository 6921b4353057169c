package stream

import (
	"testing"
	"time"
	"unsafe"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/proto/record"
)

// clockedWorld has a time with a monotonic reading.
func clockedWorld() *world {
	w := newWorld(1, &config.Stream{})
	w.now = time.Now()
	return w
}

// stepClock sets the node's wall clock, but neither its monotonic one nor the median.
func (w *world) stepClock(by time.Duration) {
	*(*uint64)(unsafe.Pointer(&w.now)) += uint64(by/time.Second) << 30 // seconds stand above 30 bits of nanoseconds
	w.life.SetClock(w.life.ahead + by)
}

// Goal: timestamps, max_age and the duplicate window follow the median clock. Method: the leader's clock jumps an hour ahead between two
// publishes.
func TestAgeUnderClockAhead(t *testing.T) {
	w := clockedWorld()
	w.settings.Limits.MaxAge, w.settings.Limits.DuplicateWindow = time.Minute, time.Minute
	w.restart()
	got[Published](t, w, Publish{Records: []Proposal{withID("a", "1")}})
	w.stepClock(time.Hour)
	got[Published](t, w, Publish{Records: []Proposal{withID("a", "1"), withID("b", "2")}})
	same(t, "log", w.story(), "a b")
	same(t, "seconds between the timestamps", (w.log[1].TimestampMs-w.log[0].TimestampMs)/1000, int64(0))
	w.run(50*time.Second, nil)
	same(t, "within the age", got[Found](t, w, Find{By: FindNext, Limit: 9}).Offsets, []record.Offset{0, 1})
	w.run(20*time.Second, nil)
	same(t, "after it", got[Description](t, w, Describe{}).Records, int64(0))
}

// Goal: an ack wait keeps its length whichever clock is set. Method: a take waits for the redelivery, which only a timer can bring.
func TestAckWaitAcrossClockSteps(t *testing.T) {
	for name, set := range map[string]func(*world){
		"the node's, ahead": func(w *world) { w.stepClock(time.Hour) },
		"the node's, back":  func(w *world) { w.stepClock(-time.Hour) },
		"the median, back":  func(w *world) { w.life.SetClock(time.Hour) },
	} {
		w := clockedWorld()
		put(t, w, "q", queue.Config{AckWait: 2 * time.Second})
		fill(t, w, "a")
		same(t, name, offsetsOf(got[Taken](t, w, Take{Name: "q", Records: 1})), []record.Offset{0})
		set(w)
		began := w.now
		same(t, name, offsetsOf(got[Taken](t, w, Take{Name: "q", Records: 1, Wait: 3 * time.Second})), []record.Offset{0})
		same(t, name, w.now.Sub(began).Round(time.Second), 2*time.Second)
	}
}
