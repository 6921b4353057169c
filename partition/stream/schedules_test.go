package stream

import (
	"slices"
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
