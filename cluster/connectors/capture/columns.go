package capture

// Records name their columns. After "DROP a" and "ADD a" the table has nulls, while its records still have the old values under that
// name. Likewise, records lack the values of a column that was excluded or generated. So the sync state lists such absent columns, and
// one that returns is a gap. A snapshot in between does not help, since a copy keeps a dropped column.

import (
	"context"
	"fmt"
	"slices"
	"strings"
)

// columnState is the part of a syncState that concerns columns. Its lists are sorted, and never modified.
type columnState struct {
	Present []string `json:"present,omitempty"`
	Absent  []string `json:"absent,omitempty"`
}

// next returns the state for a catalog entry, and the columns that have returned. Case is ignored, as in MySQL's statements.
func (c columnState) next(d *Definition, takes func(string) bool) (next columnState, returned []string) {
	present := map[string]bool{}
	for _, name := range union(d.Columns, nil) {
		if takes(name) || slices.Contains(d.Key, name) {
			next.Present, present[strings.ToLower(name)] = append(next.Present, name), true
		}
	}
	for _, name := range union(slices.Concat(c.Present, d.Columns, d.Unlogged), c.Absent) {
		if !present[strings.ToLower(name)] {
			next.Absent = append(next.Absent, name)
		} else if slices.Contains(c.Absent, name) {
			returned = append(returned, name)
		}
	}
	return next, returned
}

func (s *source) nextColumns(n Name, d *Definition) (_ columnState, returned []string) {
	return s.tables[n].next(d, func(column string) bool { return s.settings.TakesColumn(n, column) })
}

func (s *source) unloggedColumns(n Name, c *Catalog) []string {
	if d := c.Definitions[n]; d != nil {
		return slices.DeleteFunc(slices.Clone(d.Unlogged), func(column string) bool { return !s.settings.TakesColumn(n, column) })
	}
	return nil
}

func (s *source) compareColumns(ctx context.Context, n Name, d *Definition) error {
	next, returned := s.nextColumns(n, d)
	for _, column := range returned {
		p, why := s.tables[n], fmt.Sprintf("column %q was dropped or not captured, so earlier records lack its current values", column)
		p.Gap = p.Plus(Gap{Why: why, Removed: s.recorded(n).InKey(column)})
	}
	return s.setColumns(ctx, n, next)
}

func (s *source) setColumns(ctx context.Context, n Name, c columnState) error {
	p := s.tables[n]
	if slices.Equal(p.Present, c.Present) && slices.Equal(p.Absent, c.Absent) {
		return nil
	}
	p.columnState = c
	return s.save(ctx, n)
}

// NoteColumns records the columns that the current transaction writes or drops. The catalog may never show that.
func (l *Log) NoteColumns(ctx context.Context, n Name, written, dropped []string) error {
	p := l.s.tables[n]
	if p == nil || !p.covers() || l.at.At[0] < l.s.at.At[0] {
		return nil
	}
	if err := l.compareEarlierCatalog(ctx); err != nil {
		return err
	}
	if replayed := l.at.At[0] == l.s.at.At[0] && l.at.At[1] < l.s.at.At[1]; written != nil && !replayed { // as during a brief renaming
		dropped = slices.DeleteFunc(union(p.Present, dropped), func(name string) bool { return slices.Contains(written, name) })
	}
	return l.s.setColumns(ctx, n, columnState{union(p.Present, written), union(p.Absent, dropped)})
}

// compareEarlierCatalog compares a catalog that predates the current transaction.
func (l *Log) compareEarlierCatalog(ctx context.Context) error {
	if c := l.s.catalog; c != nil && l.view == nil && l.at.At[0] >= c.At {
		return l.s.compareCatalog(ctx)
	}
	return nil
}
