package postgres

import (
	"bytes"
	"encoding/binary"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/capture"
)

// epochMicros is PostgreSQL's epoch, 2000-01-01, in microseconds since 1970.
const epochMicros = 946_684_800_000_000

// wire reads a message of the replication protocol or of pgoutput, version 1. Past the end it returns zeros, and sets broken.
type wire struct {
	rest   []byte
	broken bool
}

func (w *wire) take(n int) []byte {
	if n < 0 || n > len(w.rest) {
		w.rest, w.broken = nil, true
		return make([]byte, 8)
	}
	b := w.rest[:n:n]
	w.rest = w.rest[n:]
	return b
}

func (w *wire) byte() byte     { return w.take(1)[0] }
func (w *wire) uint16() uint16 { return binary.BigEndian.Uint16(w.take(2)) }
func (w *wire) uint32() uint32 { return binary.BigEndian.Uint32(w.take(4)) }
func (w *wire) uint64() uint64 { return binary.BigEndian.Uint64(w.take(8)) }

func (w *wire) time() time.Time { return time.UnixMicro(int64(w.uint64()) + epochMicros).UTC() }

func (w *wire) string() string {
	s := string(w.take(bytes.IndexByte(w.rest, 0)))
	w.take(1)
	return s
}

// relation is a table as the log describes it, before its first change and whenever its columns have changed.
type relation struct {
	oid     uint32
	name    capture.Name
	full    bool // REPLICA IDENTITY FULL: all columns are marked as the key
	columns []attribute
}

type attribute struct {
	key            bool
	name           string
	kind, modifier int64
}

func (w *wire) relation() relation {
	r := relation{oid: w.uint32(), name: capture.Name{Space: w.string(), Table: w.string()}, full: w.byte() == 'f'}
	for n := w.uint16(); n > 0 && !w.broken; n-- {
		r.columns = append(r.columns, attribute{w.byte()&1 != 0, w.string(), int64(w.uint32()), int64(int32(w.uint32()))})
	}
	return r
}

// tuple reads into row. The result aliases the message, and is not nil even without columns.
func (w *wire) tuple(row capture.Row, columns int) capture.Row {
	if row = row[:0]; row == nil {
		row = capture.Row{}
	}
	w.broken = int(w.uint16()) != columns || w.broken
	for len(row) < columns && !w.broken {
		switch w.byte() {
		case 'n':
			row = append(row, nil)
		case 'u':
			row = append(row, capture.Unsent)
		case 't':
			row = append(row, w.take(int(int32(w.uint32()))))
		default:
			w.broken = true
		}
	}
	return row
}

// rows reads the old row, the new row, or both, into room. Values that the new row omits are taken from the old row if it has
// them.
func (w *wire) rows(room *[2]capture.Row, columns int) (before, after capture.Row) {
	kind := w.byte()
	if kind == 'K' || kind == 'O' {
		room[0] = w.tuple(room[0], columns)
		if before = room[0]; len(w.rest) == 0 {
			return before, nil
		}
		kind = w.byte()
	}
	room[1] = w.tuple(room[1], columns)
	w.broken = w.broken || kind != 'N'
	for i := 0; i < len(before) && !w.broken; i++ {
		if capture.IsUnsent(room[1][i]) && before[i] != nil {
			room[1][i] = before[i]
		}
	}
	return before, room[1]
}

// standbyStatus confirms everything before an LSN.
func standbyStatus(at uint64, now time.Time, wantsReply bool) []byte {
	b := []byte{'r'}
	for range 3 { // written, flushed, applied
		b = binary.BigEndian.AppendUint64(b, at)
	}
	b = binary.BigEndian.AppendUint64(b, uint64(now.UnixMicro()-epochMicros))
	if wantsReply {
		return append(b, 1)
	}
	return append(b, 0)
}
