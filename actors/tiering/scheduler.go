package tiering

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/pool"
	"github.com/millstream-io/millstream/partition/offload"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/retention"
	"github.com/millstream-io/millstream/partition/tiered"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/objectstore/segmentfile"
)

const (
	scanEvery = time.Second
	// A job is cancelled after jobTimeout, and a second for each minUploadRate bytes of a segment.
	jobTimeout    = 5 * time.Minute
	minUploadRate = 256 << 10
)

// scheduler is the actor.
type scheduler struct {
	*Service
	ctx  context.Context // of the service
	post func(any)

	partitions map[record.TopicPartition]*ledPartition
	blocked    atomic.Pointer[error] // see offload.Conditions; queued jobs read it when they start
	probe      probe
	topics     deletedTopics
	problem    problem
	totals     offload.Totals
	pace       offload.Pace

	peers            placement.Nodes
	own              ownerCheck
	orders           atomic.Pointer[orders]
	pressureLoggedAt time.Time
	scrubbing        atomic.Pointer[ledPartition] // the partition whose turn it is
	scrubAt          time.Time                    // of the next turn
}

// ledPartition is a tiered partition during one term.
type ledPartition struct {
	leader
	task    *offload.Task
	cancel  context.CancelFunc // not nil while a job owns the task
	beganMs atomic.Int64       // of that job; 0 while it is queued

	status     offload.Status
	committed  int64 // of the view that the status is from
	scrubbedAt time.Time
	suspects   []record.Offset // for the task, once no job owns it
}

type scan struct{}

type scrubNext struct {
	partition record.TopicPartition
	at        record.Offset
}

// finished carries the end of a job to the actor.
type finished func()

func newScheduler(ctx context.Context, s *Service) *scheduler {
	return &scheduler{Service: s, ctx: ctx, partitions: map[record.TopicPartition]*ledPartition{}, totals: s.Totals()}
}

// Receive implements actors.Actor.
func (s *scheduler) Receive(c actors.Context, m any) {
	switch m := m.(type) {
	case actors.Started, scan:
		s.post = c.Post()
		s.scan()
		c.After(scanEvery, scan{})
	case scrubNext:
		if p := s.partitions[m.partition]; p != nil && len(p.suspects) < maxNamed {
			p.suspects = append(p.suspects, m.at)
		}
	case finished:
		m()
	case actors.Stopping:
	default:
		c.Unknown(m)
	}
}

func (s *scheduler) scan() {
	t := s.p.Table()
	if !t.Tiered || s.ctx.Err() != nil {
		return
	}
	s.noteTopics(t)
	s.notePeers(t)
	s.checkAccess(t)
	for tp, p := range s.partitions {
		if p.view() == nil || t.ByID[tp.Topic] == nil {
			if delete(s.partitions, tp); p.cancel != nil {
				p.cancel()
			}
		}
	}
	var metadata *leader
	for r := range s.p.Replicas {
		switch v, topic := r.View.Load(), t.ByID[r.Partition.Topic]; {
		case v == nil || !v.Ready:
		case r.Partition.Topic.IsZero():
			metadata = &leader{r, &s.p, v.Epoch}
		case topic != nil && (topic.Config.Tiering != nil || v.Remote != nil):
			if s.partitions[r.Partition] == nil {
				s.partitions[r.Partition] = s.newPartition(t, leader{r, &s.p, v.Epoch})
			}
		}
	}
	s.noteController(metadata)
	s.giveOrders()
	s.grantScrub()
	s.pace.Update(s.load())
	for _, p := range s.partitions {
		s.advance(p)
	}
	s.removeDeletedTopics(t, metadata)
	s.publish()
}

func (s *scheduler) newPartition(t *placement.Table, l leader) *ledPartition {
	resumed := s.terms[l.Partition] == l.term
	s.terms[l.Partition] = l.term
	return &ledPartition{leader: l, status: offload.Status{Surveying: true}, task: offload.New(offload.Ports{
		ClusterID: t.ClusterID, Partition: l.Partition, Leader: l, Log: s.p.Log, Objects: s.p.Objects,
		NewID: segmentfile.NewID, PageEntries: tiered.PageEntries, Scrub: scrubTimes, Resumed: resumed, Started: s.started,
		Logger: s.p.Logger.With("topic", t.ByID[l.Partition.Topic].Name, "partition", l.Partition.Partition),
	})}
}

// conditions reports false if the term is over or the topic is gone. It is safe for concurrent use.
func (s *scheduler) conditions(l leader) (offload.Conditions, bool) {
	t, v, now := s.p.Table(), l.view(), s.p.Now()
	topic := t.ByID[l.Partition.Topic]
	if v == nil || topic == nil {
		return offload.Conditions{}, false
	}
	o := s.orders.Load()
	return offload.Conditions{
		Keep: o.keep, TakenOver: o.takenOver, Pressed: o.pressed(t, l.Partition), MayScrub: s.mayScrub(l.Partition),
		NowMs: now.Add(-s.p.Ahead(now)).UnixMilli(), View: v, Blocked: *s.blocked.Load(),
		InConflict: o.inConflict, AuditTrigger: o.trigger,
		Settings: t.Version, Tiering: topic.Config.Tiering, DeleteDelayMs: topic.Config.DeleteDelayMs(),
		DeleteOnDisable: topic.Config.DeleteOnDisable(),
		Retention:       retention.Policy{Ms: topic.Config.LogRetentionMs(), Bytes: topic.Config.RetentionBytes},
	}, true
}

// advance queues the next job of a partition, if one is due.
func (s *scheduler) advance(p *ledPartition) {
	c, ok := s.conditions(p.leader)
	if !ok || p.cancel != nil {
		return
	}
	p.task.Suspect(p.suspects)
	p.suspects = nil
	c.Paced = s.pace.Exhausted()
	due := p.task.Due(c)
	if p.status, p.committed = p.task.Status(), c.View.Committed; !due {
		return
	}
	s.pace.Charge(p.task)
	ctx, cancel := context.WithCancel(s.ctx)
	p.cancel = cancel
	var done offload.Totals
	s.submit(s.jobs, func() (err error) {
		done, err = s.run(ctx, p, c.Paced)
		return err
	}, func(err error) {
		cancelled := ctx.Err() != nil
		cancel()
		if p.cancel = nil; cancelled {
			return
		}
		if s.count(done); done.ScrubbedBytes > 0 {
			s.chargeScrub(p, done.ScrubbedBytes)
		}
		if u, ok := errors.AsType[*offload.Unexplained](err); ok && s.own.current().Why == "" {
			s.own.found = conflict{Why: u.Error(), At: u.Modified.Unix()}
			s.checkAccess(s.p.Table())
		}
		if errors.Is(err, fault.StorageError) {
			s.probe.suspect = true
		}
		if err == nil {
			s.advance(p)
		}
	})
}

// run does a job on a worker. It plans anew, because the job may have been queued for long.
func (s *scheduler) run(ctx context.Context, p *ledPartition, paced bool) (offload.Totals, error) {
	c, ok := s.conditions(p.leader)
	if !ok || ctx.Err() != nil {
		return offload.Totals{}, nil
	}
	c.Paced = paced
	timeout := jobTimeout
	if c.Tiering != nil {
		timeout += time.Duration(c.Tiering.SegmentBytes/minUploadRate) * time.Second
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	p.beganMs.Store(s.p.Now().UnixMilli())
	defer p.beganMs.Store(0)
	s.running.Add(1)
	defer s.running.Add(-1)
	return p.task.Run(ctx, c)
}

// submit runs work on a pool, and then done on the actor, also if the pool rejects it or it panics.
func (s *scheduler) submit(on *pool.Pool, work func() error, done func(error)) {
	post := s.post
	err := on.Submit(func() {
		var err error
		defer func() {
			if reason := recover(); reason != nil {
				err = fmt.Errorf("panic: %v", reason)
				s.p.Logger.Error("job panicked", "pool", KindName, "err", err, "stack", string(debug.Stack()))
			}
			post(finished(func() { done(err) }))
		}()
		err = work()
	})
	if err != nil {
		done(err)
	}
}

func (s *scheduler) count(done offload.Totals) {
	s.totals.UploadedBytes += done.UploadedBytes
	s.totals.UploadedSegments += done.UploadedSegments
	s.totals.DeletedObjects += done.DeletedObjects
	s.totals.ScrubbedBytes += done.ScrubbedBytes
	s.totals.Failures += done.Failures
}
