package inprocess

import (
	"context"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
)

// Subscribe implements client.Transport.
func (l local) Subscribe(_ context.Context, r client.SubscribeRequest) (client.Subscription, error) {
	return l.node.Memberships.Open(r, readingAs{l.port(), l.mover()}, l.who())
}

// readingAs is a port that reads in somebody's name.
type readingAs struct {
	broker.Port
	who broker.Who
}

// Fetch implements broker.Port.
func (p readingAs) Fetch(f broker.Fetch, done func(broker.Fetched)) (cancel func()) {
	f.Who = p.who
	return p.Port.Fetch(f, done)
}
