package capture

// A mask or an exclusion names a table too, so it misses that table after a rename, and any copy of it. Either is a new table, whose
// snapshot cannot wait while the log goes on. So a new table warns if it has exactly the columns of one that hides some of them.

import (
	"fmt"
	"slices"
)

// twin is the earlier table that a new one may be, or be a copy of.
type twin struct {
	Table  string   `json:"table"`
	Hidden []string `json:"hidden"`
}

// noteTwin is for the first catalog entry of a table.
func (s *source) noteTwin(n Name, p *progress, d *Definition) {
	if d == nil {
		return
	}
	columns := union(d.Columns, d.Unlogged)
	for other, earlier := range s.tables {
		if other == n || earlier.version == 0 || !slices.Equal(earlier.Hidden.Columns, columns) {
			continue
		}
		if shown := s.shownOf(n, p, s.hiddenOf(other, earlier, columns)); len(shown) > 0 {
			p.Twin = &twin{other.String(), shown}
			return
		}
	}
}

func (s *source) twinWarning(n Name, p *progress) string {
	if p.Twin == nil || len(s.shownOf(n, p, p.Twin.Hidden)) == 0 {
		return ""
	}
	return fmt.Sprintf("table %q has the same columns as %q, and may be that table or a copy of it, but its topic %s has %.300s, which the "+
		"settings hide only there: hide them here too or exclude the table, and delete that topic and its copies; to accept this, run %s "+
		"--dismiss", n, p.Twin.Table, s.settings.Topic(n), fmt.Sprintf("%q", s.shownOf(n, p, p.Twin.Hidden)), s.command(n.String()))
}
