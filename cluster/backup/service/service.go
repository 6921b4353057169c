package service

import (
	"context"
	"encoding/json"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/cluster/observe/fanout"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
	"github.com/millstream-io/millstream/state/objectstore"
)

// Ports are the parts of a node that the service uses. All but Remote are required.
type Ports struct {
	Config backup.Config
	Self   record.MemberID
	Logger *slog.Logger
	Now    func() time.Time // by the median clock of the nodes

	Opener objectstore.Opener
	Remote objectstore.Store // of tiered storage
	Logs   state.LogStore
	Memory *budget.Bytes // the share of backups and restores

	Broker       *broker.Broker
	Cluster      broker.Inner
	Directory    broker.Directory
	Nodes        *fanout.Registry
	Replicas     func() broker.LocalReplicas
	IsController func() bool
	Define       func(context.Context, []definition.Change) error
	Deadline     func(context.Context) time.Time // of a request to an actor, by this node's clock
}

// Service is a node's part in backups. It is safe for concurrent use.
type Service struct {
	Ports
	life     context.Context
	stop     context.CancelCauseFunc
	running  sync.WaitGroup
	failures atomic.Int64
	activity localActivity

	started   time.Time
	failedRun atomic.Pointer[failedRun] // nil unless the last scheduled backup has failed

	mu       sync.Mutex // also orders running.Go before Close
	sessions map[kind]*session
	uploaded map[record.TopicPartition]uploadedLog
}

var errClosing = fault.New(fault.Closing, "the node is shutting down").WithHint("run the command again, at any node")

// Start offers the service to the other nodes, and starts the schedule if there is one.
func Start(p Ports) *Service {
	s := &Service{Ports: p, started: p.Now(), sessions: map[kind]*session{}, uploaded: map[record.TopicPartition]uploadedLog{}}
	s.life, s.stop = context.WithCancelCause(context.Background())
	p.Nodes.Offer(requestName, s.serve)
	p.Nodes.Offer(activityName, func(context.Context, []byte) ([]byte, error) { return json.Marshal(s.activity.snapshot()) })
	if p.Config.Interval > 0 {
		s.running.Go(s.schedule)
	}
	return s
}

// Close cancels all work and waits for it. s may be nil.
func (s *Service) Close() {
	if s == nil {
		return
	}
	s.mu.Lock()
	s.stop(errClosing)
	s.mu.Unlock()
	s.running.Wait()
}

// withLocation runs an operation on a location, until ctx ends or the service closes.
func (s *Service) withLocation(ctx context.Context, url string, rate int64, do func(context.Context, objectstore.Store) error) error {
	if err := s.check(url, rate); err != nil {
		return err
	}
	store, err := s.Opener.Open(url)
	if err != nil {
		return err
	}
	defer func() { _ = store.Close() }() // it only releases connections
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.life, cancel)()
	if err = do(ctx, store); err != nil && s.life.Err() != nil {
		return errClosing
	}
	return err
}

// await blocks for a call with a callback.
func await[A any](ctx context.Context, call func(done func(A, error))) (A, error) {
	type result struct {
		value A
		err   error
	}
	r, err := broker.Await(ctx, func(done func(result)) { call(func(value A, err error) { done(result{value, err}) }) })
	if err != nil {
		return r.value, err
	}
	return r.value, r.err
}
