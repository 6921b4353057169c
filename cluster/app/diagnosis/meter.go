package diagnosis

import (
	"math"
	"sync"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/topology/task"
)

// A Meter covers the current slot and the full ones before it.
const (
	slotTime = 5 * time.Second
	slots    = 7
)

// activity is what a task spends its time on: a task.Cause, or one of the following.
type activity uint8

const (
	queued = activity(task.ByGrowth) + 1 + iota
	busy
	activities
)

// causes names the activities that are backpressure.
var causes = [activities]string{
	task.ByOutput: app.CauseOutput, task.ByCommit: app.CauseCommit, task.ByCalls: app.CauseCalls, task.ByRetry: app.CauseRetry,
	task.ByTable: app.CauseTable, task.ByAlignment: app.CauseAlignment, task.ByGrowth: app.CauseGrowth, queued: app.CauseCPU,
}

// Meter measures how a task attempt spends its time. The zero value is ready, and it is safe for concurrent use.
type Meter struct {
	mu      sync.Mutex
	began   time.Time
	elapsed time.Duration // the time since began that is in the slots
	current activity
	topics  [activities]string
	slots   [slots]slot
}

type slot struct {
	spent   [activities]time.Duration
	records int64
}

// Queued records that the task waits for a worker.
func (m *Meter) Queued(now time.Time) { m.change(now, queued, "", 0) }

// Started records that the task has got a worker.
func (m *Meter) Started(now time.Time) { m.change(now, busy, "", 0) }

// Stopped records that the task has given up its worker after processing some records, and what it waits for now.
func (m *Meter) Stopped(now time.Time, records int64, b task.Backpressure) {
	m.change(now, activity(b.Cause), b.Topic, records)
}

func (m *Meter) change(now time.Time, to activity, topic string, records int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.advance(now)
	m.current, m.topics[to] = to, topic
	m.slot().records += records
}

func (m *Meter) slot() *slot { return &m.slots[m.elapsed/slotTime%slots] }

// advance charges the time until now to the current activity.
func (m *Meter) advance(now time.Time) {
	if m.began.IsZero() {
		m.began = now
	}
	until := now.Sub(m.began)
	m.elapsed = max(m.elapsed, until-(slots+1)*slotTime) // anything older would be overwritten
	for m.elapsed < until {
		step := min(until-m.elapsed, slotTime-m.elapsed%slotTime)
		m.slot().spent[m.current] += step
		if m.elapsed += step; m.elapsed%slotTime == 0 {
			*m.slot() = slot{}
		}
	}
}

// Load sums up the last half minute.
func (m *Meter) Load(now time.Time) (l app.Load) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.advance(now)
	var spent [activities]time.Duration
	var total, blocked, longest time.Duration
	for _, s := range m.slots {
		l.Records += s.records
		for a, d := range s.spent {
			spent[a] += d
			total += d
		}
	}
	for a, cause := range causes {
		if cause == "" {
			continue
		}
		if blocked += spent[a]; spent[a] > longest {
			longest, l.Cause, l.Topic = spent[a], cause, m.topics[a]
		}
	}
	l.WindowMs = total.Milliseconds()
	l.Busy, l.Backpressure = ratio(float64(spent[busy]), float64(total)), ratio(float64(blocked), float64(total))
	if l.Backpressure == 0 {
		l.Cause, l.Topic = "", ""
	}
	return l
}

// ratio has two decimals, and is 0 if there is nothing to compare with.
func ratio(part, whole float64) float64 {
	if whole <= 0 {
		return 0
	}
	return math.Round(100*part/whole) / 100
}
