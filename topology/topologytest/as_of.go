package topologytest

import (
	"bytes"
	"context"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/query"
)

// StoreAsOf is Store for a topology.VersionedKV store: it returns a key's value at an event time, as topology.GetAsOf does.
func StoreAsOf[K, V any](d *Driver, s topology.Store[K, V], key K, at time.Time) (value V, ok bool) {
	d.t.Helper()
	r, ok, err := topology.GetAsOf(d.t.Context(), anyTask{d}, d.topo.App(), s, key, at)
	if err != nil {
		d.t.Fatalf("topologytest: %v", err)
	}
	return r.Value, ok
}

// anyTask serves the queries of topology.GetAsOf from the first task that has a matching row.
type anyTask struct{ d *Driver }

// QueryRow implements topology.Querier.
func (q anyTask) QueryRow(_ context.Context, g query.Get) (got query.Got, _ error) {
	got.Value, got.Found = q.d.row(g.Store, g.Row)
	return got, nil
}

// QueryPage implements topology.Querier, with one row at most.
func (q anyTask) QueryPage(_ context.Context, s query.Scan) (page query.Page, _ error) {
	for p, rows := range q.d.stores(s.Store) {
		err := rows.Range(s.Lo, s.Hi, s.Reverse, func(key, row []byte) bool {
			page.Rows = []query.Row{{Partition: record.Partition(p), Key: bytes.Clone(key), Value: bytes.Clone(row)}}
			return false
		})
		if err != nil || page.Rows != nil {
			return page, err
		}
	}
	return page, nil
}
