package broker

import (
	"cmp"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/remotelog"
	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// errAbandoned ends a logJob whose caller no longer waits.
var errAbandoned = errors.New("the read of the object store was canceled")

// logJob reads a log on the disk pool, and leaves the pool whenever it has to wait for the object store.
type logJob struct {
	b        *Broker
	deadline time.Time
	step     func() remotelog.Status // may block on the disk; repeated while it is pending
	done     func(error)             // runs once

	waited  bool
	gone    atomic.Bool
	endWait atomic.Pointer[func(error)]
}

func (j *logJob) submit() {
	if err := j.b.c.Submit(j.run); err != nil {
		j.done(busy(err))
	}
}

func (j *logJob) run() {
	var s remotelog.Status
	returned := false
	defer func() {
		switch {
		case !returned: // the pool reports the panic, but the client gets its response first
			j.done(brokenRead())
		case !s.Pending || s.Err != nil && j.waited:
			j.done(s.Err)
		default:
			j.await(s)
		}
	}()
	s = j.step()
	returned = true
}

// await continues when a load ends, and fails shortly before the deadline, so that the reason reaches the caller.
func (j *logJob) await(s remotelog.Status) {
	j.waited = true
	var once sync.Once
	end := func(err error) {
		once.Do(func() {
			if err == nil {
				j.submit()
			} else {
				j.done(err)
			}
		})
	}
	j.endWait.Store(&end)
	timer := time.AfterFunc(j.b.by(j.deadline).Sub(j.b.c.Now())*9/10, func() {
		end(cmp.Or[error](s.Err, fault.New(fault.RequestTimedOut, "the object store has not responded in time").
			WithHint("retry, and look at `millstream cluster health`")))
	})
	stop := s.Load.Then(func() {
		timer.Stop()
		end(nil)
	})
	if j.gone.Load() {
		timer.Stop()
		stop()
		end(errAbandoned)
	}
}

// abandon ends a wait for the object store with errAbandoned, now or when it begins. Any goroutine may call it.
func (j *logJob) abandon() {
	j.gone.Store(true)
	if end := j.endWait.Load(); end != nil {
		(*end)(errAbandoned)
	}
}

// offloaded checks a read of the disk from an offset on, after it has returned. A view does not keep its entries from being dropped, so
// the read counts only if the offset is still local. If it is remote by now, offloaded returns the view to read it from. Error:
// fault.LeaderNotAvailable if the replica has stopped, so that this is unknown.
func offloaded(used *segment.View, latest *atomic.Pointer[segment.View], from record.Offset) (*segment.View, error) {
	switch now := latest.Load(); {
	case now == nil && !used.Remote.Empty():
		return nil, replicaStopped()
	case now != nil && now.LogStart > max(from, used.LogStart, now.Earliest()):
		return now, nil
	}
	return nil, nil
}

func replicaStopped() error {
	return fault.New(fault.LeaderNotAvailable, "the partition has stopped on this node").WithHint("retry in a moment")
}
