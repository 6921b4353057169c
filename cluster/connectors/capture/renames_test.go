package capture

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/topology/connect"
)

var renameGap = Rename("email", "mail")

// Goal: no other gap hides a rename, in either order, and repeats do not lengthen the reason.
func TestRenameOutlastsOtherGaps(t *testing.T) {
	for _, other := range []Gap{{}, {Why: "added"}, {Why: "dropped", Removed: true}, {Why: foundDifferent}, {Why: topicDeleted}} {
		for _, g := range []Gap{other.Plus(renameGap), renameGap.Plus(other)} {
			g = g.Plus(other).Plus(renameGap)
			if strings.Count(g.Why, renamed) != 1 || g.FormerNames != renameGap.FormerNames || g.Removed != other.Removed {
				t.Errorf("with %+v: %+v", other, g)
			}
		}
	}
}

// Goal: when_needed does not publish a hidden column under its new name. The control hides nothing.
func TestRenameIsNotRepairedUnaskedIfColumnsAreHidden(t *testing.T) {
	for key, repairs := range map[string]bool{"column.exclude.list": false, "transforms": false, "topic.prefix": true} {
		s := &source{settings: &Settings{Config: connect.Config{"snapshot.mode": "when_needed", key: "x"}}}
		if got := s.wanted(Name{}, &progress{syncState: syncState{Gap: renameGap}}); got != repairs {
			t.Errorf("with %s: %v", key, got)
		}
		if !repairs && s.wanted(Name{}, &progress{syncState: syncState{Gap: renameGap, NewKey: true}}) {
			t.Errorf("with %s, a new key has the table read", key)
		}
	}
}

// Goal: a new key does not publish a masked column whose rename is not known yet. The control has no such column.
func TestNewKeyOfMaskedTableWaits(t *testing.T) {
	s := &source{settings: &Settings{Config: connect.Config{"snapshot.mode": "initial"}}}
	s.settings.masks = []mask{{columns: regexp.MustCompile(`\.email$`)}}
	for column, follows := range map[string]bool{"email": false, "total": true} {
		p := &progress{syncState: syncState{NewKey: true}}
		if p.Absent = []string{column}; s.wanted(Name{}, p) != follows {
			t.Errorf("with %s, it follows: %v", column, !follows)
		}
	}
}

// Goal: a hidden column that may have another name holds snapshots back until the settings hide that, and other migrations do not.
// Method: the table begins with id, mail and phone, and the catalog is read after each step.
func TestExposure(t *testing.T) {
	for name, c := range map[string]struct {
		steps, former   string
		masks           string
		exposing, right []string // later masks
	}{
		"a rename":       {"id address phone", "mail", "mail", []string{"mail"}, []string{"address", "mail|address", "nothing"}},
		"a copy":         {"id address phone", "", "mail", []string{"mail"}, []string{"address"}},
		"a reused name":  {"id old mail phone", "mail", "mail", []string{"mail"}, []string{"mail|old"}},
		"one more":       {"id address tel", "mail", "mail", []string{"mail"}, []string{"mail|address"}},
		"two hidden":     {"id address tel", "mail", "mail|phone", []string{"address|phone"}, []string{"address|tel"}},
		"a drop":         {"id phone; id phone later", "", "mail", nil, []string{"mail"}},
		"an addition":    {"id mail phone later", "", "mail", nil, []string{"mail"}},
		"another column": {"id mail tel", "phone", "mail", nil, []string{"mail"}},
	} {
		s, p := &source{settings: &Settings{}}, &progress{done: true}
		s.task.Snapshots = map[string]connect.Snapshot{Name{}.String(): {ID: 1}}
		hide := func(pattern string) { s.settings.masks = []mask{{columns: regexp.MustCompile(`\.(` + pattern + `)$`)}} }
		hide(c.masks)
		s.compareHidden(Name{}, p, &Definition{Columns: []string{"id", "mail", "phone"}})
		p.FormerNames = c.former + nameEnd
		for step := range strings.SplitSeq(c.steps, ";") {
			s.compareHidden(Name{}, p, &Definition{Columns: strings.Fields(step)})
		}
		for _, pattern := range slices.Concat(c.exposing, c.right) {
			if hide(pattern); s.wanted(Name{}, p) != slices.Contains(c.right, pattern) {
				t.Errorf("%s, with %s: %q", name, pattern, s.exposure(Name{}, p))
			}
		}
	}
}
