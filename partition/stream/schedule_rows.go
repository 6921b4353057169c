package stream

// Only the log says that a schedule has fired or ended, and an erasure takes a record from the log. So before a record is erased, what it
// has done to a schedule is saved as a row, and the fold never sets that schedule to an earlier time:
//
//	offset 4   jobs.a   Nats-Schedule: @every 1m                                  due at 12:01
//	offset 9   work     Nats-Scheduler: jobs.a, Nats-Schedule-Next: …T12:02:00Z   erased; the row of offset 4 has 12:02
//
// A schedule that is over is removed from the index instead, which the same save makes durable.

import (
	"encoding/binary"
	"math"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

const (
	dueVersion = 1

	// neverDue is the time of a schedule that another message on its subject has ended.
	neverDue = math.MaxInt64
)

// scheduleChange is the newest record that has advanced or ended a schedule.
type scheduleChange struct {
	by    record.Offset
	dueMs int64
}

func (s *scheduling) noteChange(schedule record.Offset, change scheduleChange) {
	if s.changes == nil {
		s.changes = map[record.Offset]scheduleChange{}
	}
	s.changes[schedule] = change
}

// saveScheduleChange adds to the next save what a record has done to a schedule.
func (c *Core) saveScheduleChange(by record.Offset) {
	c.dropDueRows()
	for schedule, change := range c.scheduling.changes {
		if change.by == by && c.index.Has(schedule) {
			c.saver.due[schedule] = change.dueMs
			c.saver.rows[dueKey(schedule)] = binary.AppendVarint([]byte{dueVersion}, change.dueMs)
		}
	}
}

// dropDueRows deletes the rows of removed schedules. The index must be built.
func (c *Core) dropDueRows() {
	for schedule := range c.saver.due {
		if !c.index.Has(schedule) {
			delete(c.saver.due, schedule)
			c.saver.rows[dueKey(schedule)] = nil
		}
	}
}

func dueKey(schedule record.Offset) string {
	return string(binary.BigEndian.AppendUint64([]byte{keyDue}, uint64(schedule)))
}

// loadDue reads a row that starts with keyDue. Error: fault.UnsupportedVersion.
func (s *saver) loadDue(row state.StateRow) error {
	if len(row.Key) == len(dueKey(0)) && len(row.Value) > 1 && row.Value[0] == dueVersion {
		if dueMs, n := binary.Varint(row.Value[1:]); n == len(row.Value)-1 {
			s.due[record.Offset(binary.BigEndian.Uint64(row.Key[1:]))] = dueMs
			return nil
		}
	}
	return unknownRow(row)
}

func unknownRow(row state.StateRow) error {
	return fault.New(fault.UnsupportedVersion, "this build does not know the row %.40q", row.Key).WithHint("run the newer build that wrote it")
}
