package offload

import "time"

// Uploads share CPUs, disk and network with producers. While a node takes a burst of records, its full segments are uploaded at a low
// rate, and the rest after the burst. That only defers work, so the rate grows with the backlog: under a lasting load it reaches that of
// the producers, with a lag of drainTime.
const (
	// A node is busy while it takes more than busyRate bytes per second for each core, and for busyTime after that: producers that stall for
	// a moment must not come back to uploads on all workers.
	busyRate = 16 << 20
	busyTime = 2 * time.Second
	// The rate of uploads is the backlog divided by drainTime.
	drainTime = time.Minute
	// maxPacedAge is the age of a segment's first record from which the segment does not wait.
	maxPacedAge = 2 * drainTime
	// Pacing ends when the backlog exceeds the free space divided by this.
	freePerBacklog = 4
)

// Load is the state of a node that its Pace depends on.
type Load struct {
	At           time.Time
	Cores        int
	WrittenBytes int64 // a counter for all its replicas
	BacklogBytes int64 // the sum of Status.FullBytes
	FreeBytes    int64 // the least of any node, since followers keep the backlog too
}

// Pace limits the uploads of one node. The zero value has no limit. It is not safe for concurrent use.
type Pace struct {
	last      Load
	busyAt    time.Time
	limits    bool
	allowance int64 // in bytes; negative after a segment that was larger
}

// Update must be called about once a second.
func (p *Pace) Update(l Load) {
	seconds := l.At.Sub(p.last.At).Seconds()
	if float64(l.WrittenBytes-p.last.WrittenBytes) > float64(l.Cores)*busyRate*seconds {
		p.busyAt = l.At
	}
	if seconds <= 0 || l.At.Sub(p.busyAt) >= busyTime || l.BacklogBytes > l.FreeBytes/freePerBacklog {
		*p = Pace{last: l}
		return
	}
	p.last, p.limits = l, true
	p.allowance = min(p.allowance, 0) + int64(float64(l.BacklogBytes)*seconds/drainTime.Seconds())
}

// Exhausted is the value for Conditions.Paced.
func (p *Pace) Exhausted() bool { return p.limits && p.allowance <= 0 }

// Charge counts the job that Due has just found for a task.
func (p *Pace) Charge(t *Task) {
	if p.limits && jobs[t.turn].name == uploadJob && t.uploadMayWait() {
		p.allowance -= t.Tiering.SegmentBytes
	}
}

// uploadMayWait is about an upload that is due.
func (t *Task) uploadMayWait() bool {
	age := time.Duration(t.NowMs-t.backlog.oldestMs) * time.Millisecond
	return !t.Pressed && age.Abs() < maxPacedAge && t.backlog.estimate(t.View) >= t.Tiering.SegmentBytes
}
