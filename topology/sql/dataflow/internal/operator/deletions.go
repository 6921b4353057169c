package operator

import (
	"encoding/binary"
	"math"
)

// deletionHoldMs is how long after a deletion an older record of its key may still be written, by a producer that retries.
const deletionHoldMs = 15 * 60_000

// deletions is the queue of the deletions that a Table remembers. One is forgotten when no older record can arrive any more: after
// deletionHoldMs, and once the task has received all that the source's partitions had by then. Any record that
// arrives afterwards was written later than the deletion.
type deletions struct {
	oldestMs int64       // no entry is older
	beforeMs int64       // older entries wait for passed
	passed   func() bool // see Task.Barrier; nil: no entry waits
}

func deletionsAt(ms int64) []byte {
	return binary.BigEndian.AppendUint64([]byte{deletionKey}, uint64(ms))
}

func parseDeletion(entry []byte) (ms int64, key []byte) {
	return int64(binary.BigEndian.Uint64(entry[1:])), entry[9:]
}

func (d *deletions) add(t *Task, key []byte) {
	t.Put(append(deletionsAt(t.NowMs), key...), []byte{})
	d.oldestMs = min(d.oldestMs, t.NowMs)
}

// ForgetDeletions does a bounded amount of work, and reports whether more is due.
func (o *Table) ForgetDeletions(t *Task) (more bool) {
	d := &o.deletions
	if d.passed == nil && d.oldestMs < t.NowMs-deletionHoldMs {
		d.beforeMs, d.passed = t.NowMs-deletionHoldMs, t.Barrier()
	}
	if d.passed == nil || !d.passed() {
		return false
	}
	entries, next := t.pageOfKeys(deletionsAt(d.oldestMs), []byte{deletionKey + 1})
	for _, entry := range entries {
		ms, key := parseDeletion(entry)
		if ms >= d.beforeMs {
			next = entry
			break
		}
		if e := o.get(t, key); e.row == nil && e.timeMs == ms {
			t.Delete(key)
		}
		t.Delete(entry)
	}
	if d.oldestMs = math.MaxInt64; next != nil {
		d.oldestMs, _ = parseDeletion(next)
	}
	if d.oldestMs >= d.beforeMs {
		d.passed = nil
	}
	return d.passed != nil
}
