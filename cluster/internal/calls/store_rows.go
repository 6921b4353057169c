package calls

import (
	"context"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/actor/call"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
	"github.com/millstream-io/millstream/topology/query"
)

// rowPageBytes is small, because most readers stop after a few rows.
const rowPageBytes = 128 << 10

// storeRows is the committed rows of one task's system store, for one request. Two reads may see different commits.
type storeRows struct {
	ctx       context.Context
	stores    topology.Querier
	target    query.Target
	partition record.Partition
}

func (s *Service) systemRows(ctx context.Context, t call.Type, p record.Partition) mailbox.Rows {
	return storeRows{ctx, s.c.Stores, systemStore(t), p}
}

// Get implements mailbox.Rows.
func (r storeRows) Get(key []byte) ([]byte, bool, error) {
	got, err := r.stores.QueryRow(r.ctx, query.Get{Target: r.target, Row: key, Partition: r.partition})
	return got.Value, got.Found, err
}

// Range implements mailbox.Rows.
func (r storeRows) Range(lo, hi []byte, reverse bool, visit func(key, row []byte) bool) error {
	scan := query.Scan{Target: r.target, Partition: r.partition, Lo: lo, Hi: hi, Reverse: reverse, MaxBytes: rowPageBytes}
	for {
		page, err := r.stores.QueryPage(r.ctx, scan)
		if err != nil {
			return err
		}
		for _, row := range page.Rows {
			if !visit(row.Key, row.Value) {
				return nil
			}
		}
		if scan.From = page.Next; !page.More {
			return nil
		}
	}
}
