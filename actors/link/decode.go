package link

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/millstream-io/millstream/proto/uncleared"
)

// batch is the messages that a node sent together.
type batch struct {
	raft    []raftpb.Message
	sizes   []int // of the raft messages, as in item.size
	letters [][]byte
	bytes   int
}

var errTruncated = errors.New("it ends too early")

// The largest buffers that a lane keeps for its next batch: bytes of message heads, and number of messages.
const (
	keptHead     = 64 << 10
	keptMessages = 4096
)

// source is the bytes of one batch.
type source interface {
	io.Reader
	io.ByteReader
	Remaining() int
}

// decoder reads the batches of one lane. A batch is valid until the next read or reset. Its messages stay valid: they share no
// memory with the input, and entries share none with each other.
type decoder struct {
	r    source
	b    batch
	head []byte

	frames int // still expected for the last message
	next   int // the entry at which the search for the next frame's owner starts
}

// decode reads a batch that is in memory.
func (d *decoder) decode(data mem.BufferSlice) (*batch, error) {
	r := data.Reader()
	defer r.Close()
	return d.read(r)
}

// read reads a batch. After an error, the connection must be closed.
func (d *decoder) read(r source) (*batch, error) {
	d.reset()
	d.r, d.b.bytes = r, r.Remaining()
	for r.Remaining() > 0 {
		if err := d.field(&d.b); err != nil {
			return nil, fmt.Errorf("read a batch: %w", err)
		}
	}
	if d.frames > 0 {
		return nil, fmt.Errorf("read a batch: %d entries have no data", d.frames)
	}
	return &d.b, nil
}

// reset drops the last batch, so that an idle lane keeps no entry in memory.
func (d *decoder) reset() {
	d.r, d.frames = nil, 0
	d.b = batch{raft: emptied(d.b.raft), sizes: emptied(d.b.sizes), letters: emptied(d.b.letters)}
}

// emptied returns a slice for reuse, unless it has grown too large to be kept.
func emptied[T any](s []T) []T {
	if len(s) > keptMessages {
		return nil
	}
	clear(s)
	return s[:0]
}

// field reads one field of the batch.
func (d *decoder) field(b *batch) error {
	tag, err := d.varint()
	if err != nil {
		return err
	}
	num, typ := protowire.DecodeTag(tag)
	if typ != protowire.BytesType {
		return fmt.Errorf("field %d has wire type %d", num, typ)
	}
	size, err := d.varint()
	if err != nil {
		return err
	}
	if size > uint64(d.r.Remaining()) {
		return errTruncated
	}
	if d.frames > 0 != (num == batchFrames) {
		return fmt.Errorf("field %d where %d frames are due", num, d.frames)
	}
	switch num {
	case batchRaft:
		return d.message(b, int(size))
	case batchFrames:
		return d.frame(b, int(size))
	case batchLetters:
		letter, err := d.own(int(size))
		b.letters = append(b.letters, letter)
		return err
	}
	return fmt.Errorf("field %d is not known", num)
}

// message reads a raft message without the data of its entries.
func (d *decoder) message(b *batch, size int) error {
	head := slices.Grow(d.head[:0], size)[:size]
	if size <= keptHead {
		d.head = head
	}
	if _, err := io.ReadFull(d.r, head); err != nil {
		return errTruncated
	}
	entries, err := checkFlat(head)
	if err != nil {
		return err
	}
	b.raft = append(b.raft, raftpb.Message{})
	b.sizes = append(b.sizes, size+itemBytes)
	m := &b.raft[len(b.raft)-1]
	if entries > 0 {
		m.Entries = make([]raftpb.Entry, 0, min(entries, keptMessages))
	}
	if err := m.Unmarshal(head); err != nil {
		return fmt.Errorf("a message of raft: %w", err)
	}
	if !isRemoteType(m.Type) {
		return fmt.Errorf("a raft message has type %d, which no node sends", m.Type)
	}
	d.next = 0
	for i := range m.Entries {
		e := &m.Entries[i]
		if len(e.Data) > 0 {
			return fmt.Errorf("entry %d has its data inside", e.Index)
		}
		if e.Data != nil {
			d.frames++
		}
	}
	return nil
}

// frame reads the data of the next entry that expects a frame.
func (d *decoder) frame(b *batch, size int) error {
	entries := b.raft[len(b.raft)-1].Entries
	for entries[d.next].Data == nil {
		d.next++
	}
	data, err := d.own(size)
	entries[d.next].Data = data
	b.sizes[len(b.sizes)-1] += size
	d.next++
	d.frames--
	return err
}

// own reads n bytes into a new buffer, which is never nil.
func (d *decoder) own(n int) ([]byte, error) {
	b := uncleared.Bytes(n)
	if _, err := io.ReadFull(d.r, b); err != nil {
		return nil, errTruncated
	}
	return b, nil
}

func (d *decoder) varint() (uint64, error) {
	var v uint64
	for shift := 0; shift < 64; shift += 7 {
		b, err := d.r.ReadByte()
		if err != nil {
			return 0, errTruncated
		}
		if shift == 63 && b > 1 {
			break
		}
		v |= uint64(b&0x7f) << shift
		if b < 0x80 {
			return v, nil
		}
	}
	return 0, errors.New("a varint is too long")
}

// checkFlat rejects nested messages, which only local raft messages have. Deep nesting would overflow the stack of the generated
// decoder and end the process. It also counts the entries.
func checkFlat(head []byte) (entries int, err error) {
	for len(head) > 0 {
		if tag := head[0]; tag&0x87 == byte(protowire.VarintType) && protowire.Number(tag>>3) != messageResponses {
			// Most fields are varints with a one-byte tag. Unmarshal validates them.
			n := 1
			for n < len(head)-1 && head[n] >= 0x80 {
				n++
			}
			head = head[min(n+1, len(head)):]
			continue
		}
		num, typ, n := protowire.ConsumeTag(head)
		if n < 0 {
			return 0, fmt.Errorf("a message of raft: %w", protowire.ParseError(n))
		}
		if num == messageResponses || typ == protowire.StartGroupType || typ == protowire.EndGroupType {
			return 0, fmt.Errorf("a raft message has field %d of wire type %d", num, typ)
		}
		size := protowire.ConsumeFieldValue(num, typ, head[n:])
		if size < 0 {
			return 0, fmt.Errorf("a message of raft: %w", protowire.ParseError(size))
		}
		if num == messageEntries {
			entries++
		}
		head = head[n+size:]
	}
	return entries, nil
}

// isRemoteType reports whether a message type is sent between nodes. The other types are internal to raft.
func isRemoteType(t raftpb.MessageType) bool {
	switch t {
	case raftpb.MsgApp, raftpb.MsgAppResp, raftpb.MsgVote, raftpb.MsgVoteResp, raftpb.MsgPreVote, raftpb.MsgPreVoteResp,
		raftpb.MsgSnap, raftpb.MsgHeartbeat, raftpb.MsgHeartbeatResp, raftpb.MsgTimeoutNow, raftpb.MsgTransferLeader,
		raftpb.MsgReadIndex, raftpb.MsgReadIndexResp:
		return true
	}
	return false
}
