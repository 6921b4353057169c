package batch

import (
	"bytes"
	"errors"
	"maps"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
	"github.com/millstream-io/millstream/topology/plan"
)

// clockwork is an operator whose wall clock can step back, as that of a task's can while its monotonic one goes on.
type clockwork struct {
	taskRuntime
	*operator
	nowMs int64
	fired []Message
}

func (c *clockwork) Now() time.Time          { return time.UnixMilli(c.nowMs) }
func (*clockwork) CommitEarly(time.Duration) {}

func (c *clockwork) Send(_ *plan.Node, _ string, r *record.Record) error {
	var m Message
	err := m.Decode(r)
	c.fired = append(c.fired, m)
	return err
}

// sortedRows is a store in memory.
type sortedRows struct {
	plan.Rows
	rows map[string][]byte
}

func (s sortedRows) Get(key []byte) ([]byte, bool, error) {
	row, ok := s.rows[string(key)]
	return row, ok, nil
}

func (s sortedRows) Put(key, row []byte) error {
	s.rows[string(key)] = bytes.Clone(row)
	return nil
}

func (s sortedRows) Delete(key []byte) error {
	delete(s.rows, string(key))
	return nil
}

func (s sortedRows) Range(lo, hi []byte, _ bool, visit func(key, row []byte) bool) error {
	for _, key := range slices.Sorted(maps.Keys(s.rows)) {
		if key >= string(lo) && key < string(hi) && !visit([]byte(key), s.rows[key]) {
			break
		}
	}
	return nil
}

func newClockwork(nowMs int64) *clockwork {
	c, node := &clockwork{nowMs: nowMs}, &plan.Node{}
	c.operator = &operator{
		rt: c, system: sortedRows{rows: map[string][]byte{}}, timers: newTimerScan(), counter: counter{counts: make([]plan.Count, 1)},
		plan: &plan.Mailbox{Node: node, Sends: map[string]*plan.Node{"": node}},
	}
	return c
}

func (c *clockwork) set(t *testing.T, id string, dueMs int64) timerList {
	timers, err := c.timersOf(id)
	if err = errors.Join(err, c.changeTimer(id, &timers, Timer{Name: "t", Due: time.UnixMilli(dueMs)})); err != nil {
		t.Fatal(err)
	}
	if err := c.putTimers(id, timers); err != nil {
		t.Fatal(err)
	}
	return timers
}

func (c *clockwork) fireAt(t *testing.T, nowMs int64) {
	c.nowMs = nowMs
	if err := c.fireTimers(nowMs); err != nil {
		t.Fatal(err)
	}
}

// Goal: a timer that is set after the clock has stepped back fires, although a search has passed its time. Method: the step falls
// between two parts of that search.
func TestClockStepsBackDuringSearch(t *testing.T) {
	c := newClockwork(0)
	for i := range scanRows + 1 {
		c.set(t, strconv.Itoa(i), 5000)
	}
	c.fireAt(t, 5000)
	c.nowMs = 4000
	c.set(t, "early", 4001)
	for _, ms := range []int64{4002, 6000} {
		c.fireAt(t, ms)
	}
	if len(c.fired) != scanRows+2 || c.fired[scanRows].ID != "early" {
		t.Errorf("%d timers have fired", len(c.fired))
	}
}

// Goal: the message of a replaced timer does not count for a replacement with the same time. Method: the clock steps back in between.
func TestClockStepsBackBeforeReplacement(t *testing.T) {
	c := newClockwork(0)
	c.set(t, "a", 5000)
	c.fireAt(t, 5000)
	c.nowMs = 4000
	timers := c.set(t, "a", 5000)
	c.fireAt(t, 6000)
	if len(c.fired) != 2 || c.fired[0].Kind != mailbox.Timer || timers.indexOf(&c.fired[0]) >= 0 || timers.indexOf(&c.fired[1]) < 0 {
		t.Errorf("timers %v, messages %+v", timers, c.fired)
	}
}
