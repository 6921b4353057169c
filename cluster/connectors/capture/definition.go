package capture

// A topic whose records have two different keys is no table: {"id":1} is never replaced or deleted by {"id":1,"n":3}. So the sync
// state has the key of the topic's records, and each change and each read of the catalog is compared with it. After a difference, the
// table is read again after a truncation, or has a warning where a truncation could do harm.

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/origin"
)

// maxFutileSnapshots ends the automatic snapshots of a table whose log or catalog keeps showing another key than its snapshots do.
const maxFutileSnapshots = 3

// Definition is the part of a table's catalog entry that is the same for all databases.
type Definition struct {
	Columns, Key []string
	Unlogged     []string   // the other columns, which the log leaves out
	Partial      []string   // why the log leaves out some of the table's rows or values, each with a remedy
	Unique       [][]string // other sets of columns that no two rows share
	Collations   []string   // unless the table's Facts change with them
	Cascades     []Cascade  // that reach the table, also through other tables
}

// Cascade is a column of a foreign key whose actions change rows without appearing in the log.
type Cascade struct {
	Parent   Name   `json:"parent"`
	Column   string `json:"column"` // of the parent
	OnDelete bool   `json:"on_delete,omitempty"`
	OnUpdate bool   `json:"on_update,omitempty"`
}

// keyNames returns the sorted columns of the records' key. It is not nil.
func (s *Settings) keyNames(t *Table) []string {
	names := []string{}
	places, _ := s.keyOf(t) // the table's records report the error
	for _, i := range places {
		names = append(names, t.Columns[i].Name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// table returns a table without types. It has no key if a key column is not published.
func (d *Definition) table(n Name) *Table {
	t := &Table{Name: n}
	for i, name := range d.Columns {
		if t.Columns = append(t.Columns, Column{Name: name}); slices.Contains(d.Key, name) {
			t.Order = append(t.Order, i)
		}
	}
	if len(t.Order) < len(d.Key) {
		t.Order = nil
	}
	return t
}

// partial returns why the topic, read as a table, may lack rows.
func (s *source) partial(n Name, d *Definition) []string {
	key := s.settings.keyNames(d.table(n))
	inKey := func(columns []string) bool { return len(columns) > 0 && len(union(key, columns)) == len(key) }
	if len(key) == 0 || inKey(d.Key) || slices.ContainsFunc(d.Unique, inKey) {
		return d.Partial
	}
	return append(slices.Clip(d.Partial), "rows with the same message.key.columns replace each other; make those UNIQUE and NOT NULL")
}

// compareDefinition is called when the log has reached the catalog that d is from.
func (s *source) compareDefinition(ctx context.Context, n Name, d *Definition) error {
	if p, partial := s.tables[n], s.partial(n, d); !slices.Equal(p.Cascades, d.Cascades) || !slices.Equal(p.Partial, partial) {
		p.Cascades, p.Partial = d.Cascades, partial
		if err := s.save(ctx, n); err != nil {
			return err
		}
	}
	if err := s.compareColumns(ctx, n, d); err != nil {
		return err
	}
	return s.compareKey(ctx, n, s.settings.keyNames(d.table(n)))
}

// compareKey adopts the first key that it sees of a table that release 0.3.0 has read, or that has had no snapshot.
func (s *source) compareKey(ctx context.Context, n Name, key []string) error {
	p := s.tables[n]
	switch {
	case p == nil || p.Key != nil && slices.Equal(p.Key, key):
		return nil
	case p.Key == nil:
		p.Unread = p.Unread || !s.settings.Snapshots() && p.Request == 0
	default:
		why := fmt.Sprintf("its key has changed from %s to %s", keyText(p.Key), keyText(key))
		s.task.Logger.Warn("table has a new key", "topic", s.settings.Topic(n), "err", why)
		p.Gap, p.NewKey, p.Rekeyed = p.Plus(Gap{Why: why, Removed: true}), true, true
	}
	p.Key = key
	return s.save(ctx, n)
}

// nameKey gives the records of the current event an origin.HeaderKey if they need one.
func (s *source) nameKey(t *Table) {
	if p := s.tables[t.Name]; p == nil || !p.Rekeyed || len(t.key) == 0 {
		return
	}
	names, _ := json.Marshal(t.key) // strings cannot fail to marshal
	for i, r := range s.records {
		s.records[i].Headers = append(slices.Clip(r.Headers), record.Header{Key: origin.HeaderKey, Value: names})
	}
}

func keyText(key []string) string {
	if len(key) == 0 {
		return "none"
	}
	return "(" + strings.Join(key, ", ") + ")"
}

// followsKey reports whether a table with a new key is read again without a request. The migration that changes the key may also have
// renamed a hidden column, which only the catalog shows, and later than the log shows the key.
func (s *source) followsKey(n Name, p *progress) bool {
	return s.truncates() && s.truncationRisk(n) == "" && s.settings.Snapshots() && p.futile < maxFutileSnapshots && !s.hidesColumnOf(n, p)
}

// truncationRisk returns the harm of a truncation that no snapshot of the table repairs, as a clause, or "".
func (s *source) truncationRisk(n Name) string {
	var risks []string
	if s.settings.Skips(change.OpDelete) {
		risks = append(risks, "also removes the rows whose deletes were skipped")
	}
	if len(s.settings.List("transforms")) > 0 { // the other tables may be another connector's
		risks = append(risks, "also empties any table that transforms route to the same topic, until its next snapshot")
	}
	if s.task.Topic != nil {
		if topic, _ := s.task.Topic(s.settings.Topic(n)); topic.Compacted {
			risks = append(risks, "needs cleanup.policy=delete on the topic first")
		}
	}
	return strings.Join(risks, ", and ")
}

// keyDiffers reports whether the topic has records with another key than the table has in the current view.
func (s *source) keyDiffers(p *progress) bool {
	return p.NewKey || p.Key != nil && !slices.Equal(p.Key, s.settings.keyNames(p.table))
}

// takeDefinition is called when a table is read from its first row.
func (s *source) takeDefinition(p *progress, d *Definition) {
	if d == nil {
		return
	}
	key := s.settings.keyNames(p.table)
	p.Rekeyed = p.Rekeyed || s.keyDiffers(p)
	if p.futile++; !p.NewKey || !slices.Equal(key, p.readKey) {
		p.futile = 0
	}
	p.Key, p.readKey, p.NewKey, p.Cascades, p.Partial = key, key, false, d.Cascades, s.partial(p.table.Name, d)
	p.columnState, _ = s.nextColumns(p.table.Name, d)
}

// Cascades returns the foreign keys to a parent by the captured table that they reach, as of the current transaction. The catalog
// may no longer have them. The result is read-only.
func (l *Log) Cascades(parent Name) map[Name][]Cascade {
	s := l.s
	if s.cascades == nil {
		s.cascades = map[Name]map[Name][]Cascade{}
		for n, p := range s.tables {
			for _, c := range p.Cascades {
				if s.cascades[c.Parent] == nil {
					s.cascades[c.Parent] = map[Name][]Cascade{}
				}
				s.cascades[c.Parent][n] = append(s.cascades[c.Parent][n], c)
			}
		}
	}
	return s.cascades[parent]
}

// AddCascade records a foreign key that the current transaction gives to a table.
func (l *Log) AddCascade(ctx context.Context, child Name, c Cascade) error {
	for _, n := range append(Sorted(l.Cascades(child)), child) {
		if p := l.s.tables[n]; p != nil && !slices.Contains(p.Cascades, c) {
			p.Cascades = append(slices.Clip(p.Cascades), c)
			if err := l.s.save(ctx, n); err != nil {
				return err
			}
		}
	}
	return nil
}
