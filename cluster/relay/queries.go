package relay

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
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
	return atTask[query.Got](ctx, r, t.App(g.App), taskOf(t, g.Target, g.Partition, g.Owner), queryRow{who, g, r.deadlineOf(ctx)})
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
	t, first := r.Table(), s.Partition
	if first == query.AnyPartition && s.Of == nil {
		first = max(s.From.Partition, 0)
	}
	return atTask[query.Page](ctx, r, t.App(s.App), taskOf(t, s.Target, first, s.Of), queryPage{who, s, r.deadlineOf(ctx)})
}

// taskOf names the task that has a partition or a key of a state store; "" if there is no such store.
func taskOf(t *placement.Table, of query.Target, p record.Partition, key []byte) string {
	for n, sub := range t.App(of.App).Subs {
		i := slices.IndexFunc(sub.Stores, func(s placement.Store) bool { return s.Name == of.Store })
		if i < 0 {
			continue
		}
		if p == query.AnyPartition {
			spread := 0
			for _, name := range sub.Stores[i].Feeds {
				if topic, ok := t.Topic(name); ok {
					spread = max(spread, len(topic.Partitions))
				}
			}
			p = record.PartitionFor(key, cmp.Or(spread, sub.Tasks, 1))
		}
		return placement.TaskName(n, p)
	}
	return ""
}
