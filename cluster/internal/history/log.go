package history

import (
	"sort"

	"github.com/millstream-io/millstream/proto/record"
)

const (
	// Gap is how many leader epochs a restore or a recovery skips: meta.TermGap.
	Gap record.Epoch = 1000
	// MinGap is how many missing epochs count as a fork. It is well below Gap, because a recovery counts from the epoch of a survivor,
	// which may have missed elections.
	MinGap = Gap / 4
	// ReplicaGap is how many replica ids a restore or a recovery of a cluster skips.
	ReplicaGap record.ReplicaID = 1_000_000
	// ProducerGap is how many producer ids it skips.
	ProducerGap record.ProducerID = 1_000_000_000
)

// Log is a partition as its leader describes it.
type Log struct {
	Start, End record.Offset
	Epoch      record.Epoch
	// EpochEnd returns the newest epoch that is not above the given one, and its end offset (KIP-320). For an epoch that retention has
	// removed it returns that epoch, and an offset that is at most Start.
	EpochEnd func(record.Epoch) (record.Epoch, record.Offset, error)
}

// FirstFork finds the first fork after a leader epoch that is not before an offset. If retention has removed so many epochs that a fork
// may have been among them, it assumes one.
func (l Log) FirstFork(after record.Epoch, from record.Offset) (at record.Offset, found bool, _ error) {
	return l.search(after, from, true)
}

// FirstGap finds the first fork that the leader epochs still show. It assumes none.
func (l Log) FirstGap() (at record.Offset, found bool, _ error) { return l.search(0, 0, false) }

// search asks for every MinGap-th epoch. A recovery without a log skips millions of epochs (meta.TermFloor), so it first bisects past
// those that end before from or have expired. After that, each request finds the fork or passes real elections.
func (l Log) search(after record.Epoch, from record.Offset, assume bool) (at record.Offset, found bool, err error) {
	if after = max(after, 0); l.Epoch < Gap {
		return 0, false, nil
	}
	relevant := func(step int) bool {
		if err != nil {
			return true
		}
		var epoch record.Epoch
		asked := after + record.Epoch(step+1)*MinGap
		epoch, at, err = l.EpochEnd(asked)
		found = at >= from && (asked-epoch >= MinGap || assume && at <= l.Start)
		return at >= from && (assume || epoch < asked || at > l.Start)
	}
	steps := int((l.Epoch - after - 1) / MinGap)
	for step := 0; step < steps && err == nil; step++ {
		if !relevant(step) {
			step += sort.Search(steps-step-1, func(i int) bool { return relevant(step + 1 + i) })
		} else if found && err == nil {
			return at, true, nil
		}
	}
	return 0, false, err
}

// ForkSince finds where the log has left the one that a reader has followed up to an offset and a leader epoch.
func (l Log) ForkSince(epoch record.Epoch, next record.Offset) (at record.Offset, found bool, err error) {
	if l.Epoch < epoch && l.Epoch >= Gap { // recovered empty, so its earlier epochs were not known
		return 0, true, nil
	}
	if at, found, err = l.FirstFork(epoch, 0); found || err != nil || next <= l.End {
		return at, found, err
	}
	if l.Epoch <= epoch { // no leader shortens its own log, so this is another log, and any record of it may be new
		return l.Start, true, nil
	}
	_, at, err = l.EpochEnd(epoch) // its end is lost without a recovery, as by a power cut with flush.policy=interval
	return at, true, err
}

// Truncation finds where a log has lost its end without a recovery, even if it has grown since (KIP-320). No record that the reader has
// got may have a later leader epoch than the given one.
func (l Log) Truncation(epoch record.Epoch, next record.Offset) (at record.Offset, found bool, err error) {
	if l.Epoch <= epoch || next <= l.Start { // a reader skips to the start without learning its epoch
		return 0, false, nil
	}
	if _, at, err = l.EpochEnd(epoch); err != nil || at >= next {
		return 0, false, err
	}
	return at, true, nil
}
