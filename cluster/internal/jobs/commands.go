package jobs

// A command for a job becomes commands for its responsive instances. A description and a pause go to all of them, a drawing to
// one, and a skip or a query to the owner of its task. All are sent before the first reply is awaited, so they run concurrently.
//
// Example: a request has three keys, in the tasks 0_0, 0_1 and 0_0, and two instances have one task each. rows asks only the owner
// of 0_0, and returns the rows with the indexes 0 and 2. The Port then sends a further request for the second key.
//
// A frozen instance keeps its connection open. So await also watches its statuses, and gives up when those stop.

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/cluster/observe/jobreport"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/query"
)

const (
	// requestTimeout applies to a request without a deadline.
	requestTimeout = 30 * time.Second
	// checkInterval is how often a waiting command checks that its instance still reports.
	checkInterval = 250 * time.Millisecond

	maxBriefReplyBytes = 64 << 10
	maxDrawingBytes    = 2 << 20
)

// pending is a command on its way to an instance.
type pending struct {
	job  string
	to   *instance
	call *call
}

// send passes a command to some instances. Their replies share maxBytes. Each result must be awaited.
func send(ctx context.Context, j *job, to []*instance, c jobreport.Command, maxBytes int) []pending {
	c.TimeoutMs = requestTimeout.Milliseconds()
	if deadline, ok := ctx.Deadline(); ok {
		c.TimeoutMs = time.Until(deadline).Milliseconds() * 9 / 10 // the instance knows better why it takes long
	}
	all := make([]pending, len(to))
	for i, in := range to {
		all[i] = pending{j.name, in, in.channel.send(c, max(maxBytes/len(to), maxBriefReplyBytes))}
	}
	return all
}

// await returns the sanitized reply. The error is fault.TaskNotRunning if the instance is gone.
func (s *Service) await(ctx context.Context, p pending) (reply jobreport.Reply, err error) {
	defer p.to.channel.forget(p.call)
	check := time.NewTicker(checkInterval)
	defer check.Stop()
	for {
		select {
		case r := <-p.call.result:
			if r.err != nil {
				return reply, r.err
			}
			if err := decode(r.reply, p.call.maxBytes, &reply); err != nil {
				return jobreport.Reply{}, err
			}
			return reply, errorOf(reply.Error)
		case <-check.C:
			if in := s.last(p.job).instance(p.to.id); in == nil || in.channel != p.to.channel || !in.responsive(s.c.Now()) {
				return reply, notRunning("instance %d of job %q does not respond", p.to.id, p.job)
			}
		case <-ctx.Done():
			if len(p.call.result) == 0 { // another instance may have used up the time
				return reply, fault.New(fault.RequestTimedOut, "instance %d of job %q has not responded in time", p.to.id, p.job)
			}
		}
	}
}

func (s *Service) call(ctx context.Context, j *job, to *instance, c jobreport.Command, maxBytes int) (jobreport.Reply, error) {
	return s.await(ctx, send(ctx, j, []*instance{to}, c, maxBytes)[0])
}

// execute carries out a command for a whole job. The error is fault.UnknownApp if the job has failed, except for a description.
func (s *Service) execute(ctx context.Context, name string, c jobreport.Command) (r jobreport.Reply, err error) {
	j, e, err := s.find(name)
	if err != nil {
		return r, err
	}
	switch all := j.responsive(s.c.Now()); {
	case c.Describe != nil:
		r.Description, err = s.describe(ctx, j, e, c)
	case e.failed():
		err = fault.New(fault.UnknownApp, "job %q has failed, and no instance of it runs", name).
			WithHint("its description has the error; start it again")
	case len(all) == 0:
		err = notRunning("no instance of job %q responds", name)
	case c.Draw != nil:
		r.Drawing, err = s.draw(ctx, j, all, c)
	case c.Pause != nil:
		err = s.pause(ctx, j, all, c)
	case c.Skip != nil:
		return s.skip(ctx, j, c)
	case len(c.Gets) > 0:
		r.Rows = s.rows(ctx, j, c.Gets)
	case c.Scan != nil:
		r.Page, err = s.page(ctx, j, *c.Scan)
	default:
		err = fault.New(fault.UnsupportedVersion, "the coordinator of job %q does not know this command", name)
	}
	return r, err
}

// draw asks the instance that has reported last, which is the least likely to be frozen.
func (s *Service) draw(ctx context.Context, j *job, all []*instance, c jobreport.Command) ([]byte, error) {
	r, err := s.call(ctx, j, slices.MaxFunc(all, func(a, b *instance) int { return a.heard.Compare(b.heard) }), c, maxDrawingBytes)
	if err != nil {
		return nil, err
	}
	return checkDrawing(j.name, *c.Draw, r.Drawing)
}

// pause succeeds without the instances that go away meanwhile: their successors find the pause in the group's task table.
func (s *Service) pause(ctx context.Context, j *job, all []*instance, c jobreport.Command) error {
	var failed, gone error
	taken := false
	for _, p := range send(ctx, j, all, c, 0) {
		switch _, err := s.await(ctx, p); {
		case err == nil:
			taken = true
		case fault.CodeOf(err) == fault.TaskNotRunning:
			gone = err
		default:
			failed = err
		}
	}
	if taken {
		return failed
	}
	return cmp.Or(failed, gone)
}

func (s *Service) router(j *job) host.Router { return host.RouterFor(s.c.Table(), j.subs()) }

// owner returns the instance that runs a task. For an unknown task it returns any, which serves a global table or explains the error.
func (s *Service) owner(j *job, task string) (*instance, error) {
	now, claims := s.c.Now(), map[string]claim{task: {}}
	j.settle(now, claims)
	switch by, all := claims[task].by, j.responsive(now); {
	case by != nil && by.responsive(now):
		return by, nil
	case by == nil && len(all) > 0:
		return all[0], nil
	}
	return nil, notRunning("the instance that runs task %s/%s does not respond", j.name, task)
}

func (s *Service) skip(ctx context.Context, j *job, c jobreport.Command) (jobreport.Reply, error) {
	at := c.Skip.Record
	to, err := s.owner(j, s.router(j).OfInput(at.Topic, at.Partition))
	if err != nil {
		return jobreport.Reply{}, err
	}
	r, err := s.call(ctx, j, to, c, 0)
	r.Skip.App, r.Skip.Topic, r.Skip.Partition, r.Skip.From = j.name, at.Topic, at.Partition, at.Offset
	return jobreport.Reply{Skip: r.Skip}, err
}

// query sends a query of a store to the owner of a task. The group's ACL is not enough to see the keys that others look up.
func (s *Service) query(ctx context.Context, j *job, task, store string, c jobreport.Command) (jobreport.Reply, error) {
	to, err := s.owner(j, task)
	if err != nil {
		return jobreport.Reply{}, err
	}
	if changelog := j.name + "-" + store + "-changelog"; !to.from.May(access.Read, changelog) {
		return jobreport.Reply{}, fault.New(fault.PolicyViolation, "instance %d of job %q may not serve store %q", to.id, j.name, store).
			WithHint("allow the job's user to read the topic %s", changelog)
	}
	return s.call(ctx, j, to, c, jobreport.MaxReplyBytes)
}

// rows returns the results for the first of gets, and for some others that the same instance has.
func (s *Service) rows(ctx context.Context, j *job, gets []query.Get) []jobreport.Row {
	router, tasks, claims := s.router(j), make([]string, len(gets)), map[string]claim{}
	for i, g := range gets {
		tasks[i] = router.OfGet(g)
		claims[tasks[i]] = claim{}
	}
	j.settle(s.c.Now(), claims)
	var c jobreport.Command
	var rows []jobreport.Row
	for i, g := range gets {
		if g.Target == gets[0].Target && claims[tasks[i]].by == claims[tasks[0]].by {
			c.Gets, rows = append(c.Gets, g), append(rows, jobreport.Row{Index: i})
		}
	}
	r, err := s.query(ctx, j, tasks[0], gets[0].Store, c)
	if err == nil && (len(r.Rows) == 0 || len(r.Rows) > len(rows)) {
		err = fault.New(fault.Unknown, "job %q has responded with %d rows for %d keys", j.name, len(r.Rows), len(rows))
	}
	if err != nil {
		for i := range rows {
			rows[i].Error = jobreport.Words(err)
		}
		return rows
	}
	for i, row := range r.Rows {
		rows[i].Got, rows[i].Error = row.Got, jobreport.Words(errorOf(row.Error))
	}
	return rows[:len(r.Rows)]
}

func (s *Service) page(ctx context.Context, j *job, scan query.Scan) (query.Page, error) {
	scan.MaxBytes = min(scan.MaxBytes, maxElements/2*query.RowOverhead)
	r, err := s.query(ctx, j, s.router(j).OfScan(scan), scan.Store, jobreport.Command{Scan: &scan})
	return r.Page, err
}
