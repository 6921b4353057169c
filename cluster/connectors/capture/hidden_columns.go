package capture

// Masks and exclusions go by name, so a hidden column is published once it has another. A migration may rename it, copy it to a new column,
// or replace its table. In each case the catalog loses a hidden column, and gains one in the same step. The table then has a warning, and
// no snapshot of it begins, until the settings hide as many of the gained columns, no longer name the lost ones, or the user dismisses it.
//
// The change may show only in a snapshot's own view, so each table is compared there too, before its first row. If it was complete, it
// is left out. Otherwise the task fails, since the table's topic would stay incomplete.
//
// What a transform hides is unknown. So after any rename, a source with transforms needs a request that is newer than the warning.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/connect"
)

// hiddenState is the part of a syncState that concerns hidden columns. Its lists are sorted.
type hiddenState struct {
	Columns []string `json:"columns,omitempty"` // all of the last catalog entry, if one of them was hidden
	Lost    []string `json:"lost,omitempty"`
	Gained  []string `json:"gained,omitempty"`
}

// Rename returns the gap of a column that has a new name.
func Rename(former, present string) Gap {
	return Gap{Why: fmt.Sprintf("column %q %s", present, renamed), FormerNames: former + nameEnd}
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

// compareHidden follows the comparison of a table's facts, and reports whether it has changed the sync state.
func (s *source) compareHidden(n Name, p *progress, d *Definition) (changed bool) {
	if d == nil {
		return false
	}
	columns, was := union(d.Columns, d.Unlogged), p.Hidden
	lost := slices.DeleteFunc(s.hiddenOf(n, p, was.Columns), func(column string) bool {
		hasPassedItsName := slices.ContainsFunc(strings.Split(p.FormerNames, nameEnd), func(former string) bool {
			return strings.EqualFold(former, column) // as in MySQL's statements
		})
		return slices.Contains(columns, column) && !hasPassedItsName
	})
	gained := slices.DeleteFunc(slices.Clone(columns), func(column string) bool { return slices.Contains(was.Columns, column) })
	if len(lost) > 0 && len(gained) > 0 {
		p.Hidden.Lost, p.Hidden.Gained = union(was.Lost, lost), union(was.Gained, gained)
	}
	if p.Hidden.Columns = columns; len(s.hiddenOf(n, p, slices.Concat(columns, p.Hidden.Lost))) == 0 {
		p.Hidden = hiddenState{}
	}
	return !slices.Equal(was.Columns, p.Hidden.Columns)
}

// exposure says how a table may have a hidden column under another name, and what to do. Otherwise it returns "".
func (s *source) exposure(n Name, p *progress) string {
	lost := s.hiddenOf(n, p, p.Hidden.Lost)
	shown := s.shownOf(n, p, p.Hidden.Gained)
	if isCorrected := len(p.Hidden.Gained)-len(shown) >= len(p.Hidden.Lost); isCorrected || len(lost) == 0 || len(shown) == 0 {
		return ""
	}
	return fmt.Sprintf("table %q has lost the hidden columns %.300s and gained %.300s, which are not hidden, so no snapshot of it begins. "+
		"If one was renamed or copied, give the new name to its mask or exclusion. To let snapshots publish them, run %s --dismiss",
		n, fmt.Sprintf("%q", lost), fmt.Sprintf("%q", shown), s.command(n.String()))
}

// withholds reports whether a table is left out of the snapshot that is about to begin. hadRename is from before that has opened its view.
func (s *source) withholds(ctx context.Context, n Name, d *Definition, hadRename bool) (bool, error) {
	p := s.tables[n]
	if p.Facts == nil {
		s.noteTwin(n, p, d)
	}
	s.compareHidden(n, p, d) // either outcome stores the state
	exposure := s.exposure(n, p)
	switch isNewRename := !hadRename && s.waitsForUser(p); {
	case !p.done && exposure != "":
		return false, connect.Fatal(errors.New(exposure))
	case !p.done:
		return false, nil
	case isNewRename && s.settings.Config["transforms"] != "":
		p.Request = s.task.Snapshots[n.String()].ID // it is older than the warning
	case exposure == "" && (!isNewRename || s.isRequested(n, p)):
		return false, nil
	}
	p.table = nil
	return true, s.save(ctx, n)
}
