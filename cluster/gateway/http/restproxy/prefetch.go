package restproxy

// An instance holds records between polls: its queue, and what its consumer has prefetched. Both are charged to the node's memory for
// responses. If the client does not poll again while others need that memory, or for keepPrefetched, the instance is parked: it seeks
// back to the first record that was not sent, and pauses. It stays in its group, and the next poll fetches those records again.

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/cluster/gateway/internal/unsent"
)

const (
	// reviewInterval is how often the memory of an instance without requests is looked at.
	reviewInterval = 2 * time.Second
	keepPrefetched = budget.StallTimeout
)

// chargedPort is a port whose fetches are charged to an instance.
type chargedPort struct {
	broker.Port
	account *unsent.Account
	reader  *unsent.Reader
	fetches sync.WaitGroup
	cutOff  func(held int64, why error)
}

func newChargedPort(c *call) *chargedPort {
	p := &chargedPort{Port: c.Port, account: c.NewAccount(), cutOff: c.CutOffReporter()}
	p.reader = p.account.Reader(c.Port, p.fetches.Go)
	return p
}

// Fetch implements broker.Port.
func (p *chargedPort) Fetch(f broker.Fetch, done func(broker.Fetched)) (cancel func()) {
	return p.reader.Fetch(f, done)
}

func (p *chargedPort) close() {
	p.account.Close()
	p.fetches.Wait()
}

// parkingTransport gives a consumer a parkingSubscription.
type parkingTransport struct {
	client.Transport
	k *consumer
}

// Subscribe implements client.Transport.
func (t parkingTransport) Subscribe(ctx context.Context, r client.SubscribeRequest) (client.Subscription, error) {
	s, err := t.Transport.Subscribe(ctx, r)
	if err != nil {
		return nil, err
	}
	return &parkingSubscription{Subscription: s, k: t.k}, nil
}

// parkingSubscription keeps a revocation from a parked consumer until its deadline. Only the client's next poll confirms the last
// response. A commit before that could lose its records, and without a commit the next owner would get them again.
type parkingSubscription struct {
	client.Subscription
	k    *consumer
	kept client.GroupEvent
}

// Receive implements client.Subscription.
func (s *parkingSubscription) Receive(ctx context.Context) (e client.GroupEvent, err error) {
	if e, s.kept = s.kept, nil; e == nil {
		e, err = s.Subscription.Receive(ctx)
	}
	if revoked, ok := e.(client.Revoked); ok && s.k.parked && time.Now().Before(revoked.Deadline) {
		s.kept = e
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return e, err
}

// addQueued changes the size of the queue, and its charge.
func (k *consumer) addQueued(bytes int) {
	if k.queued += bytes; bytes > 0 {
		k.port.account.Force(int64(bytes))
	} else if bytes < 0 {
		k.port.account.Give(int64(-bytes))
	}
}

// review frees the memory of an instance that has had no request for idle, if that is due.
func (k *consumer) review(idle time.Duration) {
	if k.source == nil || k.port.account.Held() <= budget.Allowance {
		return
	}
	if idle < keepPrefetched && !k.port.account.Contended() {
		return
	}
	held, cutOff := k.port.account.Held(), k.port.cutOff
	if err := k.park(); err != nil {
		cutOff(held, fmt.Errorf("the consumer instance does not poll, and cannot be paused: %w", err))
		k.stop() // the next poll starts at the committed offsets
	}
}

func (k *consumer) park() error {
	k.pause()
	// Only a Poll frees the batches of the previous one. It may find a revocation that is overdue, but must not commit: the client has not
	// confirmed the last response.
	ctx, cancel := context.WithTimeout(context.Background(), rebalanceCheckWait)
	defer cancel()
	autoCommit := k.autoCommit
	k.autoCommit = false
	_, err := k.poll(ctx)
	if k.autoCommit = autoCommit; k.source == nil {
		return err // any other error recurs
	}
	k.pause()
	for _, o := range k.positions() {
		if err := k.source.Seek(context.Background(), o.Topic, client.FromOffset(o.Offset), o.Partition); err != nil {
			return err
		}
	}
	k.sent(len(k.queue))
	k.dropBatches(func(client.TopicPartition) bool { return true })
	return nil
}

func (k *consumer) pause() {
	k.parked = true
	for _, topic := range k.sourceTopics() {
		_ = k.source.Pause(topic) // it has partitions of the topic
	}
}

func (k *consumer) unpark() {
	if k.parked {
		for _, topic := range k.sourceTopics() {
			_ = k.source.Resume(topic) // it has partitions of the topic
		}
		k.parked = false
	}
}

// sourceTopics are the topics of which the consumer has partitions.
func (k *consumer) sourceTopics() (topics []string) {
	for _, p := range k.source.Positions() { // sorted by topic
		if len(topics) == 0 || topics[len(topics)-1] != p.Topic {
			topics = append(topics, p.Topic)
		}
	}
	return topics
}
