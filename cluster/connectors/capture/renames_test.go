package capture

import (
	"regexp"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/topology/connect"
)

var renameGap = Gap{Why: `column "mail" ` + Renamed}

// Goal: no other gap hides a rename, in either order, and repeats do not lengthen the reason.
func TestRenameOutlastsOtherGaps(t *testing.T) {
	for _, other := range []Gap{{}, {Why: "added"}, {Why: "dropped", Removed: true}, {Why: foundDifferent}, {Why: topicDeleted}} {
		for _, g := range []Gap{other.Plus(renameGap), renameGap.Plus(other)} {
			if g = g.Plus(other).Plus(renameGap); strings.Count(g.Why, Renamed) != 1 || g.Removed != other.Removed {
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

// Goal: an automatic snapshot whose own view shows a rename reveals nothing, and a corrected or unrelated mask holds nothing back.
func TestRevealedColumn(t *testing.T) {
	d := &Definition{Columns: []string{"id", "mail", "pin"}}
	for pattern, want := range map[string]string{`\.email$`: "email", `\.e?mail$`: "", `\.mail$`: "", `\.pin$`: ""} {
		s := &source{settings: &Settings{masks: []mask{{columns: regexp.MustCompile(pattern)}}}}
		p := &progress{done: true}
		p.Present, p.Absent = d.Columns, []string{"email"}
		p.Gap = Gap{Why: `column "gone" ` + Renamed}.Plus(renameGap) // an earlier rename must not hide this one
		if former, _ := s.revealedColumn(Name{}, p, d); former != want {
			t.Errorf("with %s: %q", pattern, former)
		}
	}
}
