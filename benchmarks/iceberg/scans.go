package main

import (
	"context"
	"fmt"
	"time"
)

const (
	shortInterval = 10 * time.Millisecond
	scanTurns     = 5 // for each repetition
)

var (
	modes       = []string{"appended", "upserted"}
	scanQueries = []struct{ figure, result string }{{"all_columns_ms", digestSQL}, {"one_column_ms", "sum(quantity)::BIGINT"}}
)

func (b *bench) scans(ctx context.Context) {
	for _, mode := range modes {
		n := b.startNode()
		aged, fresh := n.newTopic(ctx, "aged", mode == "upserted"), n.newTopic(ctx, "fresh", mode == "upserted")
		n.age(ctx, aged)
		n.produce(ctx, fresh, len(aged.versions), func(t *topic) (int, uint32) { return t.records, aged.versions[t.records] })
		n.connect(fresh, b.interval)
		for _, t := range []*topic{aged, fresh} {
			n.settle(ctx, t, b.newCost(n.Pid()))
			n.command(t, "stop")
			b.check(n, tableOf(t), aged)
			b.out.Add("table/"+mode+"/"+t.name, 0, n.shape(t))
		}
		for i := range b.Repetitions * scanTurns {
			for _, t := range []*topic{aged, fresh} {
				b.out.Add("scan/"+mode+"/"+t.name, i, n.scan(t))
			}
		}
		n.close()
	}
}

// age gives a table its commits. An upserted one is first loaded with as many keys as it then gets records.
func (n *node) age(ctx context.Context, t *topic) {
	b, next := n.b, added
	if t.keyed {
		n.produce(ctx, t, b.commits*b.commitRecords, added)
		n.connect(t, b.interval)
		n.settle(ctx, t, b.newCost(n.Pid()))
		next = changed
	}
	n.connect(t, shortInterval)
	client := b.dial(n.Kafka)
	defer client.Close()
	for range b.commits {
		b.produce(ctx, client, t, b.commitRecords, next)
		b.await(ctx, 3*shortInterval, "the records are committed", func() bool { // the connector's offsets follow only once a second
			b.checkStatus(n.HTTP, t.name)
			return n.load(t).Properties.NewestMs >= t.newest.UnixMilli()
		})
	}
}

func (n *node) shape(t *topic) map[string]float64 {
	m := n.load(t)
	last := m.lastSummary()
	return map[string]float64{
		"snapshots": float64(len(m.Snapshots)), "data_files": last.DataFiles, "delete_files": last.DeleteFiles, "table_mb": last.Bytes / 1e6,
		"deleted_percent": 100 * (1 - float64(len(t.versions))/last.Records),
	}
}

func (n *node) scan(t *topic) map[string]float64 {
	figures := map[string]float64{}
	for _, q := range scanQueries {
		began := time.Now()
		_, err := n.duckDB().SQL(fmt.Sprintf("SELECT %s FROM %s", q.result, tableOf(t)))
		n.b.must(err)
		figures[q.figure] = time.Since(began).Seconds() * 1000
	}
	return figures
}
