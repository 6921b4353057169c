package atomicwrite

// A node remembers which statements it has found after the last stable offsets of a topic, so that it reads a hidden record at most
// once. It reads a partition only after the epoch of a Writer has changed there, which each of its markers does.

import (
	"maps"
	"slices"

	state "github.com/millstream-io/millstream/partition/producer"
	"github.com/millstream-io/millstream/proto/record"
)

// transaction names one of a Writer, whose epoch rises by one at each end.
type transaction struct {
	producer record.ProducerID
	epoch    record.ProducerEpoch
}

func transactionOf(b record.Batch) transaction { return transaction{b.ProducerID(), b.ProducerEpoch()} }

// span is where a transaction has batches in one partition.
type span struct {
	first, last record.Offset
	begins      bool // it has none before first
	committed   bool
}

type epochs map[record.ProducerID]record.ProducerEpoch

func epochsOf(writers []state.Active) epochs {
	all := epochs{}
	for _, a := range writers {
		all[a.ID] = a.Epoch
	}
	return all
}

// hidden is what is known of a partition from an offset on.
//
// Invariant: spans has the batches in [from, read) that are neither aborted nor a known stranger's, and the transactions that had ended
// at epochs have no batch or marker from max(from, due) on.
type hidden struct {
	from, read, due record.Offset
	epochs          epochs // it is replaced, never changed
	spans           map[transaction]span
}

// since returns a copy that begins at an offset.
func (h hidden) since(from record.Offset) hidden {
	if h.spans == nil || from < h.from {
		return hidden{from: from, read: from, spans: map[transaction]span{}}
	}
	h.from, h.read, h.spans = from, max(h.read, from), maps.Clone(h.spans)
	maps.DeleteFunc(h.spans, func(_ transaction, s span) bool { return s.last < from })
	return h
}

// expect takes the partition's Writers, and a high watermark that was listed after them.
func (h *hidden) expect(writers []state.Active, highWatermark record.Offset) {
	if slices.ContainsFunc(writers, func(a state.Active) bool { return h.epochs[a.ID] != a.Epoch && (a.Open < 0 || a.Open > h.from) }) {
		h.due = highWatermark
	}
	h.epochs = epochsOf(writers)
}

// add takes the next transactional batch or marker.
func (h *hidden) add(b record.Batch) {
	t := transactionOf(b)
	if !b.Control() {
		s, has := h.spans[t]
		if !has {
			s.first, s.begins = b.BaseOffset(), b.BaseSequence() == 0
		}
		s.last = b.BaseOffset()
		h.spans[t] = s
		return
	}
	marker, err := b.Marker()
	if err != nil { // a control record of another type
		return
	}
	t.epoch--
	if s, has := h.spans[t]; has && marker.Commit {
		s.committed = true
		h.spans[t] = s
	} else {
		delete(h.spans, t)
	}
}
