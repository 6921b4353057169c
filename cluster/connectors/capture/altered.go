package capture

// A snapshot replaces each row by its key. After "ALTER id TYPE uuid", nothing replaces {"id":1}. So a gap in a key column needs a
// truncation. So does a new encoding of any column, since a new view reads all records after the last truncation with the current types.
// Other gaps get none: it empties the copies for a while, and a copy with foreign keys cannot follow it.

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Recorded describes the columns of a table's records.
type Recorded struct {
	settings *Settings
	name     Name
	state    *syncState
}

func (s *source) recorded(n Name) Recorded {
	if p := s.tables[n]; p != nil {
		return Recorded{s.settings, n, &p.syncState}
	}
	return Recorded{s.settings, n, &syncState{}}
}

// Recorded describes a table as far as the log has been read. It is for Database.Compare and Database.Follow.
func (s *Settings) Recorded(n Name) Recorded { return s.recorded(n) }

// InKey ignores case, as MySQL's statements do.
func (r Recorded) InKey(column string) bool {
	return slices.ContainsFunc(r.state.Key, func(name string) bool { return strings.EqualFold(name, column) })
}

// Has reports whether the records have a column. The settings cannot exclude that of a key.
func (r Recorded) Has(column string) bool {
	return r.settings.TakesColumn(r.name, column) || r.InKey(column) ||
		slices.Contains(r.state.Present, column) && !slices.Contains(r.state.Absent, column)
}

// Gap returns what a gap in one column means for the table.
func (r Recorded) Gap(column string, g Gap) Gap {
	if g.Why == "" || !r.Has(column) {
		return Gap{}
	}
	g.Removed = g.Removed || r.InKey(column) || r.state.Key == nil
	return g
}

// SameEncoding reports whether two types of a column turn the same text into the same field.
func (r Recorded) SameEncoding(column string, a, b Column) bool {
	for a.Element != nil && b.Element != nil {
		a, b = *a.Element, *b.Element
	}
	hashed := slices.ContainsFunc(r.settings.masks, func(m mask) bool { // a hash is cut to the column's length
		return strings.HasPrefix(m.key, "column.mask.hash.") && m.columns.MatchString(r.name.String()+"."+column)
	})
	x, y := r.settings.typed(a).Schema, r.settings.typed(b).Schema
	return x.Type == y.Type && x.Name == y.Name && scaleOf(x) == scaleOf(y) && (!hashed || a.Length == b.Length)
}

// compareFacts adds the gap between a table's facts and later ones. The caller replaces them, and saves the sync state.
func (s *source) compareFacts(ctx context.Context, n Name, is Facts) error {
	p := s.tables[n]
	if p.Facts == nil || is == nil || maps.Equal(p.Facts, is) {
		return nil
	}
	was := maps.Clone(p.Facts)
	maps.Copy(was, p.Evidence)
	g, err := s.db.Compare(ctx, n, was, is)
	if err != nil {
		return fmt.Errorf("inspect what has changed in %q: %w", n, err)
	}
	p.Gap = p.Plus(g)
	return nil
}

// compareBeforeSnapshot finds the gaps since the last read of the catalog, which may need a truncation too.
func (s *source) compareBeforeSnapshot(ctx context.Context, n Name, catalog *Catalog) error {
	p, d := s.tables[n], catalog.Definitions[n]
	if !p.covers() || d == nil {
		return nil
	}
	if p.Key == nil { // release 0.3.0 has stored none, so every column would count as part of it
		p.Key = s.settings.keyNames(p.table)
	}
	if err := s.compareColumns(ctx, n, d); err != nil {
		return err
	}
	if err := s.compareFacts(ctx, n, catalog.Tables[n]); err != nil || !p.Removed {
		return err
	}
	return s.save(ctx, n) // after a crash in beginPass, the table is not compared again
}

// Refute clears a value of a table's Catalog.Evidence, which the current transaction makes untrue.
func (l *Log) Refute(ctx context.Context, n Name, key string) error {
	p := l.s.tables[n]
	if err := l.compareEarlierCatalog(ctx); err != nil || p == nil || p.Evidence[key] == "" {
		return err
	}
	p.Evidence[key] = "" // the key stays, so that the next evidence is stored
	return l.s.save(ctx, n)
}
