package relay

// The conversions of the fields that several messages have. A message from another node may lack any of its nested messages, so the
// functions that take one accept nil.

import (
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/fault"
	letterv1 "github.com/millstream-io/millstream/proto/letter/v1"
	peerv1 "github.com/millstream-io/millstream/proto/peer/v1"
	"github.com/millstream-io/millstream/proto/record"
)

// mapped converts each element of a list. It returns nil for an empty list, because Protobuf does not distinguish the two.
func mapped[From, To any](from []From, convert func(From) To) []To {
	if len(from) == 0 {
		return nil
	}
	to := make([]To, len(from))
	for i := range from {
		to[i] = convert(from[i])
	}
	return to
}

func whoToProto(who broker.Who) *peerv1.Caller {
	return &peerv1.Caller{ClientId: who.ClientID, Remote: who.Remote}
}

func whoFromProto(c *peerv1.Caller) broker.Who {
	return broker.Who{ClientID: c.GetClientId(), Remote: c.GetRemote()}
}

// deadlineToProto returns the nanoseconds that remain, or nil if there is no deadline.
func deadlineToProto(deadline, now time.Time) *int64 {
	if deadline.IsZero() {
		return nil
	}
	return new(int64(deadline.Sub(now)))
}

func deadlineFromProto(timeoutNs *int64, now time.Time) time.Time {
	if timeoutNs == nil {
		return time.Time{}
	}
	return now.Add(time.Duration(*timeoutNs))
}

// errorToProto keeps the code, the message and the hint of an error, as package plain does.
func errorToProto(err error) *letterv1.Refusal {
	if err == nil {
		return nil
	}
	w := fault.WordsOf(err)
	return &letterv1.Refusal{Code: w.Reason, Message: w.Message, Hint: w.Hint}
}

func errorFromProto(e *letterv1.Refusal) error {
	if e == nil {
		return nil
	}
	return fault.Words{Reason: e.Code, Message: e.Message, Hint: e.Hint}.Err()
}

func topicIDToProto(id record.TopicID) []byte { return id[:] }

func topicIDFromProto(b []byte) (id record.TopicID) {
	copy(id[:], b)
	return id
}
