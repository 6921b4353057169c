package mailbox

import (
	"bytes"
	"cmp"
	"math"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Rows reads a SystemStore, as plan.Rows does.
type Rows interface {
	Get(key []byte) (row []byte, found bool, err error)
	Range(lo, hi []byte, reverse bool, visit func(key, row []byte) bool) error
}

// ReadParked returns the zero value for an actor that is not parked.
func ReadParked(rows Rows, id string) (Parked, error) {
	row, found, err := rows.Get(ParkedKey(id))
	if err != nil || !found {
		return Parked{}, err
	}
	return DecodeParked(row)
}

// ReadFailure returns why an actor is blocked.
func ReadFailure(rows Rows, id string, p Parked) (Failure, error) {
	row, found, err := rows.Get(p.IndexKey(id))
	switch {
	case err != nil:
		return Failure{}, err
	case !found:
		return Failure{}, fault.New(fault.CorruptRecord, "the failure of a blocked actor is missing")
	}
	return DecodeFailure(row)
}

// VisitWaiting passes an actor's waiting messages from an offset on, while visit returns true. Their bytes are valid during the call.
func VisitWaiting(rows Rows, id string, from record.Offset, newestFirst bool, visit func(*record.Record, []byte) (bool, error)) error {
	var failed error
	err := rows.Range(WaitingKey(id, from), WaitingKey(id, math.MaxInt64), newestFirst, func(key, row []byte) (more bool) {
		var rec record.Record
		if rec, failed = DecodeWaiting(key, row); failed == nil {
			more, failed = visit(&rec, row)
		}
		return more && failed == nil
	})
	return cmp.Or(err, failed)
}

// VisitBlocked passes up to limit failures from a key with BlockedPrefix on, oldest first. It returns the next key, or nil at the end.
func VisitBlocked(rows Rows, from []byte, limit int, visit func(*Failure)) (next []byte, _ error) {
	var damaged error
	err := rows.Range(from, []byte{BlockedPrefix + 1}, false, func(key, row []byte) bool {
		if limit--; limit < 0 {
			next = bytes.Clone(key)
			return false
		}
		var f Failure
		if f, damaged = DecodeFailure(row); damaged == nil {
			visit(&f)
		}
		return damaged == nil
	})
	return next, cmp.Or(err, damaged)
}
