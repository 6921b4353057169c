package partition

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/millstream-io/millstream/partition/producer"
	"github.com/millstream-io/millstream/partition/raftlog"
	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// rebuiltEntryBytes is the size at which a rebuilt entry takes no further batch.
const rebuiltEntryBytes = 256 << 10

// RebuildConfig describes the log that a Rebuild makes.
type RebuildConfig struct {
	Replica record.ReplicaID
	Voters  []record.ReplicaID
	Start   record.Offset
	Epochs  []segment.EpochStart // of the original log: ascending, and not empty
	NowMs   int64                // the append time of all entries, from which retention counts
	Machine Machine              // an empty one, or nil
}

// Rebuild makes the stored log of a replica that has never run from the batches of a backup, at their offsets and leader epochs.
// Equal calls give equal entries, so all voters can start with the same log without copying it from each other. Call Add for all
// batches, then End, perhaps Append, and Finish. Take may be called between any of them.
type Rebuild struct {
	cfg       RebuildConfig
	first     uint64
	last      state.Entry // without its frame
	open      []byte      // the frame of last, while it takes more batches
	entries   []state.Entry
	terms     []raftlog.TermStart
	coming    []segment.EpochStart
	producers *producer.State
}

// NewRebuild begins an empty log.
func NewRebuild(c RebuildConfig) *Rebuild {
	b := &Rebuild{cfg: c, coming: c.Epochs, producers: producer.New()}
	// The log must not begin right after foundedAt, which would mean offset 0.
	b.last = state.Entry{Index: foundedAt, Last: c.Start - 1, AppendTimeMs: c.NowMs, MaxTimestampMs: -1}
	for len(b.terms) == 0 || len(b.coming) > 0 && b.coming[0].Start <= c.Start {
		b.last.Index, b.last.Term = b.last.Index+1, uint64(b.coming[0].Epoch)
		b.terms = append(b.terms, raftlog.TermStart{Term: b.last.Term, Index: b.last.Index, Offset: b.coming[0].Start})
		b.coming = b.coming[1:]
	}
	b.first = b.last.Index + 1
	return b
}

// Add copies whole batches into the log, and skips those below its start. Error: fault.CorruptRecord.
func (b *Rebuild) Add(batches []byte) error {
	for len(batches) > 0 {
		batch, rest, err := record.Next(batches)
		if err != nil {
			return err
		}
		if batches = rest; batch.LastOffset() < b.cfg.Start {
			continue
		}
		if b.last.Index < b.first { // the log may start inside its first batch
			b.last.Last = min(b.last.Last, batch.BaseOffset()-1)
		}
		if batch.BaseOffset() < b.last.Next() {
			return fault.New(fault.CorruptRecord, "%s follows offset %d", batch, b.last.Last)
		}
		b.beginEpochs(batch.BaseOffset())
		b.add(batch)
	}
	return nil
}

// End closes the original log at an offset, and begins a term above its epochs. It commits the open transactions of the given
// producers, and returns how many others it has aborted.
func (b *Rebuild) End(end record.Offset, term record.Epoch, commit []record.ProducerID) (aborted int) {
	b.coming = append(slices.Clip(b.coming), segment.EpochStart{Epoch: term, Start: end})
	b.beginEpochs(end)
	for _, p := range b.producers.Active(b.cfg.NowMs) {
		if p.Open < 0 {
			continue
		}
		marker := record.Marker{Producer: p.ID, Epoch: p.Epoch, Commit: slices.Contains(commit, p.ID), CoordinatorEpoch: record.NoEpoch}
		if !marker.Commit {
			aborted++
		}
		b.Append(marker.Frame(0, b.cfg.NowMs))
	}
	b.seal()
	return aborted
}

// Append gives a new batch the next offsets, and adds it.
func (b *Rebuild) Append(batch record.Batch) {
	batch.SetBaseOffset(b.last.Next())
	batch.SetLeaderEpoch(record.Epoch(b.last.Term))
	b.add(batch)
}

// Take returns the write of the entries that were completed since the last one. The log cannot be opened before that of Finish.
func (b *Rebuild) Take() state.Write {
	conf, err := (&raftpb.ConfState{Voters: sortedIDs(b.cfg.Voters)}).Marshal()
	must(err == nil, "encode membership: %v", err)
	last := b.last.Index
	if b.open != nil {
		last--
	}
	w := state.Write{Replica: b.cfg.Replica, By: 1, Entries: b.entries, Sync: true, Tail: state.Tail{
		First: b.first, Last: last, LastTerm: b.last.Term, Term: b.last.Term, Commit: last,
		LogStart: b.cfg.Start, Conf: conf, ConfIndex: b.first - 1,
	}}
	b.entries = nil
	return w
}

// Finish returns the last write. The log knows its aborted transactions, but no producer: their ids may be in use in the cluster
// that it joins.
func (b *Rebuild) Finish() state.Write {
	b.seal()
	b.producers.ForgetProducers()
	w := b.Take()
	w.Carried = []state.Row{
		{Kind: RowTerms, Value: raftlog.EncodeTerms(b.terms)},
		{Kind: RowProducers, Value: snapshotRow(b.last.Index, b.producers.Snapshot())},
	}
	if b.cfg.Machine != nil {
		w.Carried = append(w.Carried, state.Row{Kind: RowMachine, Value: snapshotRow(b.last.Index, b.cfg.Machine.Snapshot())})
	}
	return w
}

// beginEpochs adds the empty first entry of every epoch that starts at or before an offset.
func (b *Rebuild) beginEpochs(through record.Offset) {
	for ; len(b.coming) > 0 && b.coming[0].Start <= through; b.coming = b.coming[1:] {
		b.seal()
		if start := b.coming[0].Start; start > b.last.Next() { // compaction has removed the end of the previous epoch
			b.last.Index, b.last.Base, b.last.Last = b.last.Index+1, b.last.Next(), start-1
			b.entries = append(b.entries, state.Compacted(b.last, b.last))
		}
		b.last.Term = uint64(b.coming[0].Epoch)
		b.begin(state.EntryControl)
		b.seal()
		b.terms = append(b.terms, raftlog.TermStart{Term: b.last.Term, Index: b.last.Index, Offset: b.last.Base})
	}
}

func (b *Rebuild) add(batch record.Batch) {
	if len(b.open)+len(batch) > rebuiltEntryBytes {
		b.seal()
	}
	if b.open == nil {
		b.begin(state.EntryRecords)
	}
	b.open = append(b.open, batch...)
	b.last.Last, b.last.MaxTimestampMs = batch.LastOffset(), max(b.last.MaxTimestampMs, batch.MaxTimestampMs())
	b.producers.Apply(batch, b.last.Index, b.cfg.NowMs)
}

func (b *Rebuild) begin(t state.EntryType) {
	b.last.Index, b.last.Type, b.last.Base = b.last.Index+1, t, b.last.Next()
	b.open = make([]byte, state.FrameRoom)
}

func (b *Rebuild) seal() {
	if b.open == nil {
		return
	}
	e := b.last
	e.Frame, b.open = b.open, nil
	e.Seal()
	b.entries = append(b.entries, e)
	if b.cfg.Machine != nil && !emptied(e) {
		_ = b.cfg.Machine.Apply(e) // an error is a response to the original writer, and changes nothing
	}
}
