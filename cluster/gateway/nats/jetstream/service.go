package jetstream

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/cluster/gateway/nats/router"
	"github.com/millstream-io/millstream/cluster/internal/medianclock"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
)

// Port is the part of the broker that the service uses. It must route requests to leaders by itself.
type Port interface {
	broker.Port
	broker.Streams
}

// Options are the settings of a Service. The zero value is usable.
type Options struct {
	Logger *slog.Logger     // nil: nothing is logged
	Now    func() time.Time // nil: time.Now

	// Ahead is how far this node's clock is ahead of the median clock, which gives messages their time. It may be nil.
	Ahead func(now time.Time) time.Duration

	// Unguarded is the port without the authorizer, if there is one; every client is then authenticated. It is used for the
	// subject index, for pumps, and for statistics of which a client sees only its own part. Nil means no authorization.
	Unguarded Port
	// Allows decides for the owners of settings. It is required with Unguarded.
	Allows config.Authorizer
	// Quotas is charged for what clients read from streams. May be nil.
	Quotas listener.Quotas
	// Requests is charged for publishes in flight, and Responses for what is read from streams until it is sent. Nil: no limit.
	Requests, Responses *budget.Pool

	// Unstored is called for each publish without a reply subject that its stream did not store, since nothing else reports
	// those. Any goroutine may call it, and it must not block. May be nil.
	Unstored func(Loss)

	// Events is the source of the advisories about consumers. May be nil.
	Events Events
	// These are the functions of package meta on the newest metadata. Nil: every node knows the features.
	KnowConsumerFeatures, KnowPublishing func() error

	Restores *Restores // nil: streams cannot be restored
}

// Loss says why a stream did not store a publish.
type Loss string

// The reasons.
const (
	LossRefused     Loss = "refused"     // by the stream's rules or limits, or because the message is invalid
	LossUnavailable Loss = "unavailable" // no leader, or no response from it, in which case the message may still be stored
)

// APILevel is the newest level of the JetStream API that a request may ask for.
const APILevel = 4

// brokerTimeout is the engine's timeout for a request or a publish. By default clients give up after five seconds.
const brokerTimeout = 10 * time.Second

// drainTimeout is how long Close waits for the publishes that are in flight.
const drainTimeout = time.Second

// Limits on API requests in flight. Each has a goroutine, and a response of up to several MiB.
const (
	maxRequests        = 256
	maxSessionRequests = 32
)

// Service is JetStream on one node. It is safe for concurrent use.
type Service struct {
	port   Port
	sender router.Sender
	log    *slog.Logger
	now    func() time.Time
	ahead  func(now time.Time) time.Duration

	guarded   bool // port checks ACLs
	unguarded Port // the same as port if that checks no ACLs
	allows    config.Authorizer
	quotas    listener.Quotas
	unstored  func(Loss)

	consumers *consumers
	restores  *Restores
	transfers sync.Map // by a transfer's id, by transferSlot, and by restoring

	knowConsumerFeatures func() error
	knowPublishing       func() error   // may be nil
	captures             chan *advisory // waiting for a stream that stores them
	uncaptured           atomic.Int64   // advisories that did not fit there, and are not logged yet

	catalog    atomic.Pointer[catalog]
	rebuilding sync.Mutex // only one goroutine builds the next catalog

	publishes, responses *budget.Pool
	promised             atomic.Int64  // the most that the Takes in flight may return without a reservation
	gets                 *budget.Bytes // counts gets, not bytes
	maxPulls             int64

	bytes          *budget.Bytes // of publishes that are in flight
	requests       *budget.Bytes // counts requests, not bytes
	staging        *budget.Pool  // for atomic batches before their commit
	openBatches    batchCounts
	stored         atomic.Pointer[measured]
	asked, refused atomic.Uint64 // requests of the API so far

	mu      sync.RWMutex  // orders spawn and Close
	closing chan struct{} // closed by Close
	work    sync.WaitGroup
}

var _ router.Service = (*Service)(nil)

// New creates the service of a node. It starts discovering push consumers, and must be closed.
func New(port Port, sender router.Sender, o Options) *Service {
	s := &Service{
		port: port, sender: sender, log: o.Logger, now: o.Now, ahead: o.Ahead, unstored: o.Unstored,
		guarded: o.Unguarded != nil, unguarded: o.Unguarded, allows: o.Allows, quotas: o.Quotas,
		bytes: budget.New(maxBytesInFlight), requests: budget.New(maxRequests), closing: make(chan struct{}),
		knowPublishing: o.KnowPublishing,
		publishes:      o.Requests, responses: o.Responses, staging: budget.NewPool(fitted(o.Requests, 2, maxStagedBytes)),
		gets: budget.New(fitted(o.Responses, nats.MaxPayloadBytes, maxRequests)), maxPulls: fitted(o.Requests, pullBytes, maxPulls),
	}
	if !s.guarded {
		s.unguarded = port
	}
	if s.log == nil {
		s.log = slog.New(slog.DiscardHandler)
	}
	if s.now == nil {
		s.now = time.Now
	}
	if s.unstored == nil {
		s.unstored = func(Loss) {}
	}
	s.startAdvisories(&o)
	s.consumers = newConsumers(s)
	if s.restores = o.Restores; s.restores != nil {
		s.spawn(s.tendCopies)
	}
	return s
}

// Open implements router.Service.
func (s *Service) Open(c router.Client) router.Session {
	return &session{
		s: s, client: c, who: c.Who(), own: router.Own(c.Who()), requests: budget.New(maxSessionRequests),
		publisher: publisher{s: s, client: c, bytes: budget.New(maxSessionBytes), account: s.publishes.Account(clientName(c.Who()))},
	}
}

// Close implements router.Service. It returns when no goroutine of the service is left, and may be called again.
func (s *Service) Close() {
	s.mu.Lock()
	first := !s.closed()
	if first {
		close(s.closing)
	}
	s.mu.Unlock()
	if first {
		s.consumers.close()
	}
	s.work.Wait()
	// The whole budget is free when the last publish is answered.
	last, cancel := context.WithTimeout(context.Background(), drainTimeout)
	defer cancel()
	if _, ok := s.bytes.Take(last.Done(), maxBytesInFlight); ok {
		s.bytes.Give(maxBytesInFlight)
	}
}

func (s *Service) closed() bool {
	select {
	case <-s.closing:
		return true
	default:
		return false
	}
}

// spawn runs f on a goroutine that Close waits for. It reports false, and runs nothing, once the service closes.
func (s *Service) spawn(f func()) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.closed() {
		return false
	}
	s.work.Go(f)
	return true
}

// deadline returns the deadline for a broker request made now.
func (s *Service) deadline() time.Time { return s.now().Add(brokerTimeout) }

func (s *Service) wall() time.Time { return medianclock.At(s.now(), s.ahead) }

// await turns an asynchronous broker request into a blocking call. It ends early when the service closes.
func await[A any](s *Service, ask func(done func(A, error))) (A, error) { return launch(s, ask)() }

// launch is await in two steps: it sends the request now, and the returned function waits for it, once.
func launch[A any](s *Service, ask func(done func(A, error))) (wait func() (A, error)) {
	type result struct {
		answer A
		err    error
	}
	results := make(chan result, 1)
	ask(func(a A, err error) { results <- result{a, err} })
	return func() (A, error) {
		select {
		case r := <-results:
			return r.answer, r.err
		case <-s.closing:
			var none A
			return none, errUnavailable
		}
	}
}

// call is await for a request of broker.Streams. It retries while the partition has no leader, as just after its creation,
// because the broker of a single node does not.
func call[Q, A any](r *request, st *streamView, intent func(broker.At, Q, func(A, error)), q Q) (A, error) {
	policy := backoff.Policy{Min: time.Millisecond, Max: 100 * time.Millisecond}
	at := st.at(r.who, r.s.deadline())
	for delay := policy.Min; ; delay = policy.Next(delay) {
		answer, err := await(r.s, func(done func(A, error)) { intent(at, q, done) })
		if code := fault.CodeOf(err); code != fault.NotLeader && code != fault.LeaderNotAvailable || r.s.now().Add(delay).After(at.Deadline) {
			return answer, err
		}
		select {
		case <-time.After(delay):
		case <-r.s.closing:
			return answer, err
		}
	}
}
