package tiered

import (
	"encoding/binary"
	"math"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/objectstore/segmentfile"
)

// All numbers are unsigned varints, in the order in which the encoders name them.
const (
	listVersion = 1
	// ChangeVersion is the first byte of an encoded Change. Changes share their entry type with plain log starts, which have version 1.
	ChangeVersion = 2
)

// Append appends the encoded list to dst.
func (l *List) Append(dst []byte) []byte {
	enabled := uint64(0)
	if l.Enabled {
		enabled = 1
	}
	dst = appendNumbers(dst, listVersion, l.Index, l.Revision, l.Settings, uint64(l.Since), enabled, uint64(l.Start), uint64(l.Local))
	return appendOffsets(appendSegments(dst, l.Segments), l.Erasures)
}

// DecodeList is the inverse of List.Append. Error: fault.CorruptRecord.
func DecodeList(b []byte) (*List, error) {
	d := decoder{rest: b}
	version := d.number()
	l := &List{
		Index: d.number(), Revision: d.number(), Settings: d.number(), Since: record.Epoch(d.upTo(math.MaxInt32)), Enabled: d.upTo(1) == 1,
		Start: d.offset(), Local: d.offset(), Segments: d.segments(), Erasures: d.offsets(),
	}
	if version != listVersion || !d.done() || !l.valid() {
		return nil, fault.New(fault.CorruptRecord, "no list of remote segments of version %d in %d bytes", listVersion, len(b))
	}
	return l, nil
}

// Append appends the encoded change to dst.
func (c Change) Append(dst []byte) []byte {
	dst = appendNumbers(dst, ChangeVersion, uint64(c.Kind), c.Revision, c.Settings, uint64(c.Offset))
	return appendOffsets(appendSegments(dst, c.Segments), c.Erased)
}

// DecodeChange is the inverse of Change.Append. Error: fault.CorruptRecord.
func DecodeChange(b []byte) (Change, error) {
	d := decoder{rest: b}
	version := d.number()
	c := Change{
		Kind: Kind(d.upTo(int64(Disable))), Revision: d.number(), Settings: d.number(), Offset: d.offset(),
		Segments: d.segments(), Erased: d.offsets(),
	}
	if version != ChangeVersion || !d.done() || c.Kind == 0 {
		return Change{}, fault.New(fault.CorruptRecord, "no change of remote segments of version %d in %d bytes", ChangeVersion, len(b))
	}
	return c, nil
}

func appendNumbers(dst []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		dst = binary.AppendUvarint(dst, n)
	}
	return dst
}

// appendSegments writes a directory only where it differs from that of the entry before.
func appendSegments(dst []byte, entries []Segment) []byte {
	dst = appendNumbers(dst, uint64(len(entries)))
	for i, s := range entries {
		if i > 0 && s.Dir == entries[i-1].Dir {
			s.Dir = ""
		}
		dst = append(appendNumbers(dst, uint64(len(s.Dir))), s.Dir...)
		dst = appendNumbers(append(dst, s.ID[:]...), uint64(s.Base), s.Revision, uint64(s.Term), uint64(s.Level),
			uint64(s.End), uint64(s.Size), uint64(s.FooterSize), uint64(s.MaxTimestampMs), uint64(s.AppendTimeMs))
		if s.IsPage() {
			dst = appendNumbers(dst, uint64(s.bytes), uint64(s.count))
		}
	}
	return dst
}

// appendOffsets writes the distances between ascending offsets.
func appendOffsets(dst []byte, offsets []record.Offset) []byte {
	dst = appendNumbers(dst, uint64(len(offsets)))
	last := record.Offset(0)
	for _, o := range offsets {
		dst, last = appendNumbers(dst, uint64(o-last)), o
	}
	return dst
}

// decoder reads numbers. After the first invalid one it returns zeros.
type decoder struct {
	rest   []byte
	failed bool
}

// done reports whether all bytes were read, and were valid.
func (d *decoder) done() bool { return !d.failed && len(d.rest) == 0 }

func (d *decoder) number() uint64 {
	v, n := binary.Uvarint(d.rest)
	if d.failed = d.failed || n <= 0; d.failed {
		return 0
	}
	d.rest = d.rest[n:]
	return v
}

func (d *decoder) upTo(limit int64) int64 {
	v := d.number()
	if d.failed = d.failed || v > uint64(limit); d.failed {
		return 0
	}
	return int64(v)
}

func (d *decoder) size() int64 { return d.upTo(math.MaxInt64) }

func (d *decoder) offset() record.Offset { return record.Offset(d.size()) }

func (d *decoder) bytes(n int64) (b []byte) {
	if d.failed = d.failed || n > int64(len(d.rest)); !d.failed {
		b, d.rest = d.rest[:n], d.rest[n:]
	}
	return b
}

func (d *decoder) id() (id segmentfile.ID) {
	copy(id[:], d.bytes(int64(len(id))))
	return id
}

func (d *decoder) segments() (entries []Segment) {
	for n := d.size(); n > 0 && !d.failed; n-- {
		s := Segment{
			Name: Name{
				Dir: string(d.bytes(d.size())), ID: d.id(), Base: d.offset(), Revision: d.number(),
				Term: record.Epoch(d.upTo(math.MaxInt32)), Level: uint8(d.upTo(math.MaxInt8)),
			},
			End: d.offset(), Size: d.size(), FooterSize: int(d.upTo(math.MaxInt32)),
			MaxTimestampMs: int64(d.number()), AppendTimeMs: int64(d.number()),
		}
		if s.IsPage() {
			s.bytes, s.count = d.size(), d.size()
		}
		if s.Dir == "" && len(entries) > 0 {
			s.Dir = entries[len(entries)-1].Dir
		}
		entries = append(entries, s)
	}
	d.failed = d.failed || !adjacent(entries)
	return entries
}

func (d *decoder) offsets() (offsets []record.Offset) {
	last := int64(0)
	for n := d.size(); n > 0 && !d.failed; n-- {
		last += d.upTo(math.MaxInt64 - last)
		offsets = append(offsets, record.Offset(last))
	}
	return offsets
}
