package worker

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/cluster/worker/runner"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology/connect"
)

// freshTime is how long a webhook's parsed settings are cached, and so how long a changed secret is still accepted.
const freshTime = 5 * time.Second

// receiver holds parsed settings for one request at a time.
type receiver struct {
	*aclCheck
	generation uint64
	made       time.Time
	isWatched  bool // its chain reports to the slot
	routed     func(ctx context.Context, from, to string) error
}

// Receive implements API. An unauthenticated caller learns only that it is rejected, and the connector's state.
func (w *Worker) Receive(ctx context.Context, name string, r connect.Request) (int, error) {
	d := w.catalog().byName[name]
	if d == nil || d.Way != wayWebhook {
		return 0, fault.New(fault.ResourceNotFound, "there is no webhook %.250q", name)
	}
	if _, linked := w.plugin(d.Plugin); !linked || d.Target != report.Running {
		return 0, notReceiving(name)
	}
	slot, now := w.statusBoard.slot(d, 0), w.ports.Now()
	to, _ := slot.receivers.Get().(*receiver)
	if to == nil || to.generation != d.Generation || now.Sub(to.made) > freshTime {
		to = &receiver{aclCheck: w.newACLCheck(d.owner, nil), generation: d.Generation, made: now, routed: w.routeRecorder(d)}
		to.prepare(d)
		slot.begin(now)
	}
	ctx, cancel := w.request(ctx, requestTime)
	defer cancel()
	var n int
	err := guarded(func() (err error) {
		n, err = w.deliver(ctx, to, slot, r)
		slot.receivers.Put(to)
		return err
	})
	var told *fault.Error
	if err == nil || errors.As(err, &told) {
		return n, err
	}
	slot.fail(now, to.setup.scrub.told(err))
	return 0, w.clientError(notReceiving(name))
}

func notReceiving(name string) error {
	return fault.New(fault.TaskNotRunning, "connector %s takes no records now", name).WithHint("send them again later; its status says why")
}

// deliver returns a *fault.Error for an error that the sender should see, and any other error for the status.
func (w *Worker) deliver(ctx context.Context, p *receiver, slot *slot, r connect.Request) (int, error) {
	s := p.setup
	if len(s.problems) > 0 {
		return 0, errors.New(invalid(s.problems).Error())
	}
	attempt := s.attempt(w.ports.Port, w.task(s, 0, 1))
	attempt.Allow, attempt.Progress, attempt.Routed = p.allow, &slot.progress, p.routed
	records, err := s.plugin.Receive(attempt.Task, r)
	switch {
	case errors.Is(err, connect.ErrNotLetIn):
		return 0, fault.New(fault.AuthenticationFailed, "%w", connect.ErrNotLetIn)
	case err != nil:
		return 0, fault.New(fault.InvalidRecord, "%s", s.scrub.told(err))
	}
	if attempt.Transform != nil {
		if !p.isWatched {
			slot.transforms.Watch(attempt, p.generation)
			p.isWatched = true
		}
		defer slot.transforms.Note()
	}
	if err = p.needKnown(); err == nil {
		err = runner.Deliver(ctx, attempt, records)
	}
	switch {
	case errors.Is(err, runner.ErrTooLarge):
		return 0, fault.New(fault.RecordTooLarge, "%s", s.scrub.told(err))
	case errors.Is(err, connect.ErrFatal) && attempt.Errors.Fatal && !errors.Is(err, serde.ErrUnusable): // otherwise no record is at fault
		return 0, fault.New(fault.InvalidRecord, "%s", s.scrub.told(err))
	case err != nil:
		return 0, errors.New(err.Error())
	}
	slot.fail(time.Time{}, "")
	return len(records), nil
}

// webhookState sums the counters of all nodes. A webhook is not placed, and is shown as one task.
func (w *Worker) webhookState(d *defined, heard map[record.MemberID]told) report.TaskState {
	sum := report.TaskState{State: d.Target, WorkerID: workerID(w.ports.Self)}
	for _, m := range slices.Sorted(maps.Keys(heard)) {
		t := heard[m][d.name][0]
		sum.Records, sum.DeadLetters, sum.Rate = sum.Records+t.Records, sum.DeadLetters+t.DeadLetters, sum.Rate+t.Rate
		sum.Degraded, sum.Warnings = sum.Degraded.Plus(t.Degraded), append(sum.Warnings, t.Warnings...)
		sum.LastError = cmp.Or(sum.LastError, t.LastError)
		if t.LastRecord.After(sum.LastRecord) {
			sum.LastRecord = t.LastRecord
		}
		if t.LastErrorAt.After(sum.LastErrorAt) {
			sum.LastError, sum.LastErrorAt, sum.FailingSince = t.LastError, t.LastErrorAt, t.FailingSince
		}
	}
	if _, linked := w.plugin(d.Plugin); linked && d.Target == report.Running {
		p := w.newACLCheck(d.owner, nil)
		if s := p.prepare(d); len(s.problems) == 0 {
			sum.Warnings = append(sum.Warnings, lossWarnings(w.ports.Port.Table(), s.writes, s.step() != nil)...)
			if err := p.needKnown(); err != nil {
				sum.State, sum.Reason = report.Paused, heldFor(err)
			}
		}
	}
	slices.Sort(sum.Warnings)
	sum.Warnings = slices.Compact(sum.Warnings)
	sum.Degraded.Warnings = int64(len(sum.Warnings))
	return sum
}
