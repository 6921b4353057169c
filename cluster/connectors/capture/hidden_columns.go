package capture

// Masks and exclusions go by name, so a snapshot after a rename would publish every row of a hidden column, and end the rename's warning.
// The rename may show only in the snapshot's own view. So each table is checked there, before its first row:
//
//	the settings                                   a table that was complete        any other table
//	hide the former name, and not the new one      is left out, also if requested   fails the task, since its topic is incomplete
//	hide something, maybe by a transform           is left out, unless requested    is read

import (
	"context"
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/topology/connect"
)

// hides reports whether the settings mask or exclude a column.
func (s *source) hides(n Name, p *progress, column string) bool {
	masks := func(m mask) bool { return m.columns.MatchString(n.String() + "." + column) }
	isExcluded := s.settings.Config["column.exclude.list"] != "" && !s.settings.TakesColumn(n, column) && !slices.Contains(p.Key, column)
	return isExcluded || slices.ContainsFunc(s.settings.masks, masks)
}

// hidesColumnOf reports whether the settings hide a column that a table has or has had.
func (s *source) hidesColumnOf(n Name, p *progress) bool {
	return slices.ContainsFunc(slices.Concat(p.Present, p.Absent), func(column string) bool { return s.hides(n, p, column) })
}

// mayRevealColumn reports whether a user has to check the settings before requesting a snapshot.
func (s *source) mayRevealColumn(n Name, p *progress) bool {
	return p.hasRename() || p.Removed && slices.ContainsFunc(p.Absent, func(column string) bool { return s.hides(n, p, column) })
}

// waitsForUser reports whether a table has a renamed column that the settings may have hidden.
func (s *source) waitsForUser(p *progress) bool {
	c := s.settings.Config
	return p.hasRename() && (len(s.settings.masks) > 0 || c["column.exclude.list"] != "" || c["transforms"] != "")
}

// revealedColumn returns a hidden column that a table has lost, and one that is not hidden and may be the same. Otherwise both are "".
func (s *source) revealedColumn(n Name, p *progress, d *Definition) (former, present string) {
	if d == nil {
		return "", ""
	}
	known := slices.Concat(p.Present, p.Absent)
	lost := slices.IndexFunc(known, func(column string) bool {
		return s.hides(n, p, column) && !slices.Contains(d.Columns, column) && !slices.Contains(d.Unlogged, column)
	})
	mayBeReplaced := p.done && p.Removed && !s.isRequested(n, p) // MySQL's tables keep their IDs, and their columns have none
	renamed := slices.IndexFunc(d.Columns, func(column string) bool {
		isUncompared := !p.covers() && !slices.Contains(known, column) // as in a table that has replaced another
		return (p.renames(column) || isUncompared || mayBeReplaced) && s.settings.TakesColumn(n, column) && !s.hides(n, p, column)
	})
	if lost < 0 || renamed < 0 {
		return "", ""
	}
	return known[lost], d.Columns[renamed]
}

// withholds reports whether a table is left out of the snapshot that is about to begin.
func (s *source) withholds(ctx context.Context, n Name, d *Definition) (bool, error) {
	p := s.tables[n]
	former, present := s.revealedColumn(n, p, d)
	switch {
	case !p.done && former != "":
		return false, connect.Fatal(fmt.Errorf("a snapshot of %q would publish column %q, which may be the hidden column %q under a new "+
			"name: give the new name to the mask or exclusion, or remove the former name from it if that column was dropped", n, present, former))
	case !p.done, former == "" && (s.isRequested(n, p) || !s.waitsForUser(p)):
		return false, nil
	}
	p.table, p.withheld = nil, former
	return true, s.save(ctx, n)
}
