package jobs

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/cluster/app/trace"
	"github.com/millstream-io/millstream/cluster/observe/jobreport"
)

// How long instances may take for a description without row counts, and for traces. The result then names those that are missing.
const (
	describeTimeout = 5 * time.Second
	traceTimeout    = 1500 * time.Millisecond
)

// The limits of the replies of all instances together.
const (
	maxDescriptionBytes = 8 << 20
	maxTraceBytes       = 512 << 10
	maxAllTraceBytes    = 4 << 20 // of all jobs, as JSON; the traces of the node's own tasks are in the same message
)

func (s *Service) report(j *job, e entry, smooth bool) app.Report {
	if e.failed() {
		return e.report(j.name)
	}
	return j.report(s.c.Now(), e, smooth)
}

// Sampled is a job as the live feed needs it. Its counters rise steadily, and count from when this node became its coordinator.
type Sampled struct {
	app.Report
	Globals []string // the topics of its global tables
}

// Sample reports the jobs of this coordinator, ascending by name. It does not block.
func (s *Service) Sample() (all []Sampled) {
	for _, d := range s.c.Table().Definitions[definitionKind] {
		j, e, err := s.find(d.Name)
		if err != nil {
			continue
		}
		is := Sampled{Report: s.report(j, e, true)}
		if running := j.responsive(s.c.Now()); len(running) > 0 {
			is.Globals = running[0].status.Globals
		}
		all = append(all, is)
	}
	return all
}

// describe merges the descriptions of the instances. The tasks of one that gives none are shown as in its last status.
func (s *Service) describe(ctx context.Context, j *job, e entry, c jobreport.Command) (app.Description, error) {
	if !c.Describe.CountRows {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, describeTimeout)
		defer cancel()
	}
	now, r := s.c.Now(), s.report(j, e, false)
	d := app.Description{Job: r.Job, Tasks: make([]app.TaskDetail, len(r.Tasks))}
	for i, t := range r.Tasks {
		d.Tasks[i] = app.TaskDetail{Task: t, Inputs: []app.Input{}}
	}
	var incomplete error
	for _, p := range send(ctx, j, j.responsive(now), c, maxDescriptionBytes) {
		h := p.to.host(now)
		if reply, err := s.await(ctx, p); err != nil {
			h.Error, incomplete = err.Error(), err
		} else {
			reply.Description.Name = j.name
			h.CaughtUp = host.AddDescription(&d, reply.Description)
			addTasks(&d, p.to, reply.Description.Tasks)
		}
		d.Hosts = append(d.Hosts, h)
	}
	if c.Describe.CountRows && incomplete != nil {
		return app.Description{}, incomplete
	}
	for i := range j.instances {
		h := j.instances[i].host(now)
		if h.Error != "" && !slices.ContainsFunc(d.Hosts, func(listed app.Host) bool { return listed.Member == h.Member }) {
			d.Hosts = append(d.Hosts, h)
		}
	}
	for _, t := range d.Tasks {
		d.LagRecords += t.LagRecords
	}
	if hasBlockedActors := d.State == app.Failed; !hasBlockedActors || r.Job.State != app.Running {
		d.State = r.Job.State
	}
	d.Name, d.Subs, d.Stores = j.name, orEmpty(d.Subs), orEmpty(d.Stores)
	return d, nil
}

func (in *instance) host(now time.Time) app.Host {
	return app.Host{
		Member: in.id, Workers: in.status.Workers, Fingerprint: in.status.Fingerprint, Address: in.from.Host, Error: in.problem(now),
	}
}

// addTasks replaces the tasks of d by an instance's details of the same attempts, or of newer ones.
func addTasks(d *app.Description, from *instance, tasks []app.TaskDetail) {
	for _, t := range tasks {
		i, known := slices.BinarySearchFunc(d.Tasks, t, func(a, b app.TaskDetail) int { return cmp.Compare(a.Task.Task, b.Task.Task) })
		if known && t.Member == from.id && t.Epoch >= d.Tasks[i].Epoch {
			t.Inputs, t.LagRecords = orEmpty(t.Inputs), min(max(t.LagRecords, 0), maxCount/maxTasks)
			d.Tasks[i] = t
		}
	}
}

func orEmpty[T any](all []T) []T {
	if all == nil {
		return []T{}
	}
	return all
}

// Traces responds for each instance of those requested applications that are jobs of this coordinator. It blocks on them.
func (s *Service) Traces(ctx context.Context, q trace.Request) (all []trace.Response) {
	ctx, cancel := context.WithTimeout(ctx, traceTimeout)
	defer cancel()
	names := q.Apps
	q.Apps = nil // a job must not learn of other applications
	var asked []pending
	for _, name := range names {
		if j, _, err := s.find(name); err == nil {
			asked = append(asked, send(ctx, j, j.responsive(s.c.Now()), jobreport.Command{Trace: &q}, maxTraceBytes)...)
		}
	}
	room := maxAllTraceBytes
	for _, p := range asked {
		reply, err := s.await(ctx, p)
		t := boundedTrace(reply.Trace)
		text, _ := json.Marshal(t) // it has no floats
		if len(text) > room {
			err = fmt.Errorf("the traces of instance %d of job %q are too large", p.to.id, p.job)
		}
		if err != nil {
			t, text = trace.Response{Error: shorten(err.Error(), maxNameBytes)}, nil
		}
		t.App, t.Instance = p.job, p.to.id
		all, room = append(all, t), room-len(text)
	}
	return all
}

func boundedTrace(t trace.Response) trace.Response {
	t.Newest, t.LeftMs = first(t.Newest, 2*trace.MaxRecent), min(max(t.LeftMs, 0), trace.While.Milliseconds())
	if r := t.Record; r != nil {
		r.Steps, r.Stores, r.Outputs = orEmpty(r.Steps), orEmpty(r.Stores), orEmpty(r.Outputs)
	}
	return t
}
