package origin

import (
	"bytes"
	"strconv"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// The source partitions (Where) of change data capture.
const (
	WhereLog    = "log"
	TablePrefix = "table/"
)

// HeaderSnapshot is set on the records of a snapshot, as "AT.RANK". AT is the snapshot's position in the database's log. RANK is
// 0 for a truncation, and otherwise the table's number in the snapshot, from 1.
const HeaderSnapshot = "ms-snapshot"

// HeaderNewKey is set on the truncation before a snapshot whose records have other key columns than the earlier ones.
const HeaderNewKey = "ms-new-key"

// HeaderKey lists the key's columns, as a JSON array, on the records of a table that once had another key. To stay compatible, a key's
// schema in a registry may keep the former columns, as nulls.
const HeaderKey = "ms-key"

// Sequence orders a change event among all events of its source, across topics and partitions.
type Sequence struct {
	Source   []byte       // the connector's name; aliases a header
	At       connect.Mark // zero if unknown, as in a snapshot by release 0.2.0
	Snapshot bool
}

// SnapshotHeader returns a HeaderSnapshot.
func SnapshotHeader(at uint64, rank int) record.Header {
	value := strconv.AppendUint(nil, at, 10)
	return record.Header{Key: HeaderSnapshot, Value: strconv.AppendInt(append(value, '.'), int64(rank), 10)}
}

// Captured reports whether a record's headers show that change data capture wrote it.
func Captured(headers []record.Header) (s Sequence, ok bool) {
	var stamp, snapshot []byte
	for _, h := range headers {
		switch h.Key {
		case Header:
			stamp = h.Value
		case HeaderSnapshot:
			snapshot = h.Value
		}
	}
	s.Source, stamp, _ = bytes.Cut(stamp, []byte(":"))
	where, numbers, _ := bytes.Cut(stamp, []byte("@"))
	at := parseMark(numbers) // a file may have one of these names too, but its offsets have two numbers
	switch table := bytes.HasPrefix(where, []byte(TablePrefix)) && at[2] != 0; {
	case snapshot != nil && len(s.Source) > 0 && (table || len(where) == 0):
		at = parseMark(snapshot)
		s.At, s.Snapshot = connect.Mark{at[0], 0, at[1]}, true
	case table:
		s.Snapshot = true
	case string(where) == WhereLog && at[2] != 0:
		s.At = at
	default:
		return Sequence{}, false
	}
	return s, true
}

// parseMark returns zero for invalid text.
func parseMark(text []byte) (m connect.Mark) {
	i := 0
	for _, c := range text {
		switch {
		case c == '.' && i+1 < len(m):
			i++
		case c >= '0' && c <= '9':
			m[i] = m[i]*10 + uint64(c-'0')
		default:
			return connect.Mark{}
		}
	}
	return m
}

// RecordShift is the position of a record's number within its change, from 1, in the last number of a Mark of WhereLog.
const RecordShift = 32

// IsSecond reports whether a record is the second of its change in the log.
func (s Sequence) IsSecond() bool { return !s.Snapshot && s.At[2]>>RecordShift == 2 }
