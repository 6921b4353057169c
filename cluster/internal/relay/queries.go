package relay

import (
	"context"
	"time"

	"github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/topology/query"
)

// queryRow is the forwarded form of Applications.QueryRow.
type queryRow struct {
	Who      broker.Who
	Get      query.Get
	Deadline time.Time
}

func (q queryRow) until() time.Time { return q.Deadline }

func (q queryRow) run(ctx context.Context, p broker.Inner) any {
	return orError(p.QueryRow(ctx, q.Who, q.Get))
}

// QueryRow implements broker.Applications.
func (r *Relay) QueryRow(ctx context.Context, who broker.Who, g query.Get) (query.Got, error) {
	t := r.Table()
	return atTask[query.Got](ctx, r, t.App(g.App), routerOf(t, g.App).OfGet(g), queryRow{who, g, r.deadlineOf(ctx)})
}

// queryPage is the forwarded form of Applications.QueryPage.
type queryPage struct {
	Who      broker.Who
	Scan     query.Scan
	Deadline time.Time
}

func (q queryPage) until() time.Time { return q.Deadline }

func (q queryPage) run(ctx context.Context, p broker.Inner) any {
	return orError(p.QueryPage(ctx, q.Who, q.Scan))
}

// QueryPage implements broker.Applications. A page holds only rows of tasks on one node.
func (r *Relay) QueryPage(ctx context.Context, who broker.Who, s query.Scan) (query.Page, error) {
	t := r.Table()
	return atTask[query.Page](ctx, r, t.App(s.App), routerOf(t, s.App).OfScan(s), queryPage{who, s, r.deadlineOf(ctx)})
}

// routerOf finds the tasks of an application on the nodes.
func routerOf(t *placement.Table, app string) host.Router { return host.RouterFor(t, t.App(app).Subs) }
