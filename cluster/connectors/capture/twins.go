package capture

// A mask or an exclusion names a table too, so it misses that table after a rename, and any copy of it. Either is a new or replaced table,
// whose snapshot cannot wait while the log goes on. So it warns if it has exactly the columns of a table that hides some of them.

import (
	"fmt"
	"slices"
)

// twin is the earlier table that a new one may be, or be a copy of.
type twin struct {
	Table      string   `json:"table"`
	Hidden     []string `json:"hidden"`
	IsAccepted bool     `json:"accepted,omitempty"` // until the table may have been replaced
}

// noteTwins precedes the comparison of any table with a catalog, so that tables that appear together are no twins.
func (s *source) noteTwins(names []Name, catalog *Catalog) {
	hiding := slices.DeleteFunc(Sorted(s.tables), func(n Name) bool { return s.tables[n].Hidden.Columns == nil })
	for _, n := range names {
		p := s.tables[n]
		columns := p.columnsIn(catalog.Definitions[n])
		isAccepted := p.Twin != nil && p.Twin.IsAccepted
		mayBeReplaced := p.Removed && !isAccepted || p.id != "" && p.id != s.ids[n] // as when two tables swap their names
		if isNew := p.Facts == nil || mayBeReplaced; !isNew || len(columns) == 0 {
			continue
		}
		for _, other := range hiding {
			h := s.tables[other].Hidden
			if other == n || !slices.Equal(h.Columns, columns) && !slices.Equal(h.Earlier, columns) {
				continue
			}
			if shown := s.shownOf(n, p, s.hiddenOf(other, s.tables[other], columns)); len(shown) > 0 {
				p.Twin = &twin{Table: other.String(), Hidden: shown}
			}
		}
	}
}

// endAcceptedTwin reports whether a new gap has ended an acceptance. MySQL's tables have no IDs, so only a gap shows that one was replaced.
func (p *progress) endAcceptedTwin(g Gap) bool {
	ends := g.Removed && p.id == "" && p.Twin != nil && p.Twin.IsAccepted
	if ends {
		p.Twin = nil
	}
	return ends
}

func (s *source) twinWarning(n Name, p *progress) string {
	if p.Twin == nil || p.Twin.IsAccepted || len(s.shownOf(n, p, p.Twin.Hidden)) == 0 {
		return ""
	}
	return fmt.Sprintf("table %q has the same columns as %q, and may be that table or a copy of it, but its topic %s has %.300s, which the "+
		"settings hide only there: hide them here too or exclude the table, and delete that topic and its copies; to accept this, run %s "+
		"--dismiss", n, p.Twin.Table, s.settings.Topic(n), fmt.Sprintf("%q", s.shownOf(n, p, p.Twin.Hidden)), s.command(n.String()))
}
