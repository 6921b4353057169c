package atomicwrite

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	// retryTimeout is how long a partition or a coordinator may be unavailable.
	retryTimeout = 30 * time.Second
	// attemptTimeout is the deadline of one request.
	attemptTimeout = 5 * time.Second
	// idPrefix begins a transactional id, which goes on with the node, its incarnation and a number.
	idPrefix = "sql-write/"
)

var retryBackoff = backoff.Policy{Min: 2 * time.Millisecond, Max: 200 * time.Millisecond}

var (
	// ErrConflict means that nothing was written, and that the caller should read again and repeat its write.
	ErrConflict = errors.New("another writer has changed the same rows")
	// ErrOutcomeUnknown means that either all records are committed or none.
	ErrOutcomeUnknown = errors.New("the statement has either written all its rows or none")
)

// Port is the part of broker.Port that a Writer uses.
type Port interface {
	Produce(p broker.Produce, done func(broker.Produced))
	Fetch(f broker.Fetch, done func(broker.Fetched)) (cancel func())
	ListOffsets(who broker.Who, q []broker.OffsetQuery, deadline time.Time, done func([]broker.OffsetAnswer))
	DescribeProducers(who broker.Who, wanted []broker.PartitionName, deadline time.Time, done func([]broker.DescribedProducers))
	InitProducer(p broker.InitProducer, done func(broker.InitedProducer))
	AddToTransaction(a broker.AddToTransaction, done func(error))
	EndTransaction(e broker.EndTransaction, done func(broker.EndedTransaction))
	ListTransactions(who broker.Who, deadline time.Time, done func([]broker.DescribedTransaction, error))
}

// Record is a record with its partition.
type Record struct {
	record.Record
	Partition record.Partition // or AnyPartition, for Append
}

// AnyPartition leaves the choice to the Writer, which fills one partition at a time.
const AnyPartition record.Partition = -1

// Writer writes for one node. It is safe for concurrent use, and its methods block.
type Writer struct {
	port   Port
	who    broker.Who
	node   record.MemberID
	prefix string // of its transactional ids

	numbers atomic.Uint64
	idle    [producerKinds]chan *producer
	queues  sync.Map // by topic, the context.Context that ends with the turn of the last in line
	fenced  sync.Map // by topic; see Fence
	sampled sync.Map // by topic; see HasOtherPartitioner

	searched   sync.Map // by topic, a hiddenTopic
	backlogs   sync.Map // by broker.PartitionName, a channel that has its backlog while nobody reads it
	isWriter   sync.Map // by producer id; see identify
	identified atomic.Int64
	listing    atomic.Pointer[listing] // the last
}

// New returns a Writer, which needs no closing.
func New(port Port, who broker.Who, node record.MemberID) *Writer {
	w := &Writer{port: port, who: who, node: node, prefix: fmt.Sprintf("%s%d/%s/", idPrefix, node, strings.ToLower(rand.Text()[:8]))}
	for kind := range w.idle {
		w.idle[kind] = make(chan *producer, maxIdleProducers)
	}
	return w
}

// Abandoned reports whether a transactional id is that of a Writer on a node that is down, or of an earlier one on this node.
func (w *Writer) Abandoned(id string, down func(record.MemberID) bool) bool {
	rest, ours := strings.CutPrefix(id, idPrefix)
	number, _, _ := strings.Cut(rest, "/")
	node, err := strconv.ParseUint(number, 10, 31)
	switch {
	case !ours || err != nil:
		return false
	case record.MemberID(node) == w.node:
		return !strings.HasPrefix(id, w.prefix)
	}
	return down(record.MemberID(node))
}

// Queue waits until this node's earlier callers for a topic have left, so that they do not make each other repeat their work. Nothing
// else depends on it, so a caller that stays for longer than its limit counts as having left. leave may be repeated.
func (w *Writer) Queue(ctx context.Context, topic string, limit time.Duration) (leave func(), err error) {
	turn, end := context.WithCancel(context.Background())
	pass := func() {
		w.queues.CompareAndDelete(topic, turn)
		end()
	}
	if last, waits := w.queues.Swap(topic, turn); waits {
		ahead := last.(context.Context)
		select {
		case <-ahead.Done():
		case <-ctx.Done():
			context.AfterFunc(ahead, pass)
			return nil, context.Cause(ctx)
		}
	}
	overdue := time.AfterFunc(limit, pass)
	return func() {
		overdue.Stop()
		pass()
	}, nil
}

// retry repeats a request while its error may pass.
func retry(ctx context.Context, request func(deadline time.Time) error) error {
	by := time.Now().Add(retryTimeout)
	return backoff.Retry(ctx, retryBackoff, func() (again bool, err error) {
		err = request(time.Now().Add(attemptTimeout))
		return mayPass(err) && time.Now().Before(by), err
	})
}

func mayPass(err error) bool {
	code := fault.CodeOf(err)
	return err != nil && code.Retryable() && code != fault.CorruptRecord && code != fault.UnknownTopicID
}

func outcomeUnknown(cause error) error { return fmt.Errorf("%w: %w", ErrOutcomeUnknown, cause) }
