package jetstream

import (
	"math"

	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

// The errors of removing messages.
var (
	errNoSequence    = &apiError{400, 10043, ""}
	errMessageDelete = &apiError{500, 10057, "message delete not permitted"}
	errPurge         = &apiError{500, 10110, "stream purge not permitted"}
)

// offsetAt is the offset of a sequence; that of 0 is the first.
func offsetAt(sequence uint64) record.Offset {
	return record.Offset(min(max(sequence, 1), math.MaxInt64) - 1)
}

// purgeStream serves STREAM.PURGE.
func (s *Service) purgeStream(r *request, name string) (any, error) {
	var q struct {
		Sequence uint64 `json:"seq"` // the first sequence to keep
		Filter   string `json:"filter"`
		Keep     uint64 `json:"keep"`
	}
	st, err := s.open(r, name, &q)
	answer := struct {
		success
		Purged int64 `json:"purged"`
	}{success: success{true}}
	switch {
	case err != nil:
		return nil, err
	case q.Sequence > 0 && q.Keep > 0, q.Filter != "" && !nats.ValidFilter(q.Filter):
		return nil, errBadRequest
	case st.config.Sealed:
		return nil, errSealed
	case st.config.DenyPurge:
		return nil, errPurge
	case q.Sequence == 1: // nothing lies before it, and the engine would read that offset as "all"
		return answer, nil
	}
	purge := stream.Purge{Filter: q.Filter, Before: offsetAt(q.Sequence), Keep: int64(min(q.Keep, math.MaxInt64))}
	removed, err := call(r, st, s.port.PurgeStream, purge)
	if err != nil {
		return nil, errorOf(err, errPurge)
	}
	answer.Purged = removed.Records
	return answer, nil
}

// deleteMessage serves STREAM.MSG.DELETE.
func (s *Service) deleteMessage(r *request, name string) (any, error) {
	var q struct {
		Sequence uint64 `json:"seq"`
		NoErase  bool   `json:"no_erase"`
	}
	st, err := s.open(r, name, &q)
	switch {
	case err != nil:
		return nil, err
	case r.empty():
		return nil, errBadRequest
	case st.config.Sealed:
		return nil, errSealed
	case st.config.DenyDelete:
		return nil, errMessageDelete
	case q.Sequence == 0:
		err = fault.RecordNotFound
	default:
		_, err = call(r, st, s.port.RemoveRecord, stream.Remove{Offset: offsetAt(q.Sequence), Erase: !q.NoErase})
	}
	switch {
	case fault.CodeOf(err) == fault.RecordNotFound:
		return nil, errNoSequence.withText("sequence %d not found", q.Sequence)
	case err != nil:
		return nil, errorOf(err, errMessageDelete)
	}
	return success{true}, nil
}
