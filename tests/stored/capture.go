package stored

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/capture"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

var (
	items = capture.Name{Space: "shop", Table: "items"}
	tags  = capture.Name{Space: "shop", Table: "tags"}
)

// Shop is a capture.Database whose tables, items and tags, each have the same two rows, and whose log has no changes.
type Shop struct {
	// Attached makes the log report once that tags has changed without rows.
	Attached atomic.Bool
	at       atomic.Uint64
}

// Plugin captures the shop.
func (s *Shop) Plugin() connect.Plugin {
	s.at.Store(1)
	return connect.Plugin{
		Name: "shop-cdc", Doc: "Reads two tables.", Guarantee: connect.ExactlyOnce, Keys: capture.Keys("1"), Changes: true, Snapshots: true,
		Source: func(t connect.Task) connect.Source {
			settings, _ := capture.ReadSettings(t.Config, "schema")
			return capture.NewSource(t, settings, shopSession{s})
		},
	}
}

// shopSession is the capture.Database, and its capture.View.
type shopSession struct{ *Shop }

func (s shopSession) Connect(_ context.Context, from *capture.Point) error {
	if from != nil {
		s.at.Store(max(s.at.Load(), from.At))
	}
	return nil
}

func (s shopSession) Start(context.Context) (capture.Point, error) { return s.Point(), nil }

func (shopSession) Tables(context.Context) (map[capture.Name]string, error) {
	return map[capture.Name]string{items: "1", tags: "2"}, nil
}

func (s shopSession) Inspect(context.Context, []capture.Name) (*capture.Catalog, error) {
	facts := capture.Facts{"columns": "id price"}
	return &capture.Catalog{At: s.at.Load(), Tables: map[capture.Name]capture.Facts{items: facts, tags: facts}}, nil
}

func (shopSession) Compare(context.Context, capture.Name, capture.Facts, capture.Facts) (capture.Gap, error) {
	return capture.Gap{Why: "its stored facts were read wrongly", Removed: true}, nil
}

func (s shopSession) Follow(ctx context.Context, _ capture.Point, to *capture.Log) error {
	for {
		if s.Attached.Swap(false) {
			if err := to.Begin(s.Point()); err != nil {
				return err
			}
			if err := to.Gap(ctx, tags, capture.Gap{Why: "a partition was attached"}); err != nil {
				return err
			}
			s.at.Add(1)
		}
		if err := to.Passed(ctx, s.Point()); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(20 * time.Millisecond):
		}
	}
}

func (s shopSession) View(context.Context, []capture.Name) (capture.View, error) {
	s.at.Add(1)
	return s, nil
}

func (shopSession) Table(_ context.Context, name capture.Name) (*capture.Table, error) {
	id, price := capture.Integer[int32](data.TypeInt32), capture.Decimal(5, 2)
	id.Name, price.Name = "id", "price"
	return &capture.Table{Name: name, Columns: []capture.Column{id, price}, Order: []int{0}, Connector: "shop"}, nil
}

func (shopSession) Scan(_ context.Context, _ *capture.Table, after capture.Row, each func(capture.Row) error) error {
	for _, row := range []capture.Row{{[]byte("1"), []byte("1.50")}, {[]byte("2"), []byte("NaN")}} {
		if after == nil || capture.CompareIntegers(row[0], after[0]) > 0 {
			if err := each(row); err != nil {
				return err
			}
		}
	}
	return nil
}

func (shopSession) Within(_ context.Context, _ *capture.Table, key, last capture.Row) (bool, error) {
	return capture.CompareIntegers(key[0], last[0]) <= 0, nil
}

func (shopSession) Parents(context.Context) (map[capture.Name][]capture.Name, error) { return nil, nil }

func (s shopSession) Point() capture.Point      { return capture.Point{At: s.at.Load()} }
func (shopSession) Origin(*capture.Table) []any { return nil }
func (shopSession) Durable(uint64)              {}
func (shopSession) Figures() map[string]int64   { return nil }
func (shopSession) Warnings() []string          { return nil }
func (shopSession) Close()                      {}

// End is reached at once.
func (shopSession) End(context.Context, bool) (uint64, error) { return 0, nil }
