package repair

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/actors/pool"
	"github.com/millstream-io/millstream/actors/tiering"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/observe/fanout"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/engine"
)

const (
	maxPasses   = 2       // at a time
	maxRequests = 64      // that wait for other nodes at a time
	maxQueued   = 1 << 20 // of either
	watchEvery  = 500 * time.Millisecond

	// The result of a pass stays valid for so many times its duration. So a large log is not read all the time, and a request that
	// has timed out finds the result when it is repeated.
	validFactor = 10
)

// passBackoff paces the passes over a replica that stays damaged.
var passBackoff = backoff.Policy{Min: time.Second, Max: 30 * time.Second}

// Config holds the dependencies of a Service. All fields are required, and only Define, Found and Recheck may block.
type Config struct {
	Self     record.MemberID
	Dir      string // the data directory
	Store    *engine.Store
	Nodes    *fanout.Registry
	Table    func() *placement.Table
	Replicas func() broker.LocalReplicas
	Logger   *slog.Logger
	Define   meta.Define
	Losses   *LossFile
	Metadata record.ReplicaID // the local replica of the metadata log

	AnchorDir string // see tiering.OpenAnchor

	Found    func(id record.ReplicaID, index uint64) // makes the node report a damaged entry
	Recheck  func(record.ReplicaID) (intact bool)    // withdraws the reports of entries that can be read again
	Repaired func(record.ReplicaID)                  // tells a damaged replica that its log is intact
}

// Service repairs the replicas of a running node. It is safe for concurrent use.
type Service struct {
	c                        Config
	ctx                      context.Context // ends with Stop
	cancel                   context.CancelFunc
	passes, requests, copies *pool.Pool
	watching, woken          atomic.Bool

	recording atomic.Bool               // pending losses are being recorded, or the node is starting
	kept      map[record.ReplicaID]bool // of KeepDropped: the replicas that it has returned
	unnamed   []record.ReplicaID        // of KeepDropped: stored logs that no table has named since the start

	anchor      tiering.FileID
	undecidedMs atomic.Int64 // when the files were found copied, until CheckCopy has a verdict
	owesStamp   atomic.Bool  // a copy was found, but not saved, so its stamp is still there
	stamped     atomic.Bool  // the stamp is of this run, so renewing it hides no copy

	anchorOpened, stampWritten lastWrite

	mu   sync.Mutex
	jobs map[record.ReplicaID]*job // the latest of each replica
}

// job is one Pass. Its other fields may be read once done is closed.
type job struct {
	done chan struct{}
	Result
	err                 error
	validUntil, retryAt time.Time
	attempts            int // since the last one that repaired something
}

func (j *job) intact() bool { return j.err == nil && len(j.Lost) == 0 }

func (j *job) finished() bool {
	select {
	case <-j.done:
		return true
	default:
		return false
	}
}

// Open starts responding to other nodes. It blocks on the disk.
func Open(c Config) *Service {
	s := &Service{c: c, jobs: map[record.ReplicaID]*job{}, kept: map[record.ReplicaID]bool{}}
	s.recording.Store(true) // until RecordAccepted: an earlier table may lack the topics
	newPool := func(size int) *pool.Pool {
		return pool.New(pool.Options{Size: size, Limit: maxQueued, OnPanic: func(reason any, stack []byte) {
			c.Logger.Error("job panicked", "pool", "repair", "err", fmt.Sprint(reason), "stack", string(stack))
		}})
	}
	s.passes, s.requests, s.copies = newPool(maxPasses), newPool(maxRequests), newPool(1)
	s.ctx, s.cancel = context.WithCancel(context.Background())
	c.Nodes.Offer(copyReport, reporter(s.copyFor))
	c.Nodes.OfferWaiting(examineReport, reporter(s.examineFor))
	s.openAnchor()
	return s
}

// Stop cancels all work without waiting for it. A nil Service has none.
func (s *Service) Stop() {
	if s != nil {
		s.cancel()
	}
}

// Wait returns when no goroutine is left after Stop, and the stamp is renewed. Closing the store first ends the rewrite of a bucket.
func (s *Service) Wait() {
	if s != nil {
		s.requests.Close()
		s.passes.Close()
		s.copies.Close()
		if s.stamped.Load() {
			s.renewStamp()
			s.stamped.Store(false)
		}
	}
}

// Wake says that a local replica is damaged. It does not block.
func (s *Service) Wake() {
	if s.woken.Store(true); s.watching.CompareAndSwap(false, true) {
		_ = s.requests.Submit(s.watch) // fails only at the end
	}
}

// watch starts passes for as long as a replica with peers is damaged.
func (s *Service) watch() {
	for s.woken.Swap(false) {
		for r := range s.c.Replicas().All() {
			if damaged(r) && len(s.peersOf(r)) > 0 {
				s.woken.Store(true)
				s.start(r, func(last *job) bool { return time.Now().Before(last.retryAt) })
			}
		}
		if backoff.Sleep(s.ctx, watchEvery) != nil {
			return
		}
	}
	if s.watching.Store(false); s.woken.Load() {
		s.Wake()
	}
}

func damaged(r broker.LocalReplica) bool { v := r.View(); return v != nil && v.Damaged }

// peersOf lists the other replicas of a partition. The metadata log has none here: its node is replaced instead.
func (s *Service) peersOf(r broker.LocalReplica) []placement.Replica {
	_, p, _ := s.c.Table().Partition(r.Partition())
	return slices.DeleteFunc(slices.Clone(p.All()), func(o placement.Replica) bool { return o.ID == r.ID() })
}

// start returns the running job of a replica, or the last one if that suffices, or else a new one.
func (s *Service) start(r broker.LocalReplica, suffices func(last *job) bool) *job {
	s.mu.Lock()
	defer s.mu.Unlock()
	last := s.jobs[r.ID()]
	if last != nil && (!last.finished() || suffices(last)) {
		return last
	}
	here := s.c.Replicas()
	maps.DeleteFunc(s.jobs, func(id record.ReplicaID, _ *job) bool { return here.ByID(id) == nil })
	j := &job{done: make(chan struct{})}
	s.jobs[r.ID()] = j
	if err := s.passes.Submit(func() { s.run(r, j, cmp.Or(last, &job{})) }); err != nil {
		j.err = err
		close(j.done)
	}
	return j
}

func (s *Service) run(r broker.LocalReplica, j, last *job) {
	defer close(j.done)
	began, log := time.Now(), s.loggerOf(r)
	j.err, j.retryAt = fmt.Errorf("the repair of %s has panicked", r.Name()), began.Add(passBackoff.Max) // unless Run returns
	j.Result, j.err = Pass{Log: Log{s.c.Store, r.ID()}, Peers: s.copiesFrom(s.peersOf(r))}.Run(s.ctx)
	if j.Repaired > 0 && j.err == nil {
		log.Warn("damaged entries repaired from other replicas", "entries", j.Repaired, "took", time.Since(began))
		s.c.Recheck(r.ID())
	} else if damaged(r) {
		j.attempts = last.attempts + 1
	}
	j.validUntil = time.Now().Add(validFactor * time.Since(began))
	j.retryAt = j.validUntil.Add(passBackoff.Delay(j.attempts))
	switch {
	case s.ctx.Err() != nil:
		return
	case j.err != nil:
		log.Warn("replica not repaired", "err", j.err)
	case j.Unasked != nil:
		log.Warn("the repair of damaged entries waits for another node", "damaged", j.Lost.String(), "err", j.Unasked)
	case len(j.Lost) > 0 && (last.Unasked != nil || !slices.Equal(j.Lost, last.Lost)):
		log.Error("no reachable replica has a usable copy of damaged entries", "damaged", j.Lost.String())
	// A read that began before a repair may report its damage after it. But damage that comes back without being in any entry is left
	// to the balancer, which renews the replica.
	case j.intact() && damaged(r) && (j.attempts <= 1 || !last.intact()):
		if s.c.Recheck(r.ID()) {
			s.c.Repaired(r.ID())
		}
	}
	for _, l := range j.Lost {
		s.c.Found(r.ID(), l.Index)
	}
}

func (s *Service) loggerOf(r broker.LocalReplica) *slog.Logger {
	return s.c.Logger.With("topic", r.TopicName(), "partition", r.Partition().Partition, "replica", uint64(r.ID()))
}
