package queue

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// offsetLog is the Source of an unindexed queue, with the batches that only a read shows.
type offsetLog struct {
	start, end record.Offset
	batches    []Range
}

func (l *offsetLog) Next(from record.Offset) (Entry, bool) { return l.Get(max(from, l.start)) }
func (l *offsetLog) Get(o record.Offset) (Entry, bool) {
	return Entry{Offset: o}, l.start <= o && o < l.end
}
func (l *offsetLog) Count(from record.Offset) int64 { return int64(max(l.end-max(from, l.start), 0)) }
func (l *offsetLog) End() record.Offset             { return l.end }

// read returns at most n batches from an offset on.
func (l *offsetLog) read(from record.Offset, n int) Acquisition {
	a := Acquisition{Read: Range{from, l.end}}
	for _, b := range l.batches {
		if b.To <= from {
			continue
		}
		if a.Batches = append(a.Batches, b); len(a.Batches) == n {
			a.Read.To = b.To
			break
		}
	}
	return a
}

// shareModel is what the workers of a share group know of each offset.
type shareModel struct {
	cfg     Config
	offsets []shareItem
	dropped int64
}

type shareItem struct {
	done, dying bool
	inherited   bool // an earlier incarnation has delivered it, and this one has not
	count       int
	holder      string
	until       time.Time
}

func (m shareModel) clone() shareModel {
	m.offsets = slices.Clone(m.offsets)
	return m
}

func (it *shareItem) heldBy(holder string) bool {
	return !it.done && !it.dying && (it.holder == holder || it.holder == "" && it.inherited && it.count > 0)
}

// unlock releases the held records that pass a test.
func (m *shareModel) unlock(passes func(*shareItem) bool) {
	for i := range m.offsets {
		if it := &m.offsets[i]; it.holder != "" && passes(it) {
			m.settle(time.Time{}, it, "", Later)
		}
	}
}

func (m *shareModel) settle(now time.Time, it *shareItem, holder string, outcome Outcome) {
	held := it.holder != ""
	it.holder = ""
	switch {
	case outcome == Ack:
		it.done = true
	case outcome == Working:
		it.holder, it.until = holder, now.Add(m.cfg.AckWait)
	case outcome == Unsent && held:
		it.count--
	case outcome == Reject, outcome == Later && it.count >= m.cfg.MaxDeliveries:
		it.dying, it.done = m.cfg.DeadLetters != "", m.cfg.DeadLetters == ""
		if it.done && outcome == Later {
			m.dropped++
		}
	}
}
