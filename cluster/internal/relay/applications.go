package relay

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// pauseApp is the forwarded form of Applications.PauseApp.
type pauseApp struct {
	Who      broker.Who
	App      string
	Paused   bool
	Deadline time.Time
}

func (q pauseApp) until() time.Time { return q.Deadline }

func (q pauseApp) run(ctx context.Context, p broker.Inner) any {
	return orNil(p.PauseApp(ctx, q.Who, q.App, q.Paused))
}

// PauseApp implements broker.Applications. A node that takes over the tasks of a failed host finds the desired state in the
// metadata table.
func (r *Relay) PauseApp(ctx context.Context, who broker.Who, name string, paused bool) error {
	hosts, taken := r.hosts(r.Table().App(name)), false
	all := atAll[nothing](ctx, r, hosts, pauseApp{who, name, paused, r.deadlineOf(ctx)}, r.hosting(name))
	for _, m := range hosts {
		if err := all[m].err; err != nil && !hostGone(err) {
			return err
		}
		taken = taken || all[m].err == nil
	}
	if taken {
		return nil
	}
	return all[hosts[0]].err
}

// wipeRows is the forwarded form of Applications.WipeRows.
type wipeRows struct {
	Who      broker.Who
	App      string
	Execute  bool
	Deadline time.Time
}

func (q wipeRows) until() time.Time { return q.Deadline }

func (q wipeRows) run(_ context.Context, p broker.Inner) any {
	tasks, err := p.WipeRows(q.Who, q.App, q.Execute)
	return orError(app.Reset{States: tasks}, err)
}

// ResetApp implements broker.Applications. A node that is away keeps its rows, and later detects that their changelogs no longer
// exist.
func (r *Relay) ResetApp(ctx context.Context, who broker.Who, name string, execute bool) (app.Reset, error) {
	done, err := r.Inner.ResetApp(ctx, who, name, execute)
	if fault.CodeOf(err) == fault.UnknownApp { // other nodes may still have rows
		done = app.Reset{App: name, Done: execute, Topics: []string{}, Offsets: []app.Offset{}}
	} else if err != nil {
		return done, err
	}
	others := slices.DeleteFunc(slices.Sorted(maps.Keys(r.Table().Members)), func(m record.MemberID) bool { return m == r.o.Self })
	for m, o := range atAll[app.Reset](ctx, r, others, wipeRows{who, name, execute, r.deadlineOf(ctx)}, r.isAlive) {
		if o.err != nil && !hostGone(o.err) {
			return app.Reset{}, fmt.Errorf("wipe the rows of application %s on node %d: %w", name, m, o.err)
		}
		done.States = append(done.States, o.a.States...)
	}
	if err != nil && len(done.States) == 0 {
		return app.Reset{}, err
	}
	slices.Sort(done.States)
	done.States = slices.Compact(done.States)
	return done, nil
}

// skipRecord is the forwarded form of Applications.SkipRecord.
type skipRecord struct {
	Who        broker.Who
	App, Topic string
	Partition  record.Partition
	At         record.Offset
	Execute    bool
	Deadline   time.Time
}

func (q skipRecord) until() time.Time { return q.Deadline }

func (q skipRecord) run(ctx context.Context, p broker.Inner) any {
	return orError(p.SkipRecord(ctx, q.Who, q.App, q.Topic, q.Partition, q.At, q.Execute))
}

// SkipRecord implements broker.Applications.
func (r *Relay) SkipRecord(
	ctx context.Context, who broker.Who, name, topic string, p record.Partition, at record.Offset, execute bool,
) (app.Skip, error) {
	a := r.Table().App(name)
	sub := slices.IndexFunc(a.Subs, func(s placement.Sub) bool { return slices.Contains(s.Inputs, topic) })
	return atTask[app.Skip](ctx, r, a, placement.TaskName(sub, p), skipRecord{who, name, topic, p, at, execute, r.deadlineOf(ctx)})
}
