package stream

// A schedule is a record with the header Nats-Schedule that rolls up its subject. Each message that it fires names it, and says when it
// is due next, or that it is over. So the pending schedules are a fold over the log, like the index:
//
//	offset 4   jobs.a     Nats-Schedule: @every 1m                                  jobs.a is due at 12:01
//	offset 9   work       Nats-Scheduler: jobs.a, Nats-Schedule-Next: …T12:02:00Z   jobs.a is due at 12:02
//	offset 12  work       Nats-Scheduler: jobs.a, Nats-Schedule-Next: purge         offset 4 is removed
//
// Writing the message and advancing the schedule are one append, which is why it fires once. The index's cache lacks these headers, so
// a stream with schedules always builds its index from the log. firing.go writes the messages, and schedule_rows.go
// covers for erased ones.

import (
	"bytes"
	"container/heap"
	"errors"
	"maps"
	"reflect"
	"strconv"
	"time"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/nats/schedule"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	maxZones   = 1000 // that a stream caches
	pruneSlack = 1024

	subjectBytes = 128 // that the subject limit allows for each subject, on average
)

// Why a valid schedule does not fire.
var (
	errEnded            = errors.New("a later message on its subject has ended it")
	errTooManySchedules = errors.New("the stream is beyond its limit of subjects")
)

// scheduling has the pending schedules. Entries whose records are removed or replaced stay until they are due or pruned.
type scheduling struct {
	bySubject map[string]occurrence
	nameBytes int // of its keys
	order     occurrences
	changes   map[record.Offset]scheduleChange // by the offset of the schedule
	bad       map[record.Offset]error
	pruned    int // how many there were after the last pruning
	zones     map[string]*time.Location

	round   *round        // in progress
	through record.Offset // the messages of the last round lie below it
	again   retry
	rate    firingRate
}

// occurrence is the next time that a schedule is due. The index has its subject.
type occurrence struct {
	offset record.Offset
	dueMs  int64
}

func isSchedule(r *record.Record) bool {
	return len(header(r, nats.HeaderSchedule)) > 0 && string(header(r, nats.HeaderRollup)) == "sub"
}

// changesSchedules reports whether other schedules may fire under the new rules of a stream than under the old ones.
func changesSchedules(old, rules *config.Stream) bool {
	return rules.AllowSchedules != old.AllowSchedules || rules.AllowSchedules && !reflect.DeepEqual(rules.Transform, old.Transform)
}

// shortened returns a subject as the index has it.
func shortened(subject []byte) string { return string(nats.Shorten(bytes.Clone(subject))) }

// followSchedules is the step of the fold, for a record that the index has just been given.
func (c *Core) followSchedules(r *record.Record, subject string) {
	name := shortened([]byte(subject))
	if scheduler := header(r, nats.HeaderScheduler); len(scheduler) > 0 {
		c.advanceSchedule(shortened(scheduler), r)
	} else if o, pending := c.scheduling.bySubject[name]; pending {
		c.changeDue(name, o, r, neverDue) // as in JetStream, any other message on its subject ends a schedule
	}
	if len(header(r, nats.HeaderSchedule)) == 0 {
		return
	}
	e, kept := c.index.Get(r.Offset)
	if !kept {
		return
	}
	s, err := schedule.ParseStored(subject, r.Headers, c.zone)
	if err == nil && !c.hasRoomForSchedule(e.Subject) {
		err = errTooManySchedules
	}
	if err == nil {
		if due, ok := s.First(e.Time); ok {
			c.setDue(e.Subject, occurrence{r.Offset, ceilMs(due)})
			// It is pending all the same, since the log may have messages that it fired under an earlier transform.
			if _, err := s.TargetAfter(c.mappings.transform, subject, c.random().IntN); err != nil {
				c.reportBadSchedule(r.Offset, err)
			}
			return
		}
		err = schedule.ErrPattern
	}
	c.reportBadSchedule(r.Offset, err)
}

// hasRoomForSchedule bounds the schedules once the index no longer does. checkShortage cannot reject those of other protocols.
func (c *Core) hasRoomForSchedule(subject string) bool {
	s, most := &c.scheduling, c.settings.maxSubjects()
	_, replaces := s.bySubject[subject]
	return replaces || len(s.bySubject) < most && s.nameBytes/subjectBytes < most || c.index.SubjectsErr() == nil
}

func (s *scheduling) forget(subject string) {
	if _, ok := s.bySubject[subject]; ok {
		delete(s.bySubject, subject)
		s.nameBytes -= len(subject)
	}
}

// advanceSchedule applies a record that a schedule has fired, or by which a client ends it.
func (c *Core) advanceSchedule(subject string, r *record.Record) {
	o, pending := c.scheduling.bySubject[subject]
	of := header(r, nats.HeaderScheduleSequence)
	if !pending || of != nil && string(of) != strconv.FormatUint(sequence(o.offset), 10) {
		return // another gateway has replaced the schedule just before it fired
	}
	next := string(header(r, nats.HeaderScheduleNext))
	if next == nats.SchedulePurge {
		c.scheduling.forget(subject)
		if c.index.Remove(o.offset) {
			c.noteDeletion(1, o.offset+1, subject)
		}
	} else if due, err := time.Parse(time.RFC3339Nano, next); err == nil {
		c.changeDue(subject, o, r, ceilMs(due))
	}
}

func (c *Core) changeDue(subject string, o occurrence, by *record.Record, dueMs int64) {
	o.dueMs = dueMs
	if o = c.setDue(subject, o); c.index.Has(o.offset) {
		c.scheduling.noteChange(o.offset, scheduleChange{by.Offset, o.dueMs})
	}
}

func ceilMs(t time.Time) int64 { return t.Add(time.Millisecond - 1).UnixMilli() }

// setDue returns the occurrence that it has set, which is later if an erased record has advanced the schedule.
func (c *Core) setDue(subject string, o occurrence) occurrence {
	s := &c.scheduling
	if saved, ok := c.saver.due[o.offset]; ok {
		o.dueMs = max(o.dueMs, saved)
	}
	if o.dueMs == neverDue {
		if s.forget(subject); c.index.Has(o.offset) { // it is still listed, and ending it needed no permission to delete
			c.reportBadSchedule(o.offset, errEnded)
		}
		return o
	}
	if s.bySubject == nil {
		s.bySubject = map[string]occurrence{}
	}
	if _, ok := s.bySubject[subject]; !ok {
		s.nameBytes += len(subject)
	}
	s.bySubject[subject] = o
	heap.Push(&s.order, o)
	c.pruneSchedules()
	return o
}

func (s *scheduling) entries() int { return max(len(s.order), len(s.bySubject), len(s.changes)) }

// pruneSchedules drops the obsolete entries when they may be half of all.
func (c *Core) pruneSchedules() {
	s := &c.scheduling
	if s.entries() <= 2*min(s.pruned, int(c.index.Records()))+pruneSlack {
		return
	}
	kept, order := map[string]occurrence{}, occurrences(nil)
	for subject, o := range s.bySubject { // the order of the heap is total, so that of the map has no effect
		if c.index.Has(o.offset) {
			kept[subject], order = o, append(order, o)
		} else {
			s.nameBytes -= len(subject)
		}
	}
	heap.Init(&order)
	maps.DeleteFunc(s.changes, func(schedule record.Offset, _ scheduleChange) bool { return !c.index.Has(schedule) })
	s.bySubject, s.order = kept, order
	s.pruned = s.entries()
}

// isPending reports whether an occurrence has still to fire.
func (c *Core) isPending(f firing) bool {
	return c.scheduling.bySubject[f.subject] == f.occurrence && c.index.Has(f.offset) && !c.index.HasLapsed(f.offset)
}

// checkScheduler rejects a publish that would end a schedule on a subject whose newest record is none.
func (c *Core) checkScheduler(d *draft, batch *additions, r *proposed) Receipt {
	if in, ok := newest(d, batch, string(r.scheduler)); ok {
		if !in.schedule {
			return Receipt{Verdict: NotASchedule}
		}
		return Receipt{}
	}
	records, last := c.index.Subject(string(r.scheduler))
	if o, pending := c.scheduling.bySubject[shortened(r.scheduler)]; records > 0 && (!pending || o.offset != last) {
		return Receipt{Verdict: NotASchedule}
	}
	return Receipt{}
}

// zone is Config.Zone with a cache.
func (c *Core) zone(name string) (*time.Location, error) {
	s := &c.scheduling
	if zone, ok := s.zones[name]; ok {
		return zone, nil
	}
	if c.loadZone == nil {
		return nil, schedule.ErrZone
	}
	zone, err := c.loadZone(name)
	if err == nil {
		if s.zones == nil || len(s.zones) >= maxZones {
			s.zones = map[string]*time.Location{}
		}
		s.zones[name] = zone
	}
	return zone, err
}

// occurrences is a heap, by time and then by offset.
type occurrences []occurrence

// Len implements heap.Interface.
func (h *occurrences) Len() int { return len(*h) }

// Less implements heap.Interface.
func (h *occurrences) Less(i, j int) bool {
	a, b := &(*h)[i], &(*h)[j]
	return a.dueMs < b.dueMs || a.dueMs == b.dueMs && a.offset < b.offset
}

// Swap implements heap.Interface.
func (h *occurrences) Swap(i, j int) { (*h)[i], (*h)[j] = (*h)[j], (*h)[i] }

// Push implements heap.Interface.
func (h *occurrences) Push(x any) { *h = append(*h, x.(occurrence)) }

// Pop implements heap.Interface.
func (h *occurrences) Pop() any {
	last := len(*h) - 1
	o := (*h)[last]
	*h = (*h)[:last]
	return o
}
