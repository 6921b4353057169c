package origin

import (
	"bytes"
	"strconv"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// The Wheres of change capture.
const (
	WhereLog    = "log"
	TablePrefix = "table/"
)

// HeaderSnapshot is on the records of a snapshot, as "AT.RANK". AT is its place in the database's log. RANK is 0 for a truncation, and
// else the place of the table in the snapshot, from 1.
const HeaderSnapshot = "ms-snapshot"

// Sequence is the place of a captured change among all of its source, whatever their topics and partitions.
type Sequence struct {
	Source   []byte       // the connector's name; part of a header
	At       connect.Mark // zero: not known, as in a snapshot of release 0.2.0
	Snapshot bool
}

// SnapshotHeader makes a HeaderSnapshot.
func SnapshotHeader(at uint64, rank int) record.Header {
	value := strconv.AppendUint(nil, at, 10)
	return record.Header{Key: HeaderSnapshot, Value: strconv.AppendInt(append(value, '.'), int64(rank), 10)}
}

// Captured reports whether change capture has written a record, by its headers.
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
	at := parseMark(numbers) // a file may have one of these names too, but its marks have two numbers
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

// parseMark is zero for what is no mark.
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
