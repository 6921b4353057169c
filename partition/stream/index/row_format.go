package index

import (
	"encoding/binary"
	"math/bits"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// The rows of a checkpoint. Numbers in values are varints.
//
//	'h'                   → version, T, first, keep, max records, max bytes, max per subject, allowed, last time, last id
//	'r', number (8 bytes) → version, asRuns, lengths of kept and removed offsets in turn
//	                      │ version, asBits, a bit for each offset, the lowest first
//	'g', number (8 bytes) → version, the number of the first chunk after the gap
//	'u'                   → version, for each run of rollups its first offset, and 1 if they were applied
const (
	rowVersion     = 1
	gapVersion     = 1
	rollupsVersion = 1

	headKey     = 'h'
	chunkPrefix = 'r'
	gapPrefix   = 'g'
	rollupsKey  = 'u'

	asRuns = 0
	asBits = 1

	allowsRollup = 1
	allowsTTL    = 2

	chunkOffsets = 8 * blockOffsets
)

// head is the row that makes a checkpoint valid.
type head struct {
	through, first record.Offset
	keep           record.Offset // a rebuild needs nothing of the log before it
	limits         Limits
	lastMs         int64
	lastID         string
}

func (h head) encode() []byte {
	l, allowed := h.limits, int64(0)
	if l.AllowRollup {
		allowed |= allowsRollup
	}
	if l.AllowTTL {
		allowed |= allowsTTL
	}
	b := appendNumbers([]byte{rowVersion}, int64(h.through), int64(h.first), int64(h.keep),
		max(0, l.MaxRecords), max(0, l.MaxBytes), max(0, l.MaxPerSubject), allowed)
	return appendText(binary.AppendVarint(b, h.lastMs), h.lastID)
}

func decodeHead(b []byte) (h head, err error) {
	r := reader{rest: b}
	version := r.byte()
	h.through, h.first, h.keep = r.offset(), r.offset(), r.offset()
	h.limits = Limits{MaxRecords: r.number(never), MaxBytes: r.number(never), MaxPerSubject: r.number(never)}
	allowed := r.number(allowsRollup | allowsTTL)
	h.limits.AllowRollup, h.limits.AllowTTL = allowed&allowsRollup != 0, allowed&allowsTTL != 0
	h.lastMs, h.lastID = r.signed(), string(r.text())
	return h, verdictOn(version, r.done() && h.keep <= h.first && h.first <= h.through)
}

func verdictOn(version byte, whole bool) error {
	switch {
	case version > rowVersion:
		return fault.New(fault.UnsupportedFormat, "a row of a stream's index has version %d, and this build reads %d", version, rowVersion).
			WithHint("run the release that has written it, or a later one")
	case version != rowVersion || !whole:
		return fault.New(fault.CorruptRecord, "a row of a stream's index cannot be read")
	}
	return nil
}

// chunk has a bit for each of chunkOffsets offsets, set where the stream has no record.
type chunk [chunkOffsets / blockOffsets]bitmap

func chunkKey(n int64) []byte { return binary.BigEndian.AppendUint64([]byte{chunkPrefix}, uint64(n)) }

// checkChunk returns the number of a chunk that can be read.
func checkChunk(row state.StateRow) (int64, error) {
	if len(row.Key) != 9 || row.Key[0] != chunkPrefix || binary.BigEndian.Uint64(row.Key[1:]) >= never/chunkOffsets {
		return 0, verdictOn(rowVersion, false)
	}
	_, err := decodeChunk(row.Value)
	return int64(binary.BigEndian.Uint64(row.Key[1:])), err
}

func (c *chunk) word(at int) *uint64 { return &c[at/blockOffsets][at%blockOffsets/64] }

func (c *chunk) has(at int) bool { return *c.word(at)&(1<<(at&63)) != 0 }

// next returns the first bit from at on that is set, or that is not; chunkOffsets for none.
func (c *chunk) next(at int, set bool) int {
	for ; at < chunkOffsets; at = at&^63 + 64 {
		w := *c.word(at)
		if !set {
			w = ^w
		}
		w >>= at & 63
		if w != 0 {
			return at + bits.TrailingZeros64(w)
		}
	}
	return chunkOffsets
}

// encode takes the shorter form.
func (c *chunk) encode() []byte {
	const bitsBytes = 2 + chunkOffsets/8
	b := []byte{rowVersion, asRuns}
	for at := 0; len(b) < bitsBytes; {
		from := c.next(at, true)
		if from == chunkOffsets {
			return b
		}
		to := c.next(from, false)
		b, at = appendNumbers(b, int64(from-at), int64(to-from)), to
	}
	b = append(b[:0], rowVersion, asBits)
	for at := 0; at < chunkOffsets; at += 64 {
		b = binary.LittleEndian.AppendUint64(b, *c.word(at))
	}
	return b
}

func decodeChunk(b []byte) (*chunk, error) {
	c, r := new(chunk), reader{rest: b}
	version := r.byte()
	switch form := r.byte(); {
	case form == asBits && len(r.rest) == chunkOffsets/8:
		for at := 0; at < chunkOffsets; at += 64 {
			*c.word(at) = binary.LittleEndian.Uint64(r.take(8))
		}
	case form == asRuns:
		for at := 0; len(r.rest) > 0; {
			at += int(r.number(int64(chunkOffsets - at)))
			for to := at + int(r.number(int64(chunkOffsets-at))); at < to; {
				n := min(to-at, 64-at&63)
				*c.word(at) |= ^uint64(0) >> (64 - n) << (at & 63)
				at += n
			}
		}
	default:
		r.fail()
	}
	return c, verdictOn(version, r.done())
}

func gapKey(n int64) []byte { return binary.BigEndian.AppendUint64([]byte{gapPrefix}, uint64(n)) }

func (g gap) row() state.StateRow {
	return state.StateRow{Key: gapKey(g.from), Value: appendNumbers([]byte{gapVersion}, g.to)}
}

func isGap(row state.StateRow) bool { return len(row.Key) == 9 && row.Key[0] == gapPrefix }

func decodeGap(row state.StateRow) (gap, error) {
	r := reader{rest: row.Value}
	version := r.byte()
	g := gap{int64(binary.BigEndian.Uint64(row.Key[1:])), r.number(never / chunkOffsets)}
	return g, verdictOn(version, r.done() && 0 <= g.from && g.from < g.to)
}

func encodeRollups(runs []rollupRun) []byte {
	b := []byte{rollupsVersion}
	for _, run := range runs {
		applied := int64(0)
		if run.applied {
			applied = 1
		}
		b = appendNumbers(b, int64(run.from), applied)
	}
	return b
}

func decodeRollups(b []byte) (runs []rollupRun, err error) {
	r := reader{rest: b}
	version := r.byte()
	for len(r.rest) > 0 {
		run := rollupRun{r.offset(), r.number(1) == 1}
		if n := len(runs); n > 0 && run.from <= runs[n-1].from {
			r.fail()
		}
		runs = append(runs, run)
	}
	return runs, verdictOn(version, r.done())
}
