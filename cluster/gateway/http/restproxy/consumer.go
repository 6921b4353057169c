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
	// aheadBytes bounds the batches that are prefetched for a consumer, and partitionBytes those of one partition.
	aheadBytes     = 1 << 20
	partitionBytes = 256 << 10
	// recordOverhead is the memory that a queued record is charged for beside its key and value.
	recordOverhead = 100
	// autoCommitTimeout is how long an automatic commit may delay a poll. A failed commit is repeated with the next.
	autoCommitTimeout = 5 * time.Second
	// leaveTimeout is how long a closing consumer waits to leave its group.
	leaveTimeout = 5 * time.Second
	// rebalanceCheckInterval is how often a group member with a full queue checks for a rebalance, and rebalanceCheckWait for how long.
	rebalanceCheckInterval, rebalanceCheckWait = 3 * time.Second, 20 * time.Millisecond
)

// source is a client.Group or a client.Consumer.
type source interface {
	Poll(context.Context) ([]client.Record, error)
	Positions() []client.Position
	Seek(ctx context.Context, topic string, to client.Start, partitions ...record.Partition) error
	Pause(topic string, partitions ...record.Partition) error
	Resume(topic string, partitions ...record.Partition) error
}

// consumer is an instance's subscription and its progress. One goroutine uses it at a time.
type consumer struct {
	group, id  string
	format     format
	start      client.Start // if the group has no committed offset, or one outside of the log
	autoCommit bool
	isolation  client.Isolation
	wait       time.Duration // the default timeout of a poll

	// What to consume: topics, which may come from a pattern, or else partitions.
	topics   []string
	pattern  *regexp.Regexp
	matched  uint64 // the metadata version against which pattern was last matched
	assigned []client.TopicPartition

	// Consuming starts when it is first needed, as in Kafka's consumer, so an instance that never polls delays no rebalance.
	who       broker.Who
	ownClient *client.Client // nil: not consuming
	port      *chargedPort   // of ownClient
	parked    bool           // see prefetch.go
	source    source
	member    *client.Group   // the source, if there is a subscription
	checkedAt time.Time       // when it last checked for a rebalance without consuming
	batches   []client.Record // polled, and not yet in the queue; see batches.go
	open      openBatch
	queue     []client.Record // decoded, and not yet in a written response; ascending in each partition
	queued    int             // bytes
	committed map[client.TopicPartition]record.Offset
}

func (k *consumer) subscribed() bool { return len(k.topics) > 0 || k.pattern != nil }

func (k *consumer) resource() access.Resource {
	return access.Resource{Kind: access.Group, Name: k.group}
}

// read starts consuming as the caller, unless it has started or there is nothing to consume.
func (k *consumer) read(c *call) (err error) {
	if k.ownClient != nil && !c.Port.Operations(k.who, k.resource()).Has(access.Read) {
		k.stop() // the credentials that it started with have expired, as a token does; this request has newer ones
	}
	if k.pattern != nil && k.matched != c.Port.MetadataVersion() {
		k.match(c)
	}
	if k.ownClient != nil || len(k.topics)+len(k.assigned) == 0 {
		return nil
	}
	k.who, k.committed = c.Who, map[client.TopicPartition]record.Offset{}
	k.port = newChargedPort(c)
	transport := parkingTransport{c.p.Transport(c.Who, k.port), k}
	k.ownClient = client.New(transport, client.WithClientID(k.id), client.WithCloseTimeout(leaveTimeout), k.isolation)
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

// match finds the topics of the pattern that the caller may read. It stops consuming if they have changed.
func (k *consumer) match(c *call) {
	k.matched = c.Port.MetadataVersion()
	var topics []string
	for _, t := range c.publicTopics() {
		at := k.pattern.FindStringIndex(t.Name) // the longest match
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
	g, err := k.ownClient.Group(ctx, k.group, k.topics, client.WithStart(k.start), client.WithManualCommit(),
		client.WithPrefetchBytes(aheadBytes), client.WithGroupPartitionBytes(partitionBytes),
		client.OnRevoked(func(ctx context.Context, p []client.Position) {
			k.commitDone(ctx)
			k.forget(p)
		}),
		client.OnLost(func(p []client.Position, _ error) { k.forget(p) }))
	if err == nil {
		k.source, k.member, k.checkedAt = g, g, time.Now()
	}
	return err
}

func (k *consumer) takeAssigned(ctx context.Context) error {
	from, err := k.ownClient.GroupOffsets(ctx, k.group, k.assigned...)
	if err != nil {
		return err
	}
	reader := k.ownClient.Consumer(
		client.OnOutOfRange(k.start), client.WithMaxPollBytes(aheadBytes), client.WithMaxPartitionBytes(partitionBytes))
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

// finish is stop for a client that has sent another request, and so has received all earlier responses.
func (k *consumer) finish(ctx context.Context) {
	k.commitDone(ctx)
	k.stop()
}

// stop ends consuming and commits nothing. The next start is at the committed offsets.
func (k *consumer) stop() {
	defer k.open.close()
	if reader, ok := k.source.(*client.Consumer); ok {
		reader.Close()
	}
	if k.member != nil {
		_ = k.member.Close() // if the request fails, the group notices at the session timeout
	}
	if k.ownClient != nil {
		_ = k.ownClient.Close() // nothing was produced
		k.port.close()
	}
	k.ownClient, k.source, k.member, k.batches, k.queue, k.queued, k.parked = nil, nil, nil, nil, nil, 0, false
}

// poll keeps the batches of one Poll, and reports whether Poll returned before ctx ended.
func (k *consumer) poll(ctx context.Context) (bool, error) {
	batches, err := k.source.Poll(ctx)
	bytes := 0
	for _, b := range batches {
		k.batches, bytes = append(k.batches, b.Clone()), bytes+sizeOf(b)
	}
	k.port.account.Force(int64(bytes))
	if err == nil || ctx.Err() != nil && errors.Is(err, ctx.Err()) {
		return err == nil, nil
	}
	switch refused, ofPartition := errors.AsType[*client.PartitionError](err); {
	case k.member == nil:
	case ofPartition:
		_ = k.member.Resume(refused.Topic, refused.Partition) // or the partition would fail once and stay paused; it may have been revoked
	default:
		k.stop() // the membership has ended; the next poll joins again
	}
	return false, err
}

// checkRebalance lets a group member give up revoked partitions without fetching more. It does that only in Poll, and a client that takes
// few records at a time may be served from the queue for longer than the rebalance timeout.
func (k *consumer) checkRebalance(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, rebalanceCheckWait)
	defer cancel()
	k.checkedAt = time.Now()
	for _, topic := range k.topics {
		_ = k.member.Pause(topic) // it may have no partition of the topic
	}
	if _, err := k.poll(ctx); k.member == nil {
		return err // any other error recurs
	}
	for _, topic := range k.topics {
		_ = k.member.Resume(topic) // likewise
	}
	return nil
}

// fill waits for a record until ctx ends, and then takes what else is available, until the queue has this many bytes.
func (k *consumer) fill(ctx context.Context, bytes int) error {
	k.unpark()
	if k.member != nil && (k.hasEnough(bytes) || len(k.batches) > 0) && time.Since(k.checkedAt) >= rebalanceCheckInterval {
		if err := k.checkRebalance(ctx); err != nil {
			return err
		}
	}
	ctx, enough := context.WithCancel(ctx)
	defer enough()
	for !k.hasEnough(bytes) {
		if len(k.queue) > 0 {
			enough() // a group member still returns its buffered records
		}
		step := k.poll
		if len(k.batches) > 0 {
			step = k.decode
		}
		switch more, err := step(ctx); {
		case !more && len(k.queue) == 0:
			return err
		case !more:
			return nil // an error recurs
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
	bytes := 0
	for _, r := range k.queue[:n] {
		bytes += sizeOf(r)
	}
	k.addQueued(-bytes)
	clear(k.queue[:n])
	k.queue = k.queue[n:]
	if len(k.queue) == 0 {
		k.queue = nil
	}
	k.closeIfSent()
}

// forget drops the queued records and the state of partitions.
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
			k.addQueued(-sizeOf(r))
		}
		return drop
	})
	k.dropBatches(func(tp client.TopicPartition) bool { return gone[tp] })
}

// positions returns the offset that the client gets next in each consumed partition.
func (k *consumer) positions() (all []client.GroupOffset) {
	if k.source == nil {
		return nil
	}
	unsent := map[client.TopicPartition]record.Offset{}
	for _, b := range slices.Backward(k.batches) {
		unsent[partitionOf(b)] = b.Offset
	}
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

// commitDone commits the offsets that have advanced, if commits are automatic. After a failed commit the next consumer gets
// records twice, and misses none.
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

// commit commits offsets. The consumer must have started.
func (k *consumer) commit(ctx context.Context, offsets []client.GroupOffset) (err error) {
	switch {
	case len(offsets) == 0:
	case k.member != nil:
		err = k.member.CommitOffsets(ctx, offsets...)
	default:
		err = k.ownClient.SetGroupOffsets(ctx, k.group, offsets...)
	}
	for _, o := range offsets {
		if delete(k.committed, o.TopicPartition); err == nil {
			k.committed[o.TopicPartition] = o.Offset
		}
	}
	return err
}
