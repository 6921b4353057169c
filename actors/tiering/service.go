package tiering

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/pool"
	"github.com/millstream-io/millstream/actors/supervise"
	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/offload"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
	"github.com/millstream-io/millstream/state/objectstore"
)

// KindName is the name of the actor kind.
const KindName = "tiering"

// Workers is the most jobs of partitions that run at once. Each holds about 1 MiB of the log, and the buffer of the object store.
const Workers = 8

// Replica is a replica on this node.
type Replica struct {
	Partition record.TopicPartition // zero for the metadata log
	Ref       actors.Ref
	View      *atomic.Pointer[segment.View]
}

// Ports holds the dependencies of the service. Its functions are safe for concurrent use, and do not block.
type Ports struct {
	Self    record.MemberID
	Log     state.LogStore
	Objects objectstore.Store // nil if the node has none
	Logger  *slog.Logger
	Jobs    int // of partitions at once; 0 means Workers

	Dir       string    // for what tells the data directory from its copies; empty for nowhere
	DirID     string    // the same in all copies of the data directory, and in no other directory of the cluster
	TakeOver  time.Time // conflicts with another copy of the cluster are accepted up to then
	ScrubRate int64     // bytes per second; no scrub unless it is positive

	// Space returns the bytes that the log still takes, and the size of its volume. It may be nil.
	Space func() (free, total int64)

	Now      func() time.Time
	Ahead    func(now time.Time) time.Duration // of the clock that gives records their append time
	Table    func() *placement.Table
	Nodes    func() placement.Nodes // the last reports of the other nodes
	Replicas iter.Seq[Replica]

	// HasStream reports whether a partition that this node leads is used as a stream, or has queues.
	HasStream func(record.TopicPartition) bool

	// Ask sends a request to a replica. Unlike the others, it blocks until the response has come or ctx ends.
	Ask func(ctx context.Context, to actors.Ref, deadline time.Time, request any) (partition.Reply, error)
}

// Service is tiered storage on one node. The zero value reports nothing until Start. Its methods are safe for concurrent use, except
// Start and Close.
type Service struct {
	p         Ports
	actor     actors.Ref
	started   time.Time
	jobs      *pool.Pool
	upkeep    *pool.Pool // for the probe, the ownership and deleted topics, which must not wait for uploads
	cancel    context.CancelFunc
	published atomic.Pointer[snapshot]
	running   atomic.Int32 // jobs of partitions

	terms map[record.TopicPartition]record.Epoch // of the last tasks; the actor owns it, and it outlasts a restart of the actor
}

// snapshot is the result of a scan. It is immutable.
type snapshot struct {
	partitions map[record.TopicPartition]offload.Status
	totals     offload.Totals
	report     placement.TieringReport
	copiedAt   int64
}

// Start starts the actor.
func (s *Service) Start(system *actors.System, p Ports) (err error) {
	ctx, cancel := context.WithCancel(context.Background())
	s.p, s.cancel, s.terms = p, cancel, map[record.TopicPartition]record.Epoch{}
	s.started = p.Now()
	s.jobs, s.upkeep = pool.New(pool.Options{Size: cmp.Or(p.Jobs, Workers)}), pool.New(pool.Options{Size: 3})
	system.Register(actors.Kind{
		Name: KindName, Restart: supervise.Replica(), New: func(actors.Identity) actors.Actor { return newScheduler(ctx, s) },
	})
	if s.actor, err = system.Activate(KindName, "node", 1); err != nil {
		return fmt.Errorf("start tiered storage: %w", err)
	}
	return nil
}

// Close cancels the jobs and waits for them.
func (s *Service) Close() {
	if s.cancel != nil {
		s.cancel()
		s.jobs.Close()
		s.upkeep.Close()
	}
}

func (s *Service) last() snapshot {
	if last := s.published.Load(); last != nil {
		return *last
	}
	return snapshot{}
}

// Status returns the progress of a tiered partition that this node leads. It is up to a second old.
func (s *Service) Status(tp record.TopicPartition) (offload.Status, bool) {
	status, ok := s.last().partitions[tp]
	return status, ok
}

// ScrubNext has the scrub of a partition that this node leads read the segment with an offset next. It needs Start, and does not block.
func (s *Service) ScrubNext(tp record.TopicPartition, at record.Offset) {
	s.actor.Tell(scrubNext{tp, at})
}

// Running is how many jobs of partitions run now.
func (s *Service) Running() int { return int(s.running.Load()) }

// Totals returns the counts since the node's start.
func (s *Service) Totals() offload.Totals { return s.last().totals }

// Report returns the node's state for its heartbeat, without HasStore.
func (s *Service) Report() placement.TieringReport { return s.last().report }

// CopiedAt returns the Unix seconds of the last unresolved sign that this node is a copy, or 0. Another store does not resolve one.
func (s *Service) CopiedAt() int64 { return s.last().copiedAt }
