package relay

import (
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/query"
)

func encodeQueryRow(now func() time.Time) func(any) ([]byte, error) {
	return func(m any) ([]byte, error) {
		q := m.(queryRow)
		g, w := &q.Get, writer{make([]byte, 0, 128)}
		w.who(q.Who)
		for _, s := range [...]string{g.App, g.Store, g.KeyFormat, g.ValueFormat, string(g.Row), string(g.Owner)} {
			w.text(s)
		}
		w.number(int64(g.Kind))
		w.number(int64(g.Partition))
		w.left(q.Deadline, now())
		return w.b, nil
	}
}

func decodeQueryRow(now func() time.Time) func([]byte) (any, error) {
	return func(b []byte) (any, error) {
		r := reader{b: b}
		q := queryRow{Who: r.who()}
		g := &q.Get
		g.App, g.Store, g.KeyFormat, g.ValueFormat = r.text(), r.text(), r.text(), r.text()
		g.Row, g.Owner = r.raw(r.count()), r.raw(r.count())
		g.Kind, g.Partition, q.Deadline = plan.StoreKind(r.number()), record.Partition(r.number()), r.left(now())
		return q, r.end()
	}
}

// encodeGot writes a list of one value, or of none.
func encodeGot(m any) ([]byte, error) {
	got := m.(query.Got)
	w := newWriter(32 + len(got.Value))
	w.number(int64(got.Partition))
	w.number(int64(got.Window))
	if !got.Found {
		w.count(0)
	} else {
		w.count(1)
		w.count(len(got.Value))
		w.raw(got.Value)
	}
	return w.b, nil
}

func decodeGot(b []byte) (any, error) {
	r := reader{b: b}
	got := query.Got{Partition: record.Partition(r.number()), Window: time.Duration(r.number())}
	if got.Found = r.count() > 0; got.Found {
		got.Value = r.raw(r.count())
	}
	return got, r.end()
}
