package capture

import (
	"context"
	"slices"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// Describe implements connect.Describer.
func (s *source) Describe(ctx context.Context) ([]connect.TableSample, error) {
	ctx, s.cancel = context.WithCancel(ctx)
	if err := s.db.Connect(ctx, nil); err != nil {
		return nil, err
	}
	ids, err := s.db.Tables(ctx)
	if err != nil || len(ids) == 0 {
		return nil, err
	}
	names := Sorted(ids)
	view, err := s.db.View(ctx, names)
	if err != nil {
		return nil, err
	}
	defer view.Close()
	var samples []connect.TableSample
	for _, name := range names {
		t, err := view.Table(ctx, name)
		if err != nil {
			return nil, err
		}
		t = withNumericText(t)
		t.sample = true
		e := Event{Op: change.OpRead, After: make(Row, len(t.Columns)), Time: s.task.Now(), Origin: view.Origin(t)}
		sample := t.appendRecords(nil, s.settings, e, e.Time)[0]
		samples = append(samples, connect.TableSample{Schema: name.Space, Table: name.Table, Record: sample})
	}
	return samples, nil
}

// withNumericText returns a copy of t whose schemas distinguish numbers without a fixed scale from other text.
func withNumericText(t *Table) *Table {
	marked := *t
	marked.Columns = slices.Clone(t.Columns)
	for i, c := range t.Columns {
		if c.Numeric && c.Schema.Type == data.TypeString {
			marked.Columns[i].Schema = Text(change.NameNumericText).Schema
		}
	}
	return &marked
}
