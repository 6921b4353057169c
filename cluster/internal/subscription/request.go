package subscription

import (
	"time"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/fault"
)

// The defaults of a request.
const (
	DefaultSession           = 45 * time.Second
	DefaultRebalance         = time.Minute
	DefaultMaxPartitionBytes = 1 << 20
)

// MaxTopics is how many topics a subscription may name.
const MaxTopics = 10_000

// maxTimeout bounds the timeouts of a request.
const maxTimeout = 24 * time.Hour

// fill applies the defaults and validates the request.
func fill(r *client.SubscribeRequest) error {
	if r.SessionTimeout == 0 {
		r.SessionTimeout = DefaultSession
	}
	if r.RebalanceTimeout == 0 {
		r.RebalanceTimeout = DefaultRebalance
	}
	if r.MaxPartitionBytes == 0 {
		r.MaxPartitionBytes = DefaultMaxPartitionBytes
	}
	if r.ClientID == "" {
		r.ClientID = "millstream"
	}
	wrong := func(format string, args ...any) *fault.Error { return fault.New(fault.InvalidRequest, format, args...) }
	switch {
	case r.Group == "":
		return fault.New(fault.InvalidGroupID, "a subscription needs a group").WithHint("name one")
	case len(r.Topics) == 0 || len(r.Topics) > MaxTopics:
		return wrong("group %q: a subscription to %d topics, 1 to %d may be", r.Group, len(r.Topics), MaxTopics)
	case r.SessionTimeout < 0 || r.SessionTimeout > maxTimeout:
		return wrong("group %q: a session timeout of %s, at most %s may be", r.Group, r.SessionTimeout, maxTimeout)
	case r.RebalanceTimeout < 0 || r.RebalanceTimeout > maxTimeout:
		return wrong("group %q: a rebalance timeout of %s, at most %s may be", r.Group, r.RebalanceTimeout, maxTimeout)
	case r.Credit < 0 || r.MaxPartitionBytes < 0:
		return wrong("group %q: a credit of %d bytes, %d for a partition", r.Group, r.Credit, r.MaxPartitionBytes)
	case !policy(r.Start) || !policy(r.OutOfRange):
		return wrong("group %q: a start at %d, out of range at %d", r.Group, r.Start, r.OutOfRange).
			WithHint("earliest, latest, a time in milliseconds since 1970, or none")
	}
	return nil
}

func policy(p client.StartPolicy) bool {
	return p >= 0 || p == client.TimestampEarliest || p == client.TimestampLatest || p == client.StartNone
}
