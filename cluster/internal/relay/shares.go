package relay

import (
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/plain"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/queue"
)

// shareCodecs returns the codecs of broker.ShareState. Its callers have checked that every node knows them. broker.Shares is not
// forwarded: Kafka clients fetch at the leader, and the broker builds the requests for offsets on broker.ShareState.
func shareCodecs(now func() time.Time) []actors.Codec {
	return []actors.Codec{
		rareRequest[broker.OpenShare](224, now),
		rareRequest[broker.DescribeShare](225, now),
		plain.Message[changeShareTopics](226, now),
	}
}

// OpenShare implements broker.ShareState.
func (r *Relay) OpenShare(at broker.At, o broker.OpenShare, done func(queue.Description, error)) {
	askStream(r, at, o, !o.Reset, done)
}

// DescribeShare implements broker.ShareState.
func (r *Relay) DescribeShare(at broker.At, d broker.DescribeShare, done func(queue.Description, error)) {
	askStream(r, at, d, idempotent, done)
}

// changeShareTopics is the forwarded form of Broker.ChangeShareTopics.
type changeShareTopics broker.ChangeShareTopics

func (q changeShareTopics) serve(p broker.Inner, respond func(any)) func() {
	p.ChangeShareTopics(broker.ChangeShareTopics(q), func(errs []error, err error) { respond(oneOrAll(errs, err)) })
	return nil
}

// ChangeShareTopics implements broker.ShareState.
func (r *Relay) ChangeShareTopics(c broker.ChangeShareTopics, done func([]error, error)) {
	askGroupCoordinator(r, broker.Who{}, c.Group, c.Deadline, changeShareTopics(c), func(a responses[itemError], err error) {
		done(errorsOf(a.All), err)
	})
}
