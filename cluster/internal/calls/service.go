package calls

import (
	"context"
	"sync"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/security/audit"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/actor/call"
)

// The limits on requests in progress. They leave room for other requests in the gRPC and HTTP listeners.
const (
	MaxRequests    = 3072
	MaxAppRequests = 1024
	maxBytes       = 96 << 20
	maxAppBytes    = 32 << 20
)

// self is who reads and writes the topics of actors. Their callers have no ACLs for those.
var self = caller.Local("actor-calls")

var errClosed = fault.New(fault.Closing, "the node or job is shutting down").WithHint("retry on another")

// Log has the mailboxes and the replies.
type Log interface {
	host.Topics
	host.Records
	TopicID(name string) record.TopicID
	ClusterID() string
	Committed(who caller.Who, group string, parts []host.Partition, deadline time.Time, done func(host.Committed))
}

// Config is what a Service needs.
type Config struct {
	Log    Log
	Stores topology.Querier
	Now    func() time.Time

	// Ahead is how far this node's clock is ahead of the median clock, which gives messages their time. It is nil in a job.
	Ahead func(now time.Time) time.Duration

	// MemoryBytes is the node's share of memory for workers and calls. Charge takes bytes of it for a client's message without waiting,
	// and reports whether they fit. Both are zero in a job, which has only the fixed limits.
	MemoryBytes int64
	Charge      func(who caller.Who, bytes int64) (release func(), ok bool)

	// Audit takes an event for each command of an operator. It does not block, and is nil in a job.
	Audit func(audit.Event)

	// Apps reports the applications, whose operators tell the methods of their actor types. It may block, and may be nil.
	Apps func(caller.Who) []app.Report

	// Decoder returns a function that converts payloads with a schema id to JSON, as far as the client may read the schemas. That
	// function blocks on the registry until the context ends. Decoder is nil in a job.
	Decoder func(context.Context, caller.Who, Authorizer) func(payload []byte) ([]byte, error)

	// RefreshTopics updates the topics of a Log that caches them. It is nil on a node.
	RefreshTopics func(context.Context) error
	// NodeStatus is the status of an application on the nodes. It does not block, and is nil in a job.
	NodeStatus func(app string) call.Status
	// GroupStatus asks the coordinator of an application's group whether it runs, and whether as a job.
	GroupStatus func(ctx context.Context, app string) (status call.Status, job bool, err error)
	// Jobs is nil in a job.
	Jobs Jobs
}

// Service calls actors. It is safe for concurrent use, and has no goroutine while it is idle.
type Service struct {
	c       Config
	open    context.Context
	stop    context.CancelFunc
	running sync.WaitGroup
	meters  meters

	mu     sync.Mutex // also guards the lanes and their requests
	lanes  map[host.Partition]*lane
	groups map[string]cachedStatus
	byApp  map[string]usage
	total  usage
}

type usage struct{ requests, bytes int }

// New returns a service, which must be closed.
func New(c Config) *Service {
	if c.Ahead == nil {
		c.Ahead = func(time.Time) time.Duration { return 0 }
	}
	if c.Charge == nil {
		c.Charge = func(caller.Who, int64) (func(), bool) { return func() {}, true }
	}
	s := &Service{c: c, meters: newMeters(), lanes: map[host.Partition]*lane{}, groups: map[string]cachedStatus{}, byApp: map[string]usage{}}
	s.open, s.stop = context.WithCancel(context.Background())
	return s
}

// Close fails the requests in progress, and waits for the service's goroutines. It is idempotent, and s may be nil.
func (s *Service) Close() {
	if s == nil {
		return
	}
	s.mu.Lock()
	s.stop()
	s.mu.Unlock()
	s.running.Wait()
}

// byteLimits are the bytes of waiting messages, for all applications and for one. They share their memory with the batches of workers.
func (s *Service) byteLimits() (all, app int) {
	if s.c.MemoryBytes == 0 {
		return maxBytes, maxAppBytes
	}
	return int(min(maxBytes, s.c.MemoryBytes/2)), int(min(maxAppBytes, s.c.MemoryBytes/4))
}

// admit counts a request of a client until release is called.
func (s *Service) admit(who caller.Who, app string, bytes int) (release func(), _ error) {
	const hint = "retry with backoff; `millstream app describe` shows whether the application keeps up"
	s.mu.Lock()
	defer s.mu.Unlock()
	allBytes, appBytes := s.byteLimits()
	switch used := s.byApp[app]; {
	case used.requests >= MaxAppRequests || used.bytes+bytes > appBytes:
		return nil, fault.New(fault.TooManyCalls, "%d requests with %d bytes already wait for application %q", used.requests, used.bytes, app).
			WithHint(hint)
	case s.total.requests >= MaxRequests || s.total.bytes+bytes > allBytes:
		return nil, fault.New(fault.TooManyCalls, "%d requests with %d bytes already wait for actors", s.total.requests, s.total.bytes).
			WithHint(hint)
	}
	uncharge, ok := s.c.Charge(who, int64(bytes))
	if !ok {
		return nil, fault.New(fault.TooManyCalls, "the node's memory for workers and calls has no room for %d more bytes", bytes).WithHint(hint)
	}
	s.count(app, 1, bytes)
	return func() {
		uncharge()
		s.mu.Lock()
		defer s.mu.Unlock()
		s.count(app, -1, -bytes)
	}, nil
}

func (s *Service) count(app string, requests, bytes int) {
	s.total = usage{s.total.requests + requests, s.total.bytes + bytes}
	s.byApp[app] = usage{s.byApp[app].requests + requests, s.byApp[app].bytes + bytes}
	if s.byApp[app].requests == 0 {
		delete(s.byApp, app)
	}
}

// ParseTimeout parses the time-out of a request in a text protocol; empty is the default. Error: fault.InvalidRequest.
func ParseTimeout(text string) (time.Duration, error) {
	if text == "" {
		return call.DefaultTimeout, nil
	}
	d, err := time.ParseDuration(text)
	if err != nil || d <= 0 || d > call.MaxTimeout {
		return 0, fault.New(fault.InvalidRequest, "the timeout %.40q is invalid", text).
			WithHint("use a duration such as 5s, up to %s", call.MaxTimeout)
	}
	return d, nil
}
