package host

// A recovery, a restore or a power cut may take the end of a partition, and new records then get those offsets in a later leader epoch.
// So a task commits the epoch of its last fetch with its offset, and asks where that epoch ends (KIP-320):
//
//	epoch 1   0 ──── 50 ──── 100        the task has committed 100 in epoch 1
//	epoch 2           └────────── 150   epoch 1 ends at 50, where the task continues
//
// It asks if its offset is out of range, if fetched batches have a later epoch, and at the first empty fetch after a start or an error.
// A position may be ahead of what was fetched or committed, as after a skip or with rows that are newer than the commit. An election
// may lie in between, so there only the gap in the epochs counts that a recovery or a restore leaves.
//
// Invariant: no record before a committed offset has a later epoch than the one committed with it.

import (
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/task"
)

// Epochs is a Port that knows the leader epochs of partitions.
type Epochs interface {
	// EpochEnd returns the offset at which the first later epoch begins, or -1 if there is none.
	EpochEnd(who caller.Who, p Partition, epoch record.Epoch, deadline time.Time, done func(record.Offset, error))
}

// writablePort is a Port that can tell a damaged partition, whose end is only where its intact records stop.
type writablePort interface {
	CheckWritable(who caller.Who, p Partition, deadline time.Time, done func(error))
}

// inputEpoch is the history that a task attempt follows in one input.
type inputEpoch struct {
	last    atomic.Pointer[epochBound]
	checked atomic.Bool // since the last error
}

// forget is for an input that is another topic now.
func (in *inputEpoch) forget() { in.last.Store(&epochBound{epoch: record.NoEpoch}) }

// epochBound says that no record before next has a later leader epoch.
type epochBound struct {
	epoch record.Epoch // negative if unknown
	next  record.Offset
}

// epochOf returns the leader epoch to commit with an offset.
func (b epochBound) epochOf(next record.Offset) record.Epoch {
	if next > b.next {
		return record.NoEpoch
	}
	return b.epoch
}

// noteEpochs takes the epochs of the offsets at which the attempt begins.
func (p *taskPorts) noteEpochs(committed []Position) {
	if _, ok := p.port.(Epochs); !ok || p.begun.Load() {
		return
	}
	all := map[Partition]*inputEpoch{}
	for _, at := range committed {
		if at.Offset < 0 || at.LeaderEpoch == 0 { // a tool may have left the field unset
			at.LeaderEpoch = record.NoEpoch
		}
		all[at.Partition] = new(inputEpoch)
		all[at.Partition].last.Store(&epochBound{at.LeaderEpoch, at.Offset})
	}
	p.epochs.Store(&all)
}

// inputAt returns nil for a partition that is no input.
func (p *taskPorts) inputAt(at Partition) (*inputEpoch, epochBound) {
	if all := p.epochs.Load(); all != nil && (*all)[at] != nil {
		return (*all)[at], *(*all)[at].last.Load()
	}
	return nil, epochBound{epoch: record.NoEpoch}
}

// checkTruncation passes the response to a fetch on, with a *task.TruncationError if the task has read records that are lost.
func (p *taskPorts) checkTruncation(f task.Fetch, got task.Fetched, done func(task.Fetched)) {
	at := Partition{f.Topic, f.Partition}
	in, known := p.inputAt(at)
	if in == nil {
		done(got)
		return
	}
	newest, checked := newestEpoch(got.Batches), in.checked.Swap(got.Err == nil)
	respond := func(err error) {
		switch {
		case err != nil:
			got.Err = err
			in.checked.Store(false)
		case got.Err == nil && newest.epoch >= 0, fault.CodeOf(got.Err) == fault.OffsetOutOfRange: // the latter starts over, without an epoch
			in.last.Store(new(newest))
		}
		done(got)
	}
	switch port, local := p.port.(writablePort); {
	case fault.CodeOf(got.Err) == fault.OffsetOutOfRange && local: // first, since a repair may end between the requests
		port.CheckWritable(p.who, at, p.deadline(), func(damage error) { p.findTruncation(at, f.From, known, damage, respond) })
	case fault.CodeOf(got.Err) == fault.OffsetOutOfRange,
		got.Err == nil && known.epoch >= 0 && (newest.epoch > known.epoch || newest.epoch < 0 && !checked):
		p.findTruncation(at, f.From, known, nil, respond)
	default:
		respond(nil)
	}
}

// findTruncation responds with nil if the log shows no truncation before next. damage is why the log's end may not be final.
func (p *taskPorts) findTruncation(at Partition, next record.Offset, known epochBound, damage error, done func(error)) {
	p.port.Bounds(p.who, []Partition{at}, p.deadline(), func(all []Bounds) {
		switch b := all[0]; {
		case b.Err != nil || next <= b.Start || known.epoch < 0 && next <= b.End:
			done(b.Err)
		case next > b.End && damage != nil:
			done(fault.New(fault.OffsetNotAvailable, "%s/%d ends before offset %d, and the task waits for its repair: %v",
				at.Topic, at.Number, next, damage).WithHint("millstream cluster health"))
		case known.epoch < 0:
			p.findFork(at, next, 0, b, done)
		default:
			p.findEpochEnd(at, next, known, b, done)
		}
	})
}

func (p *taskPorts) findEpochEnd(at Partition, next record.Offset, known epochBound, b Bounds, done func(error)) {
	p.port.(Epochs).EpochEnd(p.who, at, known.epoch, p.deadline(), func(end record.Offset, err error) {
		switch {
		case err != nil:
			done(err)
		case end >= 0 && end < min(next, known.next):
			done(&task.TruncationError{At: max(end, b.Start), End: max(end, b.End)})
		case next > min(known.next, b.End):
			p.findFork(at, next, known.epoch, b, done)
		default:
			done(nil)
		}
	})
}

// findFork looks for a gap in the leader epochs. A topic that was created again has none: see recreation.go.
func (p *taskPorts) findFork(at Partition, next record.Offset, known record.Epoch, b Bounds, done func(error)) {
	p.port.(Epochs).EpochEnd(p.who, at, known+history.MinGap, p.deadline(), func(end record.Offset, err error) {
		switch {
		case err != nil:
			done(err)
		case end >= 0 && end < next:
			done(&task.TruncationError{At: max(end, b.Start), End: max(end, b.End)})
		case end < 0 && known > 0 && next > b.End: // restored from a backup that precedes the task's epoch: the first fork skips nothing
			p.findFork(at, next, 0, b, done)
		default:
			done(nil)
		}
	})
}

// newestEpoch returns the highest leader epoch of fetched batches, or record.NoEpoch, and their end.
func newestEpoch(chunks [][]byte) epochBound {
	newest := epochBound{epoch: record.NoEpoch}
	for _, chunk := range chunks {
		for len(chunk) > 0 {
			b, rest, err := record.Next(chunk)
			if err != nil { // the task reports it
				break
			}
			newest, chunk = epochBound{max(newest.epoch, b.LeaderEpoch()), b.LastOffset() + 1}, rest
		}
	}
	return newest
}
