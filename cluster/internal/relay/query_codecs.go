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
		g, w := &q.Get, writer{b: make([]byte, 0, 128)}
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

// encodeQueryRows writes the target once, in front of the first key.
func encodeQueryRows(now func() time.Time) func(any) ([]byte, error) {
	return func(m any) ([]byte, error) {
		q := m.(queryRows)
		w := newWriter(128 + 32*len(q.Gets))
		w.who(q.Who)
		w.left(q.Deadline, now())
		w.count(len(q.Gets))
		for i, g := range q.Gets {
			if i == 0 {
				for _, s := range [...]string{g.App, g.Store, g.KeyFormat, g.ValueFormat} {
					w.text(s)
				}
				w.number(int64(g.Kind))
			}
			w.text(string(g.Row))
			w.text(string(g.Owner))
			w.number(int64(g.Partition))
		}
		return w.b, nil
	}
}

func decodeQueryRows(now func() time.Time) func([]byte) (any, error) {
	return func(b []byte) (any, error) {
		r := reader{b: b}
		q := queryRows{Who: r.who(), Deadline: r.left(now()), Gets: make([]query.Get, min(r.count(), query.MaxGets))}
		var of query.Target
		for i := range q.Gets {
			if i == 0 {
				of = query.Target{App: r.text(), Store: r.text(), KeyFormat: r.text(), ValueFormat: r.text(), Kind: plan.StoreKind(r.number())}
			}
			q.Gets[i] = query.Get{Target: of, Row: r.raw(r.count()), Owner: r.raw(r.count()), Partition: record.Partition(r.number())}
		}
		return q, r.end()
	}
}

// got writes a list of one value, or of none.
func (w *writer) got(got query.Got) {
	w.number(int64(got.Partition))
	w.number(int64(got.Window))
	if !got.Found {
		w.count(0)
		return
	}
	w.count(1)
	w.count(len(got.Value))
	w.raw(got.Value)
}

func (r *reader) got() query.Got {
	got := query.Got{Partition: record.Partition(r.number()), Window: time.Duration(r.number())}
	got.Found = r.count() > 0
	if got.Found {
		got.Value = r.raw(r.count())
	}
	return got
}

func encodeGot(m any) ([]byte, error) {
	got := m.(query.Got)
	w := newWriter(32 + len(got.Value))
	w.got(got)
	return w.b, nil
}

func decodeGot(b []byte) (any, error) {
	r := reader{b: b}
	return r.got(), r.end()
}

func encodeRows(m any) ([]byte, error) {
	all := m.(rowAnswers).All
	w := newWriter(32 * len(all))
	w.count(len(all))
	for _, a := range all {
		w.got(a.Got)
		w.err(a.Err)
	}
	return w.b, nil
}

func decodeRows(b []byte) (any, error) {
	r := reader{b: b}
	all := make([]query.Answer, min(r.count(), query.MaxGets))
	for i := range all {
		all[i] = query.Answer{Index: i, Got: r.got(), Err: r.err()}
	}
	return rowAnswers{all}, r.end()
}
