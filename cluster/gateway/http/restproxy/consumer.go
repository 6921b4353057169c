package restproxy

import (
	"context"
	"errors"
	"regexp"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	// aheadBytes bounds the batches that are read ahead for a consumer, partitionBytes those of one partition at a time.
	aheadBytes     = 1 << 20
	partitionBytes = 256 << 10
	// recordOverhead is what a record in the queue counts for beside its key and value.
	recordOverhead = 100
	// autoCommitTimeout is how long an automatic commit may hold a poll up. One that fails is made with the next.
	autoCommitTimeout = 5 * time.Second
	// leaveTimeout is how long a consumer that ends waits for its group.
	leaveTimeout = 5 * time.Second
	// heedEvery is how often a member whose queue is full listens to its group, and heedWait for how long.
	heedEvery, heedWait = 3 * time.Second, 20 * time.Millisecond
)

// source is a client.Group or a client.Consumer.
type source interface {
	Poll(context.Context) ([]client.Record, error)
	Positions() []client.Position
	Seek(ctx context.Context, topic string, to client.Start, partitions ...record.Partition) error
}

// consumer is what an instance reads, and how far it is. One goroutine at a time.
type consumer struct {
	group, id  string
	format     format
	start      client.Start // where the group has no position, or one outside of the log
	autoCommit bool
	isolation  client.Isolation
	wait       time.Duration // of a poll that does not say

	// What it was told to read: topics, which may be those of a pattern, or else partitions.
	topics   []string
	pattern  *regexp.Regexp
	matched  uint64 // the version of the metadata in which pattern has found topics
	assigned []client.TopicPartition

	// It reads from when that is first needed, as Kafka's consumer does: one that never polls holds no group up.
	who       broker.Who
	asks      *client.Client // nil: it does not read
	source    source
	member    *client.Group   // the source, of a subscription
	heeded    time.Time       // when it has last listened to its group without reading
	queue     []client.Record // read, and in no answer that was written; ascending in each partition
	queued    int             // bytes
	committed map[client.TopicPartition]record.Offset
}

func (k *consumer) subscribed() bool { return len(k.topics) > 0 || k.pattern != nil }

func (k *consumer) resource() access.Resource {
	return access.Resource{Kind: access.Group, Name: k.group}
}

// read begins to read, as who has sent the request, unless it does or there is nothing to read.
func (k *consumer) read(c *call) (err error) {
	if k.asks != nil && !c.Port.Operations(k.who, k.resource()).Has(access.Read) {
		k.stop() // the login with which it began is over, as that of a token is; the request has a newer one
	}
	if k.pattern != nil && k.matched != c.Port.MetadataVersion() {
		k.match(c)
	}
	if k.asks != nil || len(k.topics)+len(k.assigned) == 0 {
		return nil
	}
	k.who, k.committed = c.Who, map[client.TopicPartition]record.Offset{}
	k.asks = c.p.Client(c.Who, client.WithClientID(k.id), client.WithCloseTimeout(leaveTimeout), k.isolation)
	if k.subscribed() {
		err = k.join(c.Context())
	} else {
		err = k.takeAssigned(c.Context())
	}
	if err != nil {
		k.stop()
	}
	return err
}

// match finds the topics of the pattern, among those that who asks may read. It stops reading if they are others than before.
func (k *consumer) match(c *call) {
	k.matched = c.Port.MetadataVersion()
	var topics []string
	for _, t := range c.publicTopics() {
		at := k.pattern.FindStringIndex(t.Name) // the longest
		if slices.Equal(at, []int{0, len(t.Name)}) && c.Port.Operations(c.Who, topicResource(t.Name)).Has(access.Read) {
			topics = append(topics, t.Name)
		}
	}
	if !slices.Equal(topics, k.topics) {
		k.finish(c.Context())
		k.topics = topics
	}
}

func (k *consumer) join(ctx context.Context) error {
	g, err := k.asks.Group(ctx, k.group, k.topics, client.WithStart(k.start), client.WithManualCommit(),
		client.WithPrefetchBytes(aheadBytes), client.WithGroupPartitionBytes(partitionBytes),
		client.OnRevoked(func(ctx context.Context, p []client.Position) {
			k.commitDone(ctx)
			k.forget(p)
		}),
		client.OnLost(func(p []client.Position, _ error) { k.forget(p) }))
	if err == nil {
		k.source, k.member, k.heeded = g, g, time.Now()
	}
	return err
}

func (k *consumer) takeAssigned(ctx context.Context) error {
	from, err := k.asks.GroupOffsets(ctx, k.group, k.assigned...)
	if err != nil {
		return err
	}
	reader := k.asks.Consumer(client.OnOutOfRange(k.start), client.WithMaxPollBytes(aheadBytes), client.WithMaxPartitionBytes(partitionBytes))
	k.source = reader
	for _, o := range from {
		start := k.start
		if o.Offset >= 0 {
			start, k.committed[o.TopicPartition] = client.FromOffset(o.Offset), o.Offset
		}
		if err := reader.Assign(ctx, o.Topic, start, o.Partition); err != nil {
			return err
		}
	}
	return nil
}

// finish is stop for a client that has come back, and so has got all that it was sent.
func (k *consumer) finish(ctx context.Context) {
	k.commitDone(ctx)
	k.stop()
}

// stop ends the reading and commits nothing. The next begins at what is committed.
func (k *consumer) stop() {
	if reader, ok := k.source.(*client.Consumer); ok {
		reader.Close()
	}
	if k.member != nil {
		_ = k.member.Close() // a group that was not told finds out when the session ends
	}
	if k.asks != nil {
		_ = k.asks.Close() // nothing was produced
	}
	k.asks, k.source, k.member, k.queue, k.queued = nil, nil, nil, nil, 0
}

// poll adds to the queue what one Poll brings, and reports whether that came before ctx ended.
func (k *consumer) poll(ctx context.Context) (bool, error) {
	records, err := k.source.Poll(ctx)
	for _, r := range records {
		r.Headers = nil // v2 has none
		k.queue, k.queued = append(k.queue, r.Clone()), k.queued+sizeOf(r)
	}
	if err == nil || ctx.Err() != nil && errors.Is(err, ctx.Err()) {
		return err == nil, nil
	}
	switch refused, ofPartition := errors.AsType[*client.PartitionError](err); {
	case k.member == nil:
	case ofPartition:
		_ = k.member.Resume(refused.Topic, refused.Partition) // or it would be told once, and then stand still; it may be gone
	default:
		k.stop() // the membership is over; the next poll begins another
	}
	return false, err
}

// heed lets a member give partitions back without reading more. It does that only in Poll, and a client that takes little at a time
// may live on the queue for longer than its group waits.
func (k *consumer) heed(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, heedWait)
	defer cancel()
	k.heeded = time.Now()
	for _, topic := range k.topics {
		_ = k.member.Pause(topic) // it may have no partition of it
	}
	if _, err := k.poll(ctx); k.member == nil {
		return err // any other refusal comes again
	}
	for _, topic := range k.topics {
		_ = k.member.Resume(topic) // likewise
	}
	return nil
}

// fill waits for a record until ctx ends, and takes what else is there, until the queue has so many bytes.
func (k *consumer) fill(ctx context.Context, bytes int) error {
	if k.member != nil && k.queued >= bytes && time.Since(k.heeded) >= heedEvery {
		if err := k.heed(ctx); err != nil {
			return err
		}
	}
	ctx, enough := context.WithCancel(ctx)
	defer enough()
	for k.queued < bytes {
		if len(k.queue) > 0 {
			enough() // a member still gives what it has
		}
		switch more, err := k.poll(ctx); {
		case !more && len(k.queue) == 0:
			return err
		case !more:
			return nil // a refusal comes again
		}
	}
	return nil
}

func sizeOf(r client.Record) int { return len(r.Key) + len(r.Value) + recordOverhead }

func partitionOf(r client.Record) client.TopicPartition {
	return client.TopicPartition{Topic: r.Topic, Partition: r.Partition}
}

// sent takes the first n records out of the queue.
func (k *consumer) sent(n int) {
	for _, r := range k.queue[:n] {
		k.queued -= sizeOf(r)
	}
	clear(k.queue[:n])
	k.queue = k.queue[n:]
	if len(k.queue) == 0 {
		k.queue = nil
	}
}

// forget drops what is known of partitions.
func (k *consumer) forget(parts []client.Position) {
	gone := map[client.TopicPartition]bool{}
	for _, p := range parts {
		tp := client.TopicPartition{Topic: p.Topic, Partition: p.Partition}
		gone[tp] = true
		delete(k.committed, tp)
	}
	k.queue = slices.DeleteFunc(k.queue, func(r client.Record) bool {
		drop := gone[partitionOf(r)]
		if drop {
			k.queued -= sizeOf(r)
		}
		return drop
	})
}

// positions are what the client gets next, in each partition that is read.
func (k *consumer) positions() (all []client.GroupOffset) {
	if k.source == nil {
		return nil
	}
	unsent := map[client.TopicPartition]record.Offset{}
	for _, r := range slices.Backward(k.queue) {
		unsent[partitionOf(r)] = r.Offset
	}
	for _, p := range k.source.Positions() {
		tp := client.TopicPartition{Topic: p.Topic, Partition: p.Partition}
		if first, ok := unsent[tp]; ok {
			p.Offset = first
		}
		all = append(all, client.GroupOffset{TopicPartition: tp, Offset: p.Offset, LeaderEpoch: record.NoEpoch})
	}
	return all
}

// commitDone commits the positions that have moved, where commits are automatic. Who reads on after a refusal gets records twice,
// and misses none.
func (k *consumer) commitDone(ctx context.Context) {
	if !k.autoCommit {
		return
	}
	moved := slices.DeleteFunc(k.positions(), func(o client.GroupOffset) bool {
		was, ok := k.committed[o.TopicPartition]
		return ok && was == o.Offset
	})
	ctx, cancel := context.WithTimeout(ctx, autoCommitTimeout)
	defer cancel()
	_ = k.commit(ctx, moved)
}

// commit stores positions of a consumer that reads.
func (k *consumer) commit(ctx context.Context, offsets []client.GroupOffset) (err error) {
	switch {
	case len(offsets) == 0:
	case k.member != nil:
		err = k.member.CommitOffsets(ctx, offsets...)
	default:
		err = k.asks.SetGroupOffsets(ctx, k.group, offsets...)
	}
	for _, o := range offsets {
		if delete(k.committed, o.TopicPartition); err == nil {
			k.committed[o.TopicPartition] = o.Offset
		}
	}
	return err
}
