package partitiontest

import (
	"context"
	"errors"
	"iter"
	"log/slog"
	"slices"
	"time"

	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/erasure"
	"github.com/millstream-io/millstream/partition/offload"
	"github.com/millstream-io/millstream/partition/retention"
	"github.com/millstream-io/millstream/partition/tiered"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/objectstore/segmentfile"
)

// offloader runs the offload.Task of one term. A job is a coroutine that the loop resumes, so other events happen during each of its
// requests. A deposed leader finishes its job.
type offloader struct {
	h        *host
	term     record.Epoch
	task     *offload.Task
	settings int // the version of the metadata that the host knows

	next  func() (struct{}, bool)
	stop  func()
	yield func(struct{}) bool
}

var errStopped = fault.New(fault.Closing, "the run is over")

func (s *tiering) startOffloader(h *host) {
	o := &offloader{h: h, term: h.view.Epoch, settings: s.c.rng.IntN(len(s.enabled))}
	o.task = offload.New(offload.Ports{
		ClusterID: simulatedCluster, Leader: o, Log: h.store, Objects: &s.objects, NewID: segmentfile.NewID,
		PageEntries: s.pageEntries, Logger: slog.New(slog.DiscardHandler), Scrub: offload.ScrubTimes{PassMs: 5000, RecheckMs: 500},
		Resumed: slices.ContainsFunc(s.offloaders, func(earlier *offloader) bool { return earlier.term == o.term }),
	})
	s.offloaders = append(s.offloaders, o)
	h.live(0, o.scan)
}

func (o *offloader) scan() {
	c, s, v := o.h.c, o.h.c.tiering, o.h.view
	if v == nil || !v.Ready || v.Epoch != o.term {
		return
	}
	if c.chance(0.5) {
		o.settings = len(s.enabled) - 1
	}
	conditions := offload.Conditions{
		NowMs: c.now.UnixMilli(), View: s.misreport(v), Settings: uint64(o.settings), DeleteDelayMs: s.deleteDelayMs, DeleteOnDisable: true,
		Retention: retention.Policy{Ms: c.topic.RetentionMs, Bytes: c.topic.RetentionBytes},
		MayScrub:  c.chance(0.5), Pressed: s.faulty(0.05), Keep: s.faulty(0.1),
	}
	if s.enabled[o.settings] {
		conditions.Tiering = &s.settings
	} else if c.o.Break == DisableStale {
		conditions.Settings = 1 << 20
	}
	if !o.task.Due(conditions) {
		o.h.live(c.between(50*time.Millisecond, 400*time.Millisecond), o.scan)
		return
	}
	o.next, o.stop = iter.Pull(func(yield func(struct{}) bool) {
		o.yield = yield
		if _, err := o.task.Run(context.Background(), conditions); err != nil {
			c.reached["offload-failed"]++
			if _, ok := errors.AsType[*offload.Unexplained](err); ok && c.o.Break != SweepListed {
				c.history.fail("P15", "the only history is taken for a copy: %v", err)
			}
		}
		o.h.live(c.between(0, time.Millisecond), o.scan)
	})
	o.resume()
}

func (o *offloader) resume() {
	s := o.h.c.tiering
	s.running = o
	o.next()
	s.running = nil
}

// sleep suspends the job. It never continues if the host crashes meanwhile.
func (o *offloader) sleep(d time.Duration) error {
	if o.h.live(d, o.resume); !o.yield(struct{}{}) {
		return errStopped
	}
	return nil
}

// ask suspends the job until the replica replies. A few requests are delayed past their time-out, and take effect later.
func (o *offloader) ask(request func(partition.ReqID) partition.Input) partition.Reply {
	h, reply := o.h, partition.Reply{Err: errStopped}
	if h.c.tiering.faulty(0.03) {
		h.live(h.c.between(0, 2*time.Second), func() { h.ask(request, func(partition.Reply) {}) })
		return partition.Reply{Err: fault.New(fault.RequestTimedOut, "no response")}
	}
	h.live(h.c.between(0, 5*time.Millisecond), func() {
		h.ask(request, func(r partition.Reply) {
			reply = r
			h.live(0, o.resume)
		})
	})
	o.yield(struct{}{})
	return reply
}

func (o *offloader) deadline() time.Time { return o.h.c.now.Add(2 * time.Second) }

// Change implements offload.Leader.
func (o *offloader) Change(_ context.Context, change tiered.Change) (*tiered.List, error) {
	if o.h.c.o.Break == KeepErased && len(change.Erased) > 0 && len(change.Segments) > 0 && change.Segments[0].End <= o.h.view.Remote.End() {
		change.Segments = nil
	}
	reply := o.ask(func(req partition.ReqID) partition.Input {
		return partition.ChangeRemote{Req: req, Epoch: o.term, Change: change, Deadline: o.deadline()}
	})
	if reply.Err != nil {
		return nil, reply.Err
	}
	return o.h.view.Remote, nil
}

// Trim implements offload.Leader.
func (o *offloader) Trim(_ context.Context, to record.Offset) error {
	o.h.c.reached["remote-expired"]++
	return o.ask(func(req partition.ReqID) partition.Input {
		return partition.Trim{Req: req, To: to, Deadline: o.deadline()}
	}).Err
}

// PendingErasures implements offload.Leader.
func (o *offloader) PendingErasures(context.Context) (erasure.List, error) {
	reply := o.ask(func(req partition.ReqID) partition.Input {
		return partition.Query{Req: req, Question: partition.PendingErasures{}, Deadline: o.deadline()}
	})
	orders, _ := reply.Answer.(erasure.List)
	return orders, reply.Err
}

// Confirm implements offload.Leader.
func (o *offloader) Confirm(context.Context) error {
	err := o.ask(func(req partition.ReqID) partition.Input {
		return partition.Query{Req: req, Question: partition.Leads{}, Deadline: o.deadline()}
	}).Err
	if err == nil && o.h.view.Epoch != o.term {
		return fault.New(fault.NotLeader, "term %d is over", o.term)
	}
	return err
}
