package relay

// A node whose metadata lags may still have a topic that was deleted and created again. By its name, it would serve the old records, and
// acknowledge writes that vanish. So forwarded requests carry the id that this node knows. The other node rejects an unknown id, and
// remoteError makes that a reason to retry.

import (
	"slices"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// idOf returns the id with which a request names its topic on this route.
func (to route) idOf(name string, given record.TopicID) record.TopicID {
	if given.IsZero() && name == to.topic.Name {
		return to.topic.ID
	}
	return given
}

// routed is a request that takes its topic's id from its route.
type routed interface{ on(route) brokerRequest }

func (q ofStream[Q]) on(to route) brokerRequest {
	q.at.TopicID = to.idOf(q.at.Topic, q.at.TopicID)
	return q
}

// The promoted method would return the embedded request, whose encoding has no coupling.
func (q publishCoupled) on(to route) brokerRequest {
	q.at.TopicID = to.idOf(q.at.Topic, q.at.TopicID)
	return q
}

// topicIDs are those of a request whose items have only names. Release 0.3.0 ignores them.
type topicIDs []record.TopicID

func topicIDsOf[Q any](r *Relay, items []Q, name func(Q) string) (ids topicIDs) {
	for _, item := range items {
		if t, err := r.Topic(broker.Who{}, broker.TopicRef{Name: name(item)}); err == nil {
			ids = append(ids, t.ID)
		}
	}
	return slices.Compact(ids)
}

// areKnown responds with a retriable error if a node lacks one of them.
func (ids topicIDs) areKnown(p broker.Inner, respond func(any)) bool {
	for _, id := range ids {
		if _, err := p.Topic(broker.Who{}, broker.TopicRef{ID: id}); err != nil {
			respond(fault.New(fault.LeaderNotAvailable, "a topic has just been created or deleted: %w", err).WithHint("retry in a moment"))
			return false
		}
	}
	return true
}
