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
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
)

// Port is what the service asks of a member. It must find leaders by itself.
type Port interface {
	broker.Port
	broker.Streams
}

// Options are the settings of a Service. The zero value is usable.
type Options struct {
	Logger *slog.Logger     // nil: nothing is logged
	Now    func() time.Time // nil: time.Now

	// Unguarded is the port behind the guard, where there is one: then every client has a login. It is for the index of subjects,
	// for pumps, and for figures of which a client is told its own part. Nil: nobody is asked.
	Unguarded Port
	// Quotas is charged for what clients get of streams. May be nil.
	Quotas listener.Quotas

	// Unstored is told of each publish that its stream has not taken and that gets no answer: nobody else hears of it. Any goroutine
	// calls it, and it must not block. May be nil.
	Unstored func(Loss)
}

// Loss says why a stream has not taken a publish.
type Loss string

// The reasons.
const (
	LossRefused     Loss = "refused"     // by the stream's rules or limits, or for what the message is
	LossUnavailable Loss = "unavailable" // no leader, or no answer of it: then the message may be stored all the same
)

// APILevel is the newest level of the JetStream API that a request may ask for.
const APILevel = 4

// patience is how long the engine is given for a request or a publish. Clients give up after five seconds, unless told
// otherwise.
const patience = 10 * time.Second

// lastAnswers is how long Close waits for the publishes that are under way.
const lastAnswers = time.Second

// Requests of the API that may be under way at one time. Each has a goroutine, and an answer of up to some MiB.
const (
	mostRequests          = 256
	mostRequestsOfSession = 32
)

// Service is JetStream on one member. It is safe for concurrent use.
type Service struct {
	port   Port
	sender router.Sender
	log    *slog.Logger
	now    func() time.Time

	guarded   bool // port is a guard
	unguarded Port // port, where that is none
	quotas    listener.Quotas
	unstored  func(Loss)

	consumers *consumers

	catalog    atomic.Pointer[catalog]
	rebuilding sync.Mutex // one at a time makes the next catalog

	bytes          *budget.Bytes // of publishes that are under way
	requests       *budget.Bytes // counts requests, not bytes
	stored         atomic.Pointer[measured]
	asked, refused atomic.Uint64 // requests of the API so far

	mu      sync.RWMutex  // orders spawn and Close
	closing chan struct{} // closed by Close
	work    sync.WaitGroup
}

var _ router.Service = (*Service)(nil)

// New makes the service of a member. It begins to look for push consumers, and has to be closed.
func New(port Port, sender router.Sender, o Options) *Service {
	s := &Service{
		port: port, sender: sender, log: o.Logger, now: o.Now, unstored: o.Unstored,
		guarded: o.Unguarded != nil, unguarded: o.Unguarded, quotas: o.Quotas,
		bytes: budget.New(mostBytes), requests: budget.New(mostRequests), closing: make(chan struct{}),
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
	s.consumers = newConsumers(s)
	return s
}

// Open implements router.Service.
func (s *Service) Open(c router.Client) router.Session {
	return &session{
		s: s, client: c, who: c.Who(), own: router.Own(c.Who()), requests: budget.New(mostRequestsOfSession),
		publisher: publisher{s: s, client: c, bytes: budget.New(mostBytesOfSession)},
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
	last, cancel := context.WithTimeout(context.Background(), lastAnswers)
	defer cancel()
	if _, ok := s.bytes.Take(last.Done(), mostBytes); ok {
		s.bytes.Give(mostBytes)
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

// deadline is until when the engine may work on what is asked now.
func (s *Service) deadline() time.Time { return s.now().Add(patience) }

// await turns an intent of the port into a blocking call. It ends early when the service closes.
func await[A any](s *Service, ask func(done func(A, error))) (A, error) { return launch(s, ask)() }

// launch is await in two steps: it asks now, and what it returns waits, once.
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

// call is await for an intent of broker.Streams. It asks again while the partition has no leader, as just after it was made:
// the port of a member that is alone does not.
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
