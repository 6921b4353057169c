package host

import (
	"errors"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/task"
)

// recoveredLog has the offsets 10 to 99. It was recovered at 20 into epoch 1001, and epoch 1002 begins at 50.
type recoveredLog struct{ Port }

func (recoveredLog) Bounds(_ caller.Who, _ []Partition, _ time.Time, done func([]Bounds)) {
	done([]Bounds{{Start: 10, Stable: 100, End: 100}})
}

func (recoveredLog) EpochEnd(_ caller.Who, _ Partition, epoch record.Epoch, _ time.Time, done func(record.Offset, error)) {
	switch {
	case epoch < 1001:
		done(20, nil)
	case epoch == 1001:
		done(50, nil)
	default:
		done(-1, nil)
	}
}

// Goal: a task goes back only for records that it has read and that are lost. Method: a table of first fetches. A second attempt
// begins at what the first has committed, and must stay there.
func TestTruncation(t *testing.T) {
	outside := fault.New(fault.OffsetOutOfRange, "outside")
	for name, c := range map[string]struct {
		epoch                 record.Epoch
		committed, from, want record.Offset
		err                   error
	}{
		"election":                  {1001, 50, 50, 50, nil},
		"power cut":                 {1001, 60, 60, 50, nil},
		"power cut, not regrown":    {1001, 120, 120, 50, outside},
		"recovery":                  {1, 60, 60, 20, nil},
		"rows ahead of an election": {1001, 40, 60, 60, nil},
		"rows ahead of a recovery":  {1, 15, 30, 20, nil},
		"retention":                 {1, 5, 5, 5, outside},
		"set by a tool":             {0, 60, 60, 60, nil},
		"in range after all":        {record.NoEpoch, 60, 60, 60, outside},
	} {
		stored := []Position{{Partition: Partition{Topic: "in"}, Offset: c.committed, LeaderEpoch: c.epoch}}
		for attempt, err := range []error{c.err, nil} {
			p := &taskPorts{ctx: t.Context(), h: &Host{c: Config{Now: time.Now}}, port: recoveredLog{}}
			p.noteEpochs(stored)
			p.checkTruncation(task.Fetch{Topic: "in", From: c.from}, task.Fetched{Err: err}, func(a task.Fetched) {
				var lost *task.TruncationError
				if errors.As(a.Err, &lost) {
					c.from = lost.At
				}
			})
			if c.from != c.want {
				t.Errorf("%s: attempt %d continues at %d", name, attempt, c.from)
			}
			stored = p.commitOf(task.ID{}, task.Commit{Offsets: []task.Committable{{Topic: "in", Next: c.from}}}).Positions
		}
	}
}
