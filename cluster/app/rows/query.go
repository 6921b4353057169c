package rows

import (
	"context"
	"encoding/json"
	"iter"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/query"
)

// Query requests rows of one state store.
type Query struct {
	Querier topology.Querier
	App     string
	Store   plan.StoreJSON
	Key     []byte // nil: a range of keys
	Options []topology.QueryOption

	Lo, Hi       []byte    // Lo ≤ key < Hi, in a store without windows; nil: no bound
	Since, Until time.Time // Since ≤ start < Until, in a store with windows; zero: no bound
}

// Row is a row as bytes. Start and End are zero where the store has no windows.
type Row struct {
	Key, Value []byte
	Time       time.Time
	Partition  record.Partition
	Start, End time.Time
}

// Store finds a state store in an application's graph, which is given as JSON, and lists the names of all stores. If the store
// does not exist, found has no name.
func Store(graph, name string) (found plan.StoreJSON, names []string, err error) {
	var g plan.GraphJSON
	err = json.Unmarshal([]byte(graph), &g)
	see := func(s plan.StoreJSON) {
		names = append(names, s.Name)
		if s.Name == name {
			found = s
		}
	}
	for _, sub := range g.Subs {
		for _, s := range sub.Stores {
			see(s)
		}
	}
	for _, t := range g.Globals {
		see(t.Store)
	}
	return found, names, err
}

// Windowed reports whether the store has windows or sessions.
func (q Query) Windowed() bool {
	return q.Store.Kind == plan.StoreWindow.String() || q.Store.Kind == plan.StoreSession.String()
}

// Rows reads pages lazily, as the caller iterates. It stops after yielding the first error.
func (q Query) Rows(ctx context.Context) iter.Seq2[Row, error] {
	switch q.Store.Kind {
	case plan.StoreWindow.String():
		return q.windows(ctx)
	case plan.StoreSession.String():
		return q.sessions(ctx)
	}
	st := topology.KV[[]byte, []byte](q.Store.Name, rawBytes{}, rawBytes{})
	found := topology.Scan(ctx, between{q.Querier, q.Lo, q.Hi}, q.App, st, q.Options...)
	if q.Key != nil {
		found = func(yield func(topology.Row[[]byte, []byte], error) bool) {
			if r, ok, err := topology.GetRow(ctx, q.Querier, q.App, st, q.Key, q.Options...); ok || err != nil {
				yield(r, err)
			}
		}
	}
	return plain(found, func(k []byte) Row { return Row{Key: k} })
}

func (q Query) windows(ctx context.Context) iter.Seq2[Row, error] {
	st := topology.WindowKV[[]byte, []byte](q.Store.Name, rawBytes{}, rawBytes{})
	found := topology.WindowScan(ctx, q.Querier, q.App, st, q.Since, q.Until, q.Options...)
	if q.Key != nil {
		found = topology.WindowRange(ctx, q.Querier, q.App, st, q.Key, q.Since, q.Until, q.Options...)
	}
	return plain(found, func(k topology.Windowed[[]byte]) Row { return Row{Key: k.Key, Start: k.Start, End: k.End} })
}

func (q Query) sessions(ctx context.Context) iter.Seq2[Row, error] {
	st := topology.SessionKV[[]byte, []byte](q.Store.Name, rawBytes{}, rawBytes{})
	found := topology.SessionScan(ctx, q.Querier, q.App, st, q.Since, q.Until, q.Options...)
	if q.Key != nil {
		found = topology.SessionRange(ctx, q.Querier, q.App, st, q.Key, q.Since, q.Until, q.Options...)
	}
	return plain(found, func(k topology.Session[[]byte]) Row { return Row{Key: k.Key, Start: k.Start, End: k.End} })
}

// plain converts typed rows to Row. keyed creates a Row from a key.
func plain[K any](found iter.Seq2[topology.Row[K, []byte], error], keyed func(K) Row) iter.Seq2[Row, error] {
	return func(yield func(Row, error) bool) {
		for r, err := range found {
			row := keyed(r.Key)
			row.Value, row.Time, row.Partition = r.Value, r.Time, r.Partition
			if !yield(row, err) {
				return
			}
		}
	}
}

// between requests the rows between two keys. Either key may be nil.
type between struct {
	topology.Querier
	lo, hi []byte
}

// QueryPage implements topology.Querier.
func (b between) QueryPage(ctx context.Context, s query.Scan) (query.Page, error) {
	s.Lo, s.Hi = b.lo, b.hi
	return b.Querier.QueryPage(ctx, s)
}

// rawBytes is a serde that passes bytes through unchanged, whatever the store's format is.
type rawBytes struct{}

// Append implements serde.Serde.
func (rawBytes) Append(dst []byte, _ serde.Info, v []byte) ([]byte, error) {
	return append(dst, v...), nil
}

// Decode implements serde.Serde.
func (rawBytes) Decode(b []byte, _ serde.Info) ([]byte, error) { return append([]byte{}, b...), nil }
