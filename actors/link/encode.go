package link

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/millstream-io/millstream/proto/record"
)

// Field numbers in peerv1.Batch and raftpb.
const (
	batchRaft    protowire.Number = 2
	batchFrames  protowire.Number = 3
	batchLetters protowire.Number = 4

	messageEntries   protowire.Number = 7
	messageResponses protowire.Number = 14

	entryType  protowire.Number = 1
	entryTerm  protowire.Number = 2
	entryIndex protowire.Number = 3
	entryData  protowire.Number = 4
)

// zeroCopyBytes is the size from which a frame is sent without copying. Below it, a copy is cheaper than a separate buffer.
const zeroCopyBytes = 1 << 10

// itemBytes is the approximate overhead of a message in a queue and at the receiver, so that many small messages count for their
// real memory.
const itemBytes = 256

// item is a queued message. It is encoded, except for its frames, which still belong to the sender.
type item struct {
	head  []byte
	first []byte   // the first frame, or nil; most messages have at most one, and then need no slice
	more  [][]byte // the other frames
	size  int      // what counts against the lane's limit: its bytes plus itemBytes

	letter   bool
	owed     bool // accepted even above the limit
	idle     bool // an append without entries, which a newer append of the same pair makes redundant
	kind     raftpb.MessageType
	from, to record.ReplicaID
}

// itemOf encodes a raft message. It runs in the sender's goroutine, because raft reuses the slice of entries afterwards.
func itemOf(m *raftpb.Message) item {
	it := item{kind: m.Type, from: record.ReplicaID(m.From), to: record.ReplicaID(m.To)}
	it.idle = m.Type == raftpb.MsgApp && len(m.Entries) == 0
	bare := *m
	bare.Entries, bare.Responses = nil, nil
	size := bare.Size()
	n := size
	for i := range m.Entries {
		n += sizeOfEntry(&m.Entries[i]) + 2
	}
	b := make([]byte, 0, n+1+protowire.SizeVarint(uint64(n)))
	b = protowire.AppendTag(b, batchRaft, protowire.BytesType)
	b = protowire.AppendVarint(b, uint64(n))
	at := len(b)
	b = b[:at+size]
	if _, err := bare.MarshalTo(b[at:]); err != nil {
		must(false, "encode a message of type %s: %v", m.Type, err)
	}
	if len(m.Entries) > 1 {
		it.more = make([][]byte, 0, len(m.Entries)-1)
	}
	for i := range m.Entries {
		e := &m.Entries[i]
		b = appendEntry(b, e)
		it.size += len(e.Data)
		if it.first == nil {
			it.first = e.Data
		} else if e.Data != nil {
			it.more = append(it.more, e.Data)
		}
	}
	it.head = b
	it.size += len(b) + itemBytes
	return it
}

// frames yields the frames in order.
func (it *item) frames(yield func([]byte) bool) {
	if it.first == nil || !yield(it.first) {
		return
	}
	for _, f := range it.more {
		if !yield(f) {
			return
		}
	}
}

// remoteItemOf encodes a remote message.
func remoteItemOf(letter []byte) item {
	b := make([]byte, 0, 1+protowire.SizeVarint(uint64(len(letter))))
	b = protowire.AppendTag(b, batchLetters, protowire.BytesType)
	b = protowire.AppendVarint(b, uint64(len(letter)))
	return item{head: b, first: letter, size: len(b) + len(letter) + itemBytes, letter: true}
}

// sizeOfEntry is the size of an entry without its data.
func sizeOfEntry(e *raftpb.Entry) int {
	n := 3 + protowire.SizeVarint(uint64(e.Type)) + protowire.SizeVarint(e.Term) + protowire.SizeVarint(e.Index)
	if e.Data != nil {
		n += 2
	}
	return n
}

// appendEntry appends an entry to its message. Non-nil data is encoded as empty, because a frame carries it.
func appendEntry(b []byte, e *raftpb.Entry) []byte {
	b = protowire.AppendTag(b, messageEntries, protowire.BytesType)
	b = protowire.AppendVarint(b, uint64(sizeOfEntry(e)))
	b = protowire.AppendVarint(protowire.AppendTag(b, entryType, protowire.VarintType), uint64(e.Type))
	b = protowire.AppendVarint(protowire.AppendTag(b, entryTerm, protowire.VarintType), e.Term)
	b = protowire.AppendVarint(protowire.AppendTag(b, entryIndex, protowire.VarintType), e.Index)
	if e.Data != nil {
		b = protowire.AppendVarint(protowire.AppendTag(b, entryData, protowire.BytesType), 0)
	}
	return b
}

// keptJoin is the largest buffer for heads and small frames that a lane keeps.
const keptJoin = 2 * DefaultBatchBytes

// joiner assembles batches. A batch is valid until reset, after which the next one reuses its memory.
type joiner struct {
	b      []byte
	pieces []mem.SliceBuffer
	out    mem.BufferSlice // points into pieces, because a slice in an interface would allocate
}

// join assembles one batch: heads and small frames are copied into one buffer, and large frames are referenced.
func (j *joiner) join(items []item) mem.BufferSlice {
	room, pieces := 0, 1
	for i := range items {
		it := &items[i]
		room += len(it.head)
		for f := range it.frames {
			room += 1 + protowire.SizeVarint(uint64(len(f)))
			if len(f) < zeroCopyBytes {
				room += len(f)
			} else {
				pieces += 2
			}
		}
	}
	j.b, j.pieces, j.out = slices.Grow(j.b, room), slices.Grow(j.pieces, pieces), slices.Grow(j.out, pieces)
	b, from := j.b, 0
	for i := range items {
		it := &items[i]
		b = append(b, it.head...)
		for f := range it.frames {
			if !it.letter { // a remote message's head includes its length
				b = protowire.AppendTag(b, batchFrames, protowire.BytesType)
				b = protowire.AppendVarint(b, uint64(len(f)))
			}
			if len(f) < zeroCopyBytes {
				b = append(b, f...)
				continue
			}
			j.pieces = append(j.pieces, b[from:len(b):len(b)], f)
			from = len(b)
		}
	}
	if from < len(b) {
		j.pieces = append(j.pieces, b[from:])
	}
	for i := range j.pieces {
		j.out = append(j.out, &j.pieces[i])
	}
	return j.out
}

// reset drops the frames of the last batch.
func (j *joiner) reset() {
	j.pieces, j.out = emptied(j.pieces), emptied(j.out)
	if cap(j.b) > keptJoin {
		j.b = nil
	}
}
