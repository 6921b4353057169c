package stream

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/nats/schedule"
	"github.com/millstream-io/millstream/proto/record"
)

func worldWithSchedule(t *testing.T, pattern string) *world {
	w := newWorld(1, &config.Stream{AllowSchedules: true, AllowRollup: true})
	got[Published](t, w, Publish{Records: []Proposal{
		proposal("first", "keeps the log's start"),
		proposal("job", "v", nats.HeaderSchedule, pattern, nats.HeaderScheduleTarget, "s.out", nats.HeaderRollup, "sub"),
	}})
	return w
}

// Goal: a schedule neither fires nor begins again because the record that advanced or ended it is gone. Method: that record is deleted,
// or erased just before a crash. The control erases it without asking the stream.
func TestSchedulesOutliveTheirMessages(t *testing.T) {
	for name, c := range map[string]struct {
		pattern     string
		end         bool
		fired, next int // by the crash, and an hour later
	}{
		"repeated": {"@every 1h", false, 1, 1}, "once": {"@at 2001-01-01T00:00:00Z", false, 1, 0}, "ended": {"@every 1h", true, 0, 0},
	} {
		for _, how := range []string{"delete", "erase", "control"} {
			w := worldWithSchedule(t, c.pattern)
			if c.end {
				got[Published](t, w, Publish{Records: []Proposal{proposal("job", "no schedule")}})
			}
			w.run(61*time.Minute, func() bool { return name == "once" && w.life.index.End() == 3 })
			same(t, name+": log", len(w.log), 3)
			switch how {
			case "delete":
				got[Removed](t, w, Remove{Offset: 2})
			case "erase":
				got[Done](t, w, CheckRemove{Offset: 2})
			}
			w.log[2].compacted = how != "delete"
			w.produce("other", false)
			w.restart()
			w.run(time.Minute, nil)
			same(t, name+", "+how+": it fires again", len(w.log) > 4, how == "control")
			if w.run(time.Hour, nil); how != "control" {
				same(t, name+", "+how+": later messages", len(w.log)-4, c.next)
			}
		}
	}
}

// Goal: the row of a schedule ends with it, and a row of a later build stops the stream. Method: the rows after a purge and a restart;
// then every truncation of such a row.
func TestRowsOfSchedules(t *testing.T) {
	w := worldWithSchedule(t, "@every 1h")
	w.run(61*time.Minute, nil)
	got[Done](t, w, CheckRemove{Offset: 2})
	key := dueKey(1)
	value := w.rows[key]
	same(t, "a row", len(value) > 0, true)
	got[Removed](t, w, Purge{})
	w.restart()
	w.run(time.Minute, nil)
	same(t, "after the purge", len(w.rows[key]), 0)
	for n := range value {
		same(t, "a short value", new(saver).sort(rowsOf(map[string][]byte{key: value[:n]})) != nil, true)
		same(t, "a short key", new(saver).sort(rowsOf(map[string][]byte{key[:n+1]: value})) != nil, true)
	}
	same(t, "another version", new(saver).sort(rowsOf(map[string][]byte{key: slices.Concat([]byte{2}, value[1:])})) != nil, true)
}

// Goal: the status has the schedules that do not fire, and only for as long. Method: a transaction that lasts and ends; a schedule
// without a rollup that has got past the broker, and is deleted.
func TestScheduleStatus(t *testing.T) {
	w := worldWithSchedule(t, "@every 1h")
	status := func() ScheduleStatus { return got[ScheduleStatus](t, w, CheckSchedules{}) }
	w.produce("other", true)
	w.run(time.Second, nil)
	same(t, "a short transaction", status(), ScheduleStatus{})
	w.run(lastingTransaction, nil)
	same(t, "a lasting one", status(), ScheduleStatus{Held: true, HeldAt: 2})
	w.endTransaction(false)
	same(t, "after it", status(), ScheduleStatus{})

	offset := record.Offset(len(w.log))
	w.produceRecord(proposal("plain", "v", nats.HeaderSchedule, "@hourly", nats.HeaderScheduleTarget, "s.out").Record, false)
	w.run(time.Second, nil)
	w.restart()
	same(t, "without a rollup", status(), ScheduleStatus{Bad: 1, FirstBad: BadSchedule{offset, schedule.ErrNoRollup}})
	got[Removed](t, w, Remove{Offset: offset})
	same(t, "deleted", status(), ScheduleStatus{})
}

func scheduled(key, pattern string, headers ...string) Proposal {
	return proposal(key, "v", append(headers, nats.HeaderSchedule, pattern, nats.HeaderScheduleTarget, "s.out", nats.HeaderRollup, "sub")...)
}

// Goal: the status names a schedule that a plain message has ended, since the stream still lists it. Method: such a message and a
// restart; then a new schedule, which replaces another.
func TestEndedScheduleIsReported(t *testing.T) {
	w := worldWithSchedule(t, "@every 1h")
	fill(t, w, "job")
	for range 2 {
		same(t, "ended", got[ScheduleStatus](t, w, CheckSchedules{}), ScheduleStatus{Bad: 1, FirstBad: BadSchedule{1, errEnded}})
		w.restart()
	}
	got[Published](t, w, Publish{Records: []Proposal{scheduled("job", "@hourly"), scheduled("job", "@daily")}})
	same(t, "replaced", got[ScheduleStatus](t, w, CheckSchedules{}), ScheduleStatus{})
}

// Goal: a schedule whose target a later transform makes unwritable fires nowhere, is reported at once, and goes on without the transform.
// Method: each such transform; the control has a valid one.
func TestTransformedTargets(t *testing.T) {
	for destination, fires := range map[string]bool{
		"s.other": true, "s.job": false,
		nats.AdvisoryPrefix + "STREAM.DELETED.$1": false, strings.Repeat("x", nats.MaxLineBytes-3) + ".$1": false,
	} {
		w := worldWithSchedule(t, "@every 1h")
		rules := *w.settings.Stream
		rules.Transform = &config.Mapping{Source: "s.*", Destination: destination}
		w.configure(settingsOf(&rules))
		w.run(time.Minute, nil)
		same(t, "it is reported", errors.Is(got[ScheduleStatus](t, w, CheckSchedules{}).FirstBad.Err, schedule.ErrTransformedTarget), !fires)
		w.run(time.Hour, nil)
		same(t, "it fires", len(w.log) == 3, fires)
		plain := rules
		plain.Transform = nil
		w.configure(settingsOf(&plain))
		w.run(time.Minute, nil)
		same(t, "records without the transform", len(w.log), 3)
		same(t, "status without the transform", got[ScheduleStatus](t, w, CheckSchedules{}), ScheduleStatus{})
	}
}

// Goal: schedules write at most MaxFiringRate, take turns at it, and the status says so while it lasts. Method: schedules that would copy
// a source at six times that rate. The control has one of them.
func TestFiringRate(t *testing.T) {
	const size, lasts = MaxFiringRate / 2, 30 * time.Second
	for schedules, throttled := range map[int]bool{1: false, 12: true} {
		w := worldWithSchedule(t, "@every 1h")
		got[Published](t, w, Publish{Records: []Proposal{proposal("source", strings.Repeat("x", size))}})
		for i := range schedules {
			got[Published](t, w, Publish{Records: []Proposal{scheduled(strconv.Itoa(i), "@every 1s", nats.HeaderScheduleSource, "s.source")}})
		}
		w.run(lasts, nil)
		if n := (len(w.log) - 3 - schedules) * size; n > int((lasts+firingBurst)/time.Second)*MaxFiringRate+roundBytes+size {
			t.Errorf("%d schedules have written %d bytes", schedules, n)
		}
		before, fired := len(w.log), map[string]bool{}
		w.run(lasts/2, nil)
		for _, r := range w.log[before:] {
			fired[string(header(&r.Record, nats.HeaderScheduler))] = true
		}
		same(t, "schedules that still fire", len(fired), schedules)
		same(t, "throttled", got[ScheduleStatus](t, w, CheckSchedules{}).Throttled, throttled)
		got[Removed](t, w, Purge{})
		w.run(2*throttledReported, nil)
		same(t, "after a purge", got[ScheduleStatus](t, w, CheckSchedules{}), ScheduleStatus{})
	}
}

// Goal: the subject limit bounds the pending schedules however they come. Method: twice as many from another gateway; then one publish
// of each coupling.
func TestScheduleLimit(t *testing.T) {
	const most = 10
	w := newWorld(1, &config.Stream{AllowSchedules: true, AllowRollup: true, AllowAtomic: true})
	w.settings.MaxSubjects = most
	for i := range 2 * most {
		w.produceRecord(scheduled(strconv.Itoa(i), "@hourly").Record, false)
	}
	w.run(time.Second, nil)
	for range 2 {
		w.restart()
		want := ScheduleStatus{Bad: most, FirstBad: BadSchedule{most, errTooManySchedules}}
		same(t, "status", got[ScheduleStatus](t, w, CheckSchedules{}), want)
		same(t, "pending", len(w.life.scheduling.bySubject), most)
	}
	for _, coupling := range []Coupling{Independent, UntilRejected, Atomic} {
		p := Publish{Coupling: coupling, Records: []Proposal{scheduled("more", "@hourly")}}
		same(t, "verdict", got[Published](t, w, p).Receipts[0].Verdict, Failed)
	}
}
