package capture

// Masks and exclusions go by name, so a hidden column is published once it has another. A table is exposed if
//
//   - a column was renamed, and the settings hide only its former name; or
//   - between two reads of the catalog it has lost a hidden column and gained one that is shown, as when it was replaced. That ends when
//     the settings hide as many of the gained columns, or none of the lost ones.
//
// An exposed table has a warning, and no snapshot of it begins. The change may show only in a snapshot's own view, so each table is
// compared there too, before its first row. A complete one is left out. For any other the task fails, since its topic would lack rows.
//
// What a transform hides is unknown. So after any rename, a source with transforms needs a request that is newer than the warning.

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/topology/connect"
)

// hiddenState is the part of a syncState that concerns hidden columns. It is zero if the table has none. Its lists are sorted.
type hiddenState struct {
	Columns []string `json:"columns,omitempty"` // all of the last catalog entry
	Earlier []string `json:"earlier,omitempty"` // all before the last change; see twins.go
	Lost    []string `json:"lost,omitempty"`
	Gained  []string `json:"gained,omitempty"`
}

// hides reports whether the settings mask or exclude a column.
func (s *source) hides(n Name, p *progress, column string) bool {
	masks := func(m mask) bool { return m.columns.MatchString(n.String() + "." + column) }
	isExcluded := s.settings.Config["column.exclude.list"] != "" && !s.settings.TakesColumn(n, column) && !slices.Contains(p.Key, column)
	return isExcluded || slices.ContainsFunc(s.settings.masks, masks)
}

func (s *source) hiddenOf(n Name, p *progress, columns []string) []string {
	return slices.DeleteFunc(slices.Clone(columns), func(column string) bool { return !s.hides(n, p, column) })
}

// shownOf returns the columns that records have as they are.
func (s *source) shownOf(n Name, p *progress, columns []string) []string {
	return slices.DeleteFunc(slices.Clone(columns), func(column string) bool {
		return s.hides(n, p, column) || !s.settings.TakesColumn(n, column)
	})
}

// hidesColumnOf reports whether the settings hide a column that a table has or has had.
func (s *source) hidesColumnOf(n Name, p *progress) bool {
	return len(s.hiddenOf(n, p, slices.Concat(p.Present, p.Absent))) > 0
}

// waitsForUser reports whether a table has a renamed column that the settings may have hidden.
func (s *source) waitsForUser(p *progress) bool {
	c := s.settings.Config
	return p.hasRename() && (len(s.settings.masks) > 0 || c["column.exclude.list"] != "" || c["transforms"] != "")
}

// columnsIn returns a table's sorted columns. A snapshot's view may have a table that the catalog lacks: a replacement that is not in
// PostgreSQL's publication yet.
func (p *progress) columnsIn(d *Definition) (names []string) {
	if d != nil && len(d.Columns) > 0 {
		return union(d.Columns, d.Unlogged)
	} else if p.table == nil {
		return nil
	}
	for _, c := range p.table.Columns {
		names = append(names, c.Name)
	}
	return union(names, nil)
}

// compareHidden follows the comparison of a table's facts, and reports whether it has changed the sync state.
func (s *source) compareHidden(n Name, p *progress, d *Definition) (changed bool) {
	h, columns := &p.Hidden, p.columnsIn(d)
	if len(columns) == 0 {
		return false
	}
	was := h.Columns
	if !slices.Equal(was, columns) {
		formers, presents := p.Renames.names()
		lost := s.hiddenOf(n, p, without(was, columns, formers))
		for former, present := range p.Renames.resolved(was) { // a hidden column may be lost under its new name
			if s.hides(n, p, former) && !slices.Contains(columns, present) && !p.Renames.leadsOn(present, was, columns) {
				lost = append(lost, former)
			}
		}
		gained := s.shownOf(n, p, without(columns, was, presents))
		gone := without(h.Gained, columns)
		if len(gone) > 0 { // their values may have moved again, or back
			added := without(columns, was)
			h.Lost, h.Gained = without(h.Lost, added), union(without(h.Gained, gone), added)
		}
		if len(lost) > 0 && len(gained) > 0 {
			h.Lost, h.Gained = union(h.Lost, lost), union(h.Gained, gained)
		}
		if len(h.Lost) == 0 || len(h.Gained) == 0 {
			h.Lost, h.Gained = nil, nil
		}
		h.Earlier, h.Columns = was, columns
	}
	formers, _ := p.Renames.names()
	if len(s.hiddenOf(n, p, slices.Concat(h.Columns, h.Earlier, h.Lost, formers))) == 0 {
		*h = hiddenState{}
	}
	return !slices.Equal(was, h.Columns)
}

// without returns the names that are in none of some lists.
func without(names []string, lists ...[]string) []string {
	others := slices.Concat(lists...)
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return slices.Contains(others, name) })
}

// exposure says how a table may have a hidden column under another name, and what to do. Otherwise it returns "".
func (s *source) exposure(n Name, p *progress) string {
	lost, shown := s.hiddenOf(n, p, p.Hidden.Lost), s.shownOf(n, p, p.Hidden.Gained)
	if isCorrected := len(p.Hidden.Gained)-len(shown) >= len(p.Hidden.Lost); isCorrected || len(lost) == 0 || len(shown) == 0 {
		lost, shown = nil, nil
	}
	for former, present := range p.Renames.resolved(p.Hidden.Columns) {
		if s.hides(n, p, former) && len(s.shownOf(n, p, []string{present})) > 0 {
			lost, shown = append(lost, former), append(shown, present)
		}
	}
	if lost == nil {
		return ""
	}
	return fmt.Sprintf("table %q may now have the hidden columns %.300s as %.300s, which are not hidden, so no snapshot of it begins: give "+
		"the new names to the mask or exclusion. If they may be published, run %s --dismiss, which also cancels a waiting request",
		n, fmt.Sprintf("%q", lost), fmt.Sprintf("%q", shown), s.command(n.String()))
}

// dismissExposure reports whether a table's warning was about hidden columns. Its other warnings then stay, since they were not shown.
func (s *source) dismissExposure(n Name, p *progress) bool {
	switch {
	case s.exposure(n, p) != "":
		p.Hidden.Lost, p.Hidden.Gained, p.Renames = nil, nil, ""
	case s.twinWarning(n, p) != "":
		p.Twin.IsAccepted = true
	default:
		return false
	}
	return true
}

// withholds reports whether a table is left out of the snapshot that is about to begin. hadRename is from before that has opened its view.
func (s *source) withholds(ctx context.Context, n Name, catalog *Catalog, hadRename bool) (bool, error) {
	p := s.tables[n]
	s.compareHidden(n, p, catalog.Definitions[n])
	exposure, isNewRename := s.exposure(n, p), p.done && !hadRename && s.waitsForUser(p)
	if isNewRename && s.settings.Config["transforms"] != "" {
		p.Request = s.task.Snapshots[n.String()].ID // it is older than the warning
	}
	if exposure == "" && (!isNewRename || s.isRequested(n, p)) {
		return false, nil
	}
	if p.covers() { // otherwise a dismissed rename would be found again
		p.Facts, p.Evidence = catalog.Tables[n], catalog.Evidence[n]
	}
	if err := s.save(ctx, n); err != nil || p.done {
		p.table = nil
		return true, err
	}
	if err := s.settle(ctx); err != nil { // a dismissal needs the stored state
		return true, err
	}
	return true, connect.Fatal(errors.New(exposure))
}
