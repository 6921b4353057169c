package reverse

// Kafka assigns offsets itself, densely. Our log has gaps, and compaction makes more at any time, so the position cannot be found by
// counting records after a crash. The ledger therefore stores where each batch will end in both logs, as an intent, before it is sent.
// A batch is appended whole or not at all, so the old log always ends at the last mark or at an intent. With the cut at 100:
//
//	here    100 101 (marker) 103 104 (marker) 106
//	there   100 101          102 103          104
//	marks   100→100  105→104                        intents  107→105
//
// The old log ends at 104: go on from 105 here. At 105: go on from 107. Anywhere else: somebody else has written there.
//
// An intent stays as long as its batch may still arrive, from a request that timed out or from a deposed task. That batch has the same
// first sequence as ours, so the broker takes only one of them. But it acknowledges both if they have the same number of records. So
// no batch reaches beyond an earlier intent: then the same number means the same records, because records only vanish. Only when all
// records of an intent have vanished can two batches look alike, and their checksums tell which one the old log has.

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

const (
	maxMarks   = 32
	maxIntents = 64
)

// mark says that the records below an offset here are those below an offset there.
type mark struct {
	Here  record.Offset `json:"h"`
	There record.Offset `json:"t"`
}

// reaches reports whether a log can lead from m to a later mark: it has at most one record for each offset here.
func (m mark) reaches(later mark) bool {
	return later.Here > m.Here && later.There >= m.There && later.There-m.There <= later.Here-m.Here
}

func (m mark) shift() record.Offset { return m.Here - m.There }

// intent is the end of a batch that may be appended there.
type intent struct {
	mark
	Sum   uint32       `json:"sum"`   // of the batch's records
	Epoch record.Epoch `json:"epoch"` // of its last record here
}

// producer is the idempotent producer of a partition. Its sequence 0 belongs to the offset Base there.
type producer struct {
	ID    record.ProducerID    `json:"id"`
	Epoch record.ProducerEpoch `json:"epoch"`
	Base  record.Offset        `json:"base"`
}

func (p producer) sequence(there record.Offset) record.Sequence {
	return record.Sequence((there - p.Base) & math.MaxInt32)
}

// hasWritten reports whether a batch of the old log is the producer's, at the offsets that it was meant for.
func (p producer) hasWritten(b record.Batch) bool {
	return b.ProducerID() == p.ID && b.BaseSequence() == p.sequence(b.BaseOffset())
}

// stopCause says why a partition cannot be copied back any more.
type stopCause string

const (
	foreignWrite stopCause = "foreign write"
	lostHere     stopCause = "lost here"  // our log has lost offsets before Next
	lostThere    stopCause = "lost there" // the old log has lost records that were copied, and has grown again
)

// ledger is the stored state of one partition. Its slices are never changed in place, so a copy of it is immutable.
type ledger struct {
	// Marks ascend from the cut to the end of the last batch that is known to be there.
	Marks []mark `json:"marks"`
	// Next is the offset to read here. No record is between the last mark and it.
	Next     record.Offset `json:"next"`
	Epoch    record.Epoch  `json:"epoch,omitempty"`   // for mirror.Read; see own_log.go
	Intents  []intent      `json:"intents,omitempty"` // the oldest first
	Producer *producer     `json:"producer,omitempty"`
	Stop     stopCause     `json:"stop,omitempty"`

	Missed int64 `json:"missed,omitempty"` // offsets that were deleted here before they were copied
	// Unproven counts offsets there that were deleted before they could be told from those of a foreign write.
	Unproven int64 `json:"unproven,omitempty"`
	// CompleteMs is a time at which our log had no record from Next on.
	CompleteMs int64 `json:"complete_ms"`
	// Tombstones means that compaction may have removed one before it was copied.
	Tombstones bool `json:"tombstones,omitempty"`
}

func newLedger(cut record.Offset, promoted time.Time) ledger {
	return ledger{Marks: []mark{{cut, cut}}, Next: cut, CompleteMs: max(0, promoted.UnixMilli())}
}

func (l *ledger) last() mark { return l.Marks[len(l.Marks)-1] }

// shifted reports whether the next record gets another offset there.
func (l *ledger) shifted() bool { return l.Next != l.last().There }

// expire passes the offsets that have been deleted here, up to a start beyond Next. They count as missed unless they were purged.
func (l *ledger) expire(start record.Offset, purged bool) {
	if !purged {
		l.Missed += int64(start - l.Next)
	}
	l.Next, l.Epoch = start, 0
}

// endingAt returns the intents that would explain an end of the old log.
func (l *ledger) endingAt(end record.Offset) (found []intent) {
	for _, in := range l.Intents {
		if in.There == end && l.last().reaches(in.mark) {
			found = append(found, in)
		}
	}
	return found
}

// resume moves the position to an end of the old log that is beyond the last mark, and reports whether our batches explain it. tail is
// the batch that ends there, or nil if retention has deleted it.
func (l *ledger) resume(end record.Offset, tail record.Batch) bool {
	candidates := l.endingAt(end)
	if tail != nil {
		if l.Producer == nil || !l.Producer.hasWritten(tail) || tail.LastOffset()+1 != end {
			return false
		}
		if len(candidates) > 1 {
			sum, err := sumOfBatch(tail)
			candidates = slices.DeleteFunc(candidates, func(in intent) bool { return err != nil || in.Sum != sum })
		}
	}
	if len(candidates) == 0 || tail == nil && l.ambiguous(candidates[0]) {
		return false
	}
	if tail == nil {
		l.Unproven += int64(end - l.last().There)
	}
	l.confirm(slices.MaxFunc(candidates, func(a, b intent) int { return cmp.Compare(a.Here, b.Here) }))
	return true
}

// ambiguous reports whether an acknowledgement of an intent's batch could be that of other records.
func (l *ledger) ambiguous(in intent) bool {
	return slices.ContainsFunc(l.Intents, func(other intent) bool { return other.There == in.There && other.Sum != in.Sum })
}

// confirm moves the position to the end of a batch that is there.
func (l *ledger) confirm(m intent) {
	marks := slices.Clone(l.Marks)
	if n := len(marks); n > 1 && marks[n-2].shift() == m.shift() {
		marks = marks[:n-1] // shifts only grow, so there is no gap in between
	}
	if l.Marks = thinned(append(marks, m.mark)); m.Here > l.Next {
		l.Next, l.Epoch = m.Here, m.Epoch
	}
	l.Intents = slices.DeleteFunc(slices.Clone(l.Intents), func(in intent) bool { return in.There <= m.There || in.Here <= m.Here })
}

// intend adds an intent, and reports whether it is new.
func (l *ledger) intend(in intent) bool {
	if slices.Contains(l.Intents, in) {
		return false
	}
	l.Intents = append(slices.Clone(l.Intents[max(0, len(l.Intents)+1-maxIntents):]), in)
	return true
}

// withdraw drops the intents of batches that were rejected or never sent. One that an earlier plan has made may still arrive.
func (l *ledger) withdraw(writes []write) {
	l.Intents = slices.DeleteFunc(slices.Clone(l.Intents), func(in intent) bool {
		return slices.ContainsFunc(writes, func(w write) bool { return w.isNew && w.intent == in })
	})
}

// thinned drops a mark if there are too many. The distances between marks then grow with their age, so that a translation reads
// little for a group near the end. The end of the equal offsets stays.
func thinned(marks []mark) []mark {
	if len(marks) <= maxMarks {
		return marks
	}
	end, drop, least := marks[len(marks)-1].Here, 0, math.Inf(1)
	for i := 2; i < len(marks)-1; i++ {
		if cost := float64(marks[i+1].Here-marks[i-1].Here) / float64(end-marks[i].Here); cost < least {
			drop, least = i, cost
		}
	}
	return slices.Delete(marks, drop, drop+1)
}
