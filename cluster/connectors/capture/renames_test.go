package capture

import (
	"fmt"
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
			if strings.Count(g.Why, renamed) != 1 || g.Renames != renameGap.Renames || g.Removed != other.Removed {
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

func (s *source) hide(names string) {
	s.settings.masks = []mask{{columns: regexp.MustCompile(`\.(` + names + `)$`)}}
}

// migrate shows a table's columns to the source. One that is written FORMER>PRESENT is known to be renamed.
func (s *source) migrate(n Name, columns string) {
	p, d := s.tables[n], &Definition{}
	for column := range strings.FieldsSeq(columns) {
		if former, present, isRenamed := strings.Cut(column, ">"); isRenamed {
			p.Gap, column = p.Plus(Rename(former, present)), present
		}
		d.Columns = append(d.Columns, column)
	}
	s.noteTwins([]Name{n}, &Catalog{Definitions: map[Name]*Definition{n: d}})
	s.compareHidden(n, p, d)
	p.Facts = Facts{}
}

var masked = Name{Table: "t"}

func sourceThatHides(names string) *source {
	s := &source{settings: &Settings{}, tables: progresses{masked: {done: true}}}
	s.task.Snapshots = map[string]connect.Snapshot{masked.String(): {ID: 1}}
	s.hide(names)
	s.migrate(masked, "id mail phone")
	return s
}

// Goal: a hidden column that may have another name holds a requested snapshot back until the settings hide that, or the user dismisses it.
// Other migrations do not. Method: the table begins with id, mail and phone, and the catalog is read after each step.
func TestExposure(t *testing.T) {
	for name, c := range map[string]struct {
		steps, masks    string
		exposing, right string // later masks
	}{
		"a rename":          {"id mail>address phone", "mail", "mail", "address mail|address nothing"},
		"a replacement":     {"id address phone", "mail", "mail", "address mail|address nothing"},
		"a reused name":     {"id mail>old mail phone", "mail", "mail", "mail|old"},
		"a dropped name":    {"id mail>phone", "mail", "mail", "phone"},
		"a swap":            {"id mail>phone phone>mail", "mail", "mail", "mail|phone"},
		"one more":          {"id address tel", "mail", "mail", "mail|address"},
		"one more hidden":   {"id address phone pin", "mail|pin", "mail|pin", "mail|pin|address"},
		"two hidden":        {"id address tel", "mail|phone", "address|phone", "address|tel"},
		"two renames":       {"id mail>a phone; id a>b phone", "mail", "mail mail|a", "mail|b"},
		"two replacements":  {"id a phone; id b phone", "mail", "mail mail|a", "mail|b"},
		"a rename undone":   {"id mail>a phone; id a>mail phone; id mail phone later", "mail", "", "mail"},
		"renamed, replaced": {"id mail>a phone; id b phone", "mail", "mail", "mail|b"},
		"the name returns":  {"id a phone; id a mail phone", "mail", "mail", "mail|a"},
		"returns, replaced": {"id a phone; id a mail phone; id b mail phone", "mail", "mail", "mail|b"},
		"returns, renamed":  {"id a phone; id a mail phone; id a>b mail phone", "mail", "mail", "mail|b"},
		"returns, one less": {"id a x phone; id a x mail phone; id a mail phone", "mail", "mail", "mail|a"},
		"swapped, replaced": {"id mail>phone phone>mail; id x mail", "mail", "mail", "mail|x"},
		"undone, one more":  {"id mail>a phone; id a>mail phone x", "mail", "", "mail"},
		"renamed, one more": {"id mail>a phone; id a>b phone x", "mail|b", "", "mail|b"},
		"undone":            {"id a phone; id mail phone", "mail", "", "mail"},
		"a drop":            {"id phone; id phone later", "mail", "", "mail"},
		"an addition":       {"id mail phone later", "mail", "", "mail"},
		"another column":    {"id mail phone>tel", "mail", "", "mail"},
	} {
		s := sourceThatHides(c.masks)
		p := s.tables[masked]
		for step := range strings.SplitSeq(c.steps, ";") {
			s.migrate(masked, step)
		}
		for pattern := range strings.FieldsSeq(c.exposing + " " + c.right) {
			if s.hide(pattern); s.wanted(masked, p) != slices.Contains(strings.Fields(c.right), pattern) {
				t.Errorf("%s, with %s: %q", name, pattern, s.exposure(masked, p))
			}
		}
		s.hide(c.masks)
		p.Gap = p.Plus(Gap{Why: "a partition was detached", Removed: true})
		if s.dismissExposure(masked, p) != (c.exposing != "") || !s.wanted(masked, p) || !p.Removed {
			t.Errorf("%s, after a dismissal: %+v", name, p.syncState)
		}
	}
}

// Goal: a replacement that only the snapshot's view has is compared too.
func TestExposureOfUnpublishedTable(t *testing.T) {
	s := sourceThatHides("mail")
	p := s.tables[masked]
	p.table = &Table{Columns: []Column{{Name: "id"}, {Name: "address"}}}
	if s.compareHidden(masked, p, &Definition{}); s.exposure(masked, p) == "" {
		t.Errorf("no exposure: %+v", p.Hidden)
	}
}

// Goal: a table that was swapped out warns, also if its successor has other columns. The control has columns of its own.
func TestTwin(t *testing.T) {
	s, former := sourceThatHides("t.mail"), Name{Table: "former"}
	s.migrate(masked, "id mail phone more")
	for columns, warns := range map[string]bool{"id mail phone": true, "id mail": false} {
		s.tables[former] = &progress{}
		if s.migrate(former, columns); (s.tables[former].Twin != nil) != warns {
			t.Errorf("with %s, it warns: %v", columns, !warns)
		}
	}
}

// Goal: an accepted twin warns again once it may have been replaced, also without IDs. The control has only the gap from before.
func TestAcceptedTwin(t *testing.T) {
	swap, n := Gap{Why: "it was renamed", Removed: true}, Name{Table: "other"}
	for later, warns := range map[Gap]bool{swap: true, {}: false} {
		s, p := sourceThatHides("t.mail"), &progress{}
		s.tables[n], p.Gap = p, swap
		if s.migrate(n, "id mail phone"); !s.dismissExposure(n, p) {
			t.Fatal("the new table has no warning")
		}
		p.endAcceptedTwin(later)
		if s.migrate(n, "id mail phone"); (s.twinWarning(n, p) != "") != warns {
			t.Errorf("after %+v, it warns: %v", later, !warns)
		}
	}
}

// Goal: a warning names every reason once, within a bound, and a late rename still counts.
func TestGapKeepsAllReasons(t *testing.T) {
	rewrite := Gap{Why: "it was rewritten"}
	if g := renameGap.Plus(rewrite).Plus(rewrite.Plus(renameGap)); g.Why != renameGap.Why+andAlso+rewrite.Why {
		t.Error(g.Why)
	}
	var g Gap
	for i := range 1000 {
		g = g.Plus(Gap{Why: fmt.Sprintf("column %q was added", fmt.Sprint(i))})
	}
	if g = g.Plus(renameGap); len(g.Why) > 1200 || !g.hasRename() || !strings.Contains(g.Why, "further changes") {
		t.Error(g.Why)
	}
}

// Goal: only a pattern that names a missing column of a captured table warns, until it is declared optional.
func TestUnmatchedPattern(t *testing.T) {
	n := Name{Space: "public", Table: "t"}
	for pattern, warns := range map[string]bool{
		`public.t.ssn`: true, `public\.t\.ssn`: true, `.*\.ssn`: true,
		`public.t.TAX`: false, `.*\.dropped`: false, `public.other.ssn`: false, `.*secret.*`: false, `.*\.optional`: false,
	} {
		s := &source{ids: map[Name]string{n: ""}, tables: progresses{n: {}}}
		s.tables[n].Present, s.tables[n].Absent = []string{"id", "tax"}, []string{"dropped"}
		s.settings, _ = ReadSettings(connect.Config{"column.mask.hash.v2.SHA-256.with.salt.pepper": pattern, "optional.fields": `.*\.optional`},
			"schema")
		s.warnOfUnmatchedPatterns()
		if all := strings.Join(s.warnings.All(), ""); (all != "") != warns || strings.Contains(all, "pepper") {
			t.Errorf("%s: %q", pattern, all)
		}
	}
}
