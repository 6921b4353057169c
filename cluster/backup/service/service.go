package service

import (
	"context"
	"encoding/json"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/cluster/health"
	"github.com/millstream-io/millstream/cluster/observe/fanout"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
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
	Tiering      func() placement.TieringReport
	CopiedAt     func() int64                    // see tiering.Service
	CopiedMs     func() (ms int64, decided bool) // see repair.Service
	ScrubNext    func(record.TopicPartition, record.Offset)
	Define       func(context.Context, []definition.Change) error
	KeepLosses   func([]meta.Loss) error         // on this node, until the metadata can record them
	OwnLosses    func() []meta.Loss              // those that this node keeps
	Deadline     func(context.Context) time.Time // of a request to an actor, by this node's clock
}

// Service is a node's part in backups. It is safe for concurrent use.
type Service struct {
	Ports
	ctx      context.Context
	stop     context.CancelCauseFunc
	running  sync.WaitGroup
	failures atomic.Int64
	activity localActivity

	process     uint64 // random; see archive.NumberBackup
	started     time.Time
	failedRun   atomic.Pointer[failedRun] // nil unless the last scheduled backup has failed
	failedPrune atomic.Pointer[failedRun] // likewise for the prune after it

	verified  atomic.Pointer[placement.BackupVerification] // nil unless this node verifies
	abandoned atomic.Pointer[health.Check]                 // nil unless findAbandoned has found a backup

	mu       sync.Mutex // also orders running.Go before Close
	sessions map[kind]*session
	uploaded map[record.TopicPartition]uploadedLog
}

var errClosing = fault.New(fault.Closing, "the node is shutting down").WithHint("run the command again, at any node")

// Start offers the service to the other nodes, and starts the schedule if there is one.
func Start(p Ports) *Service {
	s := &Service{Ports: p, started: p.Now(), sessions: map[kind]*session{}, uploaded: map[record.TopicPartition]uploadedLog{}}
	s.process = rand.Uint64()
	s.ctx, s.stop = context.WithCancelCause(context.Background())
	p.Nodes.Offer(requestName, s.serve)
	p.Nodes.Offer(activityName, func(context.Context, []byte) ([]byte, error) { return json.Marshal(s.activity.snapshot()) })
	if p.Config.URL != "" {
		s.running.Go(s.findAbandoned)
	}
	if p.Config.Interval > 0 {
		s.running.Go(s.schedule)
		if p.Config.VerifyRate >= 0 {
			s.running.Go(s.verifyInTurn)
		}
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
	defer context.AfterFunc(s.ctx, cancel)()
	if err = do(ctx, store); err != nil && s.ctx.Err() != nil {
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
