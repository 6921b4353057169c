package kafka

import (
	"context"
	"crypto/tls"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
)

// Timeouts of the port.
const (
	requestTime = 10 * time.Second // for a request without a deadline, and in addition to a fetch's wait
	closeTime   = time.Second      // how long Close waits for transactions that are ending
)

// retryBackoff is the delay between two attempts of a request. All tasks retry together when a broker fails, hence the jitter.
var retryBackoff = backoff.Policy{Min: time.Millisecond, Max: 200 * time.Millisecond, Jitter: 0.2}

// markerBackoff replaces retryBackoff while the markers of a transaction are being written, which delays the task's next commit.
var markerBackoff = backoff.Policy{Min: time.Millisecond, Max: 10 * time.Millisecond}

// Config says how to reach a cluster. Only Seeds is required.
type Config struct {
	Seeds    []string       // host:port of some brokers
	TLS      *tls.Config    // nil: plain text
	SASL     sasl.Mechanism // nil: no authentication
	Replicas int            // the replication factor of created topics; 0: the broker's default
	Logger   *slog.Logger   // nil: silent

	// Dir is a directory that lasts as long as the tasks' state. The port keeps a small file there, with samples of the
	// changelogs' ends. Without it, a state store that lags its changelog after a restart is restored from scratch.
	Dir string

	// Changed is called when a watched or requested topic is created, deleted or expanded. It must not block.
	Changed func()

	// Credentials is called before each commit attempt, and must not block. It returns the current member id and generation if
	// this host owns the offsets' tasks at c.Generation, a retryable fault while the group is rebalancing, and
	// fault.IllegalGeneration otherwise. With nil, commits come from outside the group, which must be empty.
	Credentials func(c host.Commit) (memberID string, generation int32, err error)
}

// Port is a cluster reached through the Kafka protocol. It is safe for concurrent use.
type Port struct {
	c       Config
	bumps   bool // transaction protocol 2 (KIP-890): each transaction has an epoch of its own
	clients clients
	topics  metadata
	ends    *ends

	undescribed atomic.Bool // this user cannot use DescribeTransactions

	ctx    context.Context // ends with the port
	cancel context.CancelFunc
	work   sync.WaitGroup // all goroutines
	ending sync.WaitGroup // those that end a transaction

	mu           sync.Mutex
	closed       bool
	pollers      map[int32]*poller // by broker
	senders      map[int32]*sender
	producers    map[host.Producer]*producer
	transactions map[string]*transaction // by id, without protocol 2
}

var (
	_ host.Topics       = (*Port)(nil)
	_ host.Records      = (*Port)(nil)
	_ host.Positions    = (*Port)(nil)
	_ host.Transactions = (*Port)(nil)
	_ host.Forgetter    = (*Port)(nil)
)

// Dial connects to a cluster and fetches its topics; ctx limits only that. It does not wait for a broker to start. Errors:
// fault.Unreachable, fault.AuthenticationFailed, fault.LoginUnavailable, fault.InvalidConfig.
func Dial(ctx context.Context, c Config) (*Port, error) {
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	bumps, err := probe(ctx, c)
	if err != nil {
		return nil, err
	}
	return open(ctx, c, bumps)
}

func open(ctx context.Context, c Config, bumps bool) (*Port, error) {
	p := &Port{
		c: c, bumps: bumps, ends: loadEnds(c.Dir, c.Logger), pollers: map[int32]*poller{}, senders: map[int32]*sender{},
		producers: map[host.Producer]*producer{}, transactions: map[string]*transaction{},
	}
	p.ctx, p.cancel = context.WithCancel(context.WithoutCancel(ctx))
	p.topics.init()
	ctx, cancel := context.WithTimeout(ctx, requestTime)
	defer cancel()
	err := p.clients.open(c, bumps)
	if err == nil {
		err = retry(ctx, func() error { return p.refresh(ctx, true) })
	}
	if err != nil {
		p.Close()
		return nil, err
	}
	p.work.Go(p.keepFresh)
	return p, nil
}

// Close fails the calls in flight with fault.Closing, and waits for the port's goroutines. It is idempotent.
func (p *Port) Close() {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	late := time.AfterFunc(closeTime, p.cancel)
	p.ending.Wait() // otherwise consumers would wait for the timeout of an abandoned transaction
	late.Stop()
	p.cancel()
	p.work.Wait()
	p.clients.close()
}

// start runs f on a goroutine that Close waits for, with a context that ends at the deadline. Once the port is closed, f runs at
// once with a context that has ended.
func (p *Port) start(deadline time.Time, f func(context.Context)) { p.startIn(&p.work, deadline, f) }

func (p *Port) startIn(group *sync.WaitGroup, deadline time.Time, f func(context.Context)) {
	if deadline.IsZero() {
		deadline = time.Now().Add(requestTime)
	}
	p.mu.Lock()
	closed := p.closed
	if !closed {
		group.Go(func() {
			ctx, cancel := context.WithDeadline(p.ctx, deadline)
			defer cancel()
			f(ctx)
		})
	}
	p.mu.Unlock()
	if closed {
		ctx, cancel := context.WithCancel(p.ctx)
		cancel()
		f(ctx)
	}
}

// retry calls try until it succeeds, fails with an error that is not retryable, or ctx ends. It returns the cluster's last error.
func retry(ctx context.Context, try func() error) error {
	var last error
	for attempt := 0; ctx.Err() == nil; attempt++ {
		err := try()
		if !retryable(err) {
			return err
		}
		if last == nil || ctx.Err() == nil {
			last = err
		}
		policy := retryBackoff
		if fault.CodeOf(err) == fault.ConcurrentTransactions {
			policy, attempt = markerBackoff, min(attempt, 4) // a later error of another kind continues from this short delay
		}
		_ = policy.Wait(ctx, attempt) // the loop checks ctx
	}
	if last == nil || ctx.Err() == context.Canceled {
		return requestError(ctx.Err(), "ask the cluster")
	}
	return last
}

// retryable reports whether the port retries after err. Missing topics and corruption are left to the caller.
func retryable(err error) bool {
	code := fault.CodeOf(err)
	return code.Retryable() && code != fault.UnknownTopicOrPartition && code != fault.CorruptRecord && code != fault.Closing
}

// turn is a lock whose acquisition can be cancelled.
type turn chan struct{}

func newTurn() turn { return make(turn, 1) }

func (t turn) take(ctx context.Context) error {
	select {
	case t <- struct{}{}:
		return nil
	case <-ctx.Done():
		return requestError(ctx.Err(), "wait for an earlier request")
	}
}

func (t turn) give() { <-t }

// millisLeft returns the time until ctx ends, for the timeout field of a request.
func millisLeft(ctx context.Context) int32 {
	left := requestTime
	if deadline, ok := ctx.Deadline(); ok {
		left = min(time.Until(deadline), time.Minute)
	}
	return int32(max(left.Milliseconds(), 1))
}
