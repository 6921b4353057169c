package window

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
)

// Sessions describes session windows, which split the records of each key wherever none arrives for longer than a gap. It is a
// value: Grace and Retention return a modified copy. Durations must be whole milliseconds. The zero Sessions is not valid; see
// Check.
type Sessions struct{ gap, grace, retention time.Duration }

// Gap returns sessions in which a record is at most d after the previous one.
func Gap(d time.Duration) Sessions { return Sessions{gap: d} }

// Grace sets the grace period: a session accepts records for that long, in stream time, after its last record plus the gap. The
// default is 0.
func (s Sessions) Grace(d time.Duration) Sessions {
	s.grace = d
	return s
}

// Retention sets how long a session stays in the state store after its last record, in stream time, where queries and table joins
// can read it. The minimum is gap + grace, and the default is a day more.
func (s Sessions) Retention(d time.Duration) Sessions {
	s.retention = d
	return s
}

// Delayed returns the sessions for records that an upstream operator has delayed by up to d: they stay open, and are retained,
// that much longer.
func (s Sessions) Delayed(d time.Duration) Sessions {
	s.grace += d
	if s.retention > 0 {
		s.retention += d
	}
	return s
}

// Gap is the longest time between two records of a session.
func (s Sessions) Gap() time.Duration { return s.gap }

// Kept returns the retention.
func (s Sessions) Kept() time.Duration {
	if s.retention == 0 {
		return s.gap + s.grace + DefaultRetention
	}
	return s.retention
}

// Check reports everything that is wrong with s.
func (s Sessions) Check() error {
	var errs []error
	if s.gap < time.Millisecond {
		errs = append(errs, fmt.Errorf("gap of sessions is %s, a millisecond is the least", s.gap))
	}
	if s.grace < 0 {
		errs = append(errs, fmt.Errorf("grace of sessions is %s", s.grace))
	}
	if least := s.gap + s.grace; s.Kept() < least {
		errs = append(errs, fmt.Errorf("sessions are kept for %s, %s is the least: their gap and grace", s.Kept(), least))
	}
	for _, d := range []time.Duration{s.gap, s.grace, s.retention} {
		if d%time.Millisecond != 0 {
			errs = append(errs, fmt.Errorf("sessions count in whole milliseconds, %s is none", d))
		}
	}
	return errors.Join(errs...)
}

// OverAt returns the stream time at which a session whose last record is at end closes. Both are in milliseconds.
func (s Sessions) OverAt(end int64) int64 { return end + (s.gap + s.grace).Milliseconds() + 1 }

// sessionByte is the prefix of every session's row key. No window start begins with it.
const sessionByte = 0x80

// AppendSessionKey appends the row key of a session. It is a stored format, in which the sessions of a key are adjacent and in
// order. The value of the row is that of any store, with the end of the session as its event time.
//
//	0x80 [length of key, uvarint][key][start in milliseconds, 8 bytes]
func AppendSessionKey(dst, key []byte, start int64) []byte {
	dst = binary.AppendUvarint(append(dst, sessionByte), uint64(len(key)))
	return AppendStart(append(dst, key...), start)
}

// SplitSessionKey is the inverse of AppendSessionKey; key aliases row. The error is fault.CorruptRecord.
func SplitSessionKey(row []byte) (key []byte, start int64, err error) {
	if OfSessions(row) {
		size, n := binary.Uvarint(row[1:])
		if at := len(row) - startSize; n > 0 && at > n && uint64(at-1-n) == size && row[at] <= 0x7f {
			return row[1+n : at : at], int64(binary.BigEndian.Uint64(row[at:])), nil
		}
	}
	return nil, 0, fault.New(fault.CorruptRecord, "row key of %d bytes is none of a session", len(row))
}

// OfSessions reports whether a row key, or the lower bound of a range, is in the key space of sessions.
func OfSessions(row []byte) bool { return len(row) > 0 && row[0] == sessionByte }

// AllSessions returns the bounds of the row keys of all sessions: lo ≤ key < hi.
func AllSessions() (lo, hi []byte) { return []byte{sessionByte}, []byte{sessionByte + 1} }
