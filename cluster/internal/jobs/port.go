package jobs

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/app/diagnosis"
	"github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/observe/fanout"
	"github.com/millstream-io/millstream/cluster/observe/jobreport"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/query"
)

// Port adds jobs to the applications of a port that reaches all nodes. It is safe for concurrent use.
type Port struct {
	broker.Inner
	local    *host.Host
	nodes    *fanout.Registry
	reserved func(name string) bool
	now      func() time.Time
}

// NewPort wraps inner. local is the host of the applications on the node of s.
func NewPort(inner broker.Inner, local *host.Host, nodes *fanout.Registry, s *Service) *Port {
	return &Port{Inner: inner, local: local, nodes: nodes, reserved: s.c.Reserved, now: s.c.Now}
}

func (p *Port) isJob(name string) bool {
	_, stored := p.Table().Definition(definitionKind, name)
	return stored && !p.reserved(name)
}

// Apps implements broker.Applications.
func (p *Port) Apps(who broker.Who) []app.Report {
	all := append(p.Inner.Apps(who), p.jobs()...)
	slices.SortStableFunc(all, func(a, b app.Report) int { return cmp.Compare(a.Name, b.Name) })
	return slices.CompactFunc(all, func(a, b app.Report) bool { return a.Name == b.Name })
}

// ListApps implements broker.Applications.
func (p *Port) ListApps(who broker.Who) []app.Listing { return host.Listings(p.Apps(who)) }

// App implements broker.Applications.
func (p *Port) App(who broker.Who, name string) (app.Report, error) {
	if !p.isJob(name) {
		return p.Inner.App(who, name)
	}
	for _, r := range p.jobs() {
		if r.Name == name {
			return r, nil
		}
	}
	return app.Report{}, unknownJob(name)
}

// DescribeApp implements broker.Applications. Only here are all tasks known, so it adds skew and findings for every application.
func (p *Port) DescribeApp(ctx context.Context, who broker.Who, name string, countRows bool) (d app.Description, err error) {
	if p.isJob(name) {
		d, err = p.describeJob(ctx, who, name, countRows)
	} else {
		d, err = p.Inner.DescribeApp(ctx, who, name, countRows)
	}
	diagnosis.Explain(&d)
	return d, err
}

func (p *Port) describeJob(ctx context.Context, who broker.Who, name string, countRows bool) (app.Description, error) {
	r, err := p.command(ctx, name, jobreport.Command{Describe: &jobreport.Describe{CountRows: countRows}})
	d := r.Description
	if err == nil && len(d.Subs) == 0 { // no instance has said how far it is
		e, _ := storedEntry(p.Table(), name)
		d.LagRecords, err = p.local.Lag(ctx, who, name, e.Inputs)
	}
	return d, err
}

// DrawApp implements broker.Applications.
func (p *Port) DrawApp(who broker.Who, name, form string) (string, error) {
	if !p.isJob(name) {
		return p.Inner.DrawApp(who, name, form)
	}
	ctx, cancel := context.WithTimeout(context.Background(), describeTimeout)
	defer cancel()
	r, err := p.command(ctx, name, jobreport.Command{Draw: &form})
	return string(r.Drawing), err
}

// PauseApp implements broker.Applications.
func (p *Port) PauseApp(ctx context.Context, who broker.Who, name string, paused bool) error {
	if !p.isJob(name) {
		return p.Inner.PauseApp(ctx, who, name, paused)
	}
	return whileChanging(ctx, func(ctx context.Context) error {
		_, err := p.command(ctx, name, jobreport.Command{Pause: &paused})
		return err
	})
}

// SkipRecord implements broker.Applications. Only a member can commit for a group, so the node stores the skip itself only when the
// job's group is empty.
func (p *Port) SkipRecord(
	ctx context.Context, who broker.Who, name, topic string, n record.Partition, at record.Offset, execute bool,
) (s app.Skip, err error) {
	if !p.isJob(name) {
		return p.Inner.SkipRecord(ctx, who, name, topic, n, at, execute)
	}
	c := jobreport.Command{Skip: &jobreport.Skip{Record: app.Offset{Topic: topic, Partition: n, Offset: at}, Execute: execute}}
	err = whileChanging(ctx, func(ctx context.Context) error {
		r, err := p.command(ctx, name, c)
		if s = r.Skip; fault.CodeOf(err) == fault.UnknownApp {
			e, _ := storedEntry(p.Table(), name)
			s, err = p.Inner.SkipRecord(ctx, who, name, topic, n, at, execute)
			s.DeadLetter = e.DeadLetter
		}
		return err
	})
	return s, err
}

// whileChanging repeats a request while instances start, end or reconnect, for as long as it takes to notice a dead one.
func whileChanging(ctx context.Context, request func(context.Context) error) error {
	ctx, cancel := bounded(ctx)
	defer cancel()
	for began := time.Now(); ; {
		err := request(ctx)
		changing := fault.CodeOf(err) == fault.TaskNotRunning || fault.CodeOf(err) == fault.NonEmptyGroup
		if !changing || time.Since(began) > deadAfter+failoverTime || backoff.Sleep(ctx, retryPause) != nil {
			return err
		}
	}
}

// ResetApp implements broker.Applications. A reset also forgets a failed job.
func (p *Port) ResetApp(ctx context.Context, who broker.Who, name string, execute bool) (app.Reset, error) {
	r, err := p.Inner.ResetApp(ctx, who, name, execute)
	if err == nil && execute && p.isJob(name) {
		_ = p.ForgetJob(ctx, who, name) // the reset is complete, and at worst the job stays listed as failed
	}
	return r, err
}

// ForgetJob implements broker.Applications.
func (p *Port) ForgetJob(ctx context.Context, who broker.Who, name string) error {
	if !p.isJob(name) {
		return p.Inner.ForgetJob(ctx, who, name)
	}
	ctx, cancel := bounded(ctx)
	defer cancel()
	was, _ := p.Table().Definition(definitionKind, name)
	_, err := p.forward(ctx, forwarded{Job: name, Forget: true})
	for err == nil { // until this node's listing agrees
		if is, stored := p.Table().Definition(definitionKind, name); !stored || is.Version != was.Version {
			break
		}
		err = backoff.Sleep(ctx, retryPause)
	}
	return err
}

// QueryRow implements broker.Applications.
func (p *Port) QueryRow(ctx context.Context, who broker.Who, g query.Get) (query.Got, error) {
	if !p.isJob(g.App) {
		return p.Inner.QueryRow(ctx, who, g)
	}
	a := p.someRows(ctx, []query.Get{g}, []int{0})[0]
	return a.Got, a.Err
}

// QueryRows implements broker.Applications.
func (p *Port) QueryRows(ctx context.Context, who broker.Who, gets []query.Get) iter.Seq[[]query.Answer] {
	if len(gets) == 0 || !p.isJob(gets[0].App) {
		return p.Inner.QueryRows(ctx, who, gets)
	}
	return func(yield func([]query.Answer) bool) {
		open, done := make([]int, len(gets)), make([]bool, len(gets))
		for i := range open {
			open[i] = i
		}
		for len(open) > 0 {
			part := p.someRows(ctx, gets, open)
			for _, a := range part {
				done[a.Index] = true
			}
			if open = slices.DeleteFunc(open, func(i int) bool { return done[i] }); !yield(part) {
				return
			}
		}
	}
}

// maxKeyBytes is about the size at which a request for rows takes no further key.
const maxKeyBytes = 128 << 10

// someRows returns the results for at least one of the gets with the given indexes.
func (p *Port) someRows(ctx context.Context, gets []query.Get, indexes []int) (part []query.Answer) {
	var c jobreport.Command
	for n, bytes := 0, 0; n < min(len(indexes), query.MaxGets) && bytes < maxKeyBytes; n++ {
		g := gets[indexes[n]]
		g.Target = gets[0].Target
		c.Gets, bytes = append(c.Gets, g), bytes+len(g.App)+len(g.Store)+len(g.Row)+len(g.Owner)
	}
	r, err := p.command(ctx, gets[0].App, c)
	if err != nil {
		for _, i := range indexes[:len(c.Gets)] {
			part = append(part, query.Answer{Index: i, Err: err})
		}
		return part
	}
	for _, row := range r.Rows {
		part = append(part, query.Answer{Index: indexes[row.Index], Got: row.Got, Err: jobreport.Err(row.Error)})
	}
	return part
}

// QueryPage implements broker.Applications. A page holds only rows of tasks of one instance.
func (p *Port) QueryPage(ctx context.Context, who broker.Who, s query.Scan) (query.Page, error) {
	if !p.isJob(s.App) {
		return p.Inner.QueryPage(ctx, who, s)
	}
	r, err := p.command(ctx, s.App, jobreport.Command{Scan: &s})
	return r.Page, err
}
