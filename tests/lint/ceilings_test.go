package lint

import (
	"os"
	"slices"
	"strings"
	"testing"
)

// Goal: the parts that tend to grow do so only with a reason. Method: count each in the sources, and compare it with ceilings.txt.
func TestCeilings(t *testing.T) {
	text, err := os.ReadFile("ceilings.txt")
	if err != nil {
		t.Fatal(err)
	}
	ceilings, err := parseCeilings(string(text), measures)
	if err != nil {
		t.Fatal(err)
	}
	_, all := moduleSources(t)
	product := productOf(all)
	for _, m := range measures {
		count, err := m.count(product)
		if err == nil {
			err = m.compare(count, ceilings[m.name])
		}
		if err != nil {
			t.Error(err)
		}
		t.Logf("%s: %d of %d", m.name, count, ceilings[m.name])
	}
}

// countControls has a small tree for each measure, with things that count and neighbours that do not.
var countControls = map[string]struct {
	files map[string]string
	want  int
}{
	"member-methods": {want: 3, files: map[string]string{
		"cluster/a.go":      "package cluster; func (m *Member) A() {}; func (*Member) b() {}; func (Member) c() {}; func (*Other) D() {}",
		"cluster/a_test.go": "package cluster; func (m *Member) e() {}",
		"cluster/app/a.go":  "package app; func (m *Member) F() {}",
	}},
	"port-methods": {want: 3, files: map[string]string{
		"cluster/broker/a.go": `package broker; import "` + module + `/cluster/far"
			type Port interface { A(); Near; far.Far }; type Inner interface { Port; D() }`,
		"cluster/broker/b.go": "package broker; type Near interface { A(); B() }",
		"cluster/far/a.go":    "package far; type Far interface { C() }; type Near interface { E() }",
	}},
	"cluster-mutexes": {want: 6, files: map[string]string{
		"cluster/a.go":      `package cluster; import "sync"; type t struct { sync.Mutex; a, b sync.RWMutex; c sync.Once }`,
		"cluster/app/a.go":  `package app; import s "sync"; var a, b s.Mutex; var c = new(s.Mutex)`,
		"cluster/a_test.go": `package cluster; import "sync"; var m sync.Mutex`,
		"state/a.go":        `package state; import "sync"; var m sync.Mutex`,
	}},
	"json-messages": {want: 6, files: map[string]string{
		"cluster/a.go": `package cluster; import ("` + module + `/actors/plain"; "` + module + `/actors")
			var _ = []actors.Codec{plain.Large(plain.Message[a](1, now)), actors.Protobuf[b](2), {Number: 3}}
			func f() { r.Offer(name, g); r.OfferWaiting(name, g); port.Offer(who, offer, deadline, done) }`,
		"cluster/internal/relay/a.go": "package relay; var _, _ = rare[a](4, small), rareRequest[b](5, now)",
		"actors/kind/a.go":            `package kind; import ("encoding/json"; "` + module + `/actors"); var _ = actors.Codec{Number: 6}`,
	}},
	"cluster-root-lines": {want: 5, files: map[string]string{
		"cluster/a.go":      "// Package.\npackage cluster\n\n/* a\nb */\nvar a = `\n// text\n` // why\n\nvar b int\n",
		"cluster/a_test.go": "package cluster",
		"cluster/app/a.go":  "package app",
	}},
}

// Goal: each measure counts what it says, and nothing else. Method: its small tree; a measure without one fails.
func TestNegativeControlCounts(t *testing.T) {
	for _, m := range measures {
		var all []*source
		for name, text := range countControls[m.name].files {
			all = slices.Concat(all, parsed(t, name, text))
		}
		if count, err := m.count(productOf(all)); count == 0 || count != countControls[m.name].want || err != nil {
			t.Errorf("%s is %d, want %d: %v", m.name, count, countControls[m.name].want, err)
		}
	}
	if _, err := portMethods(parsed(t, "cluster/broker/a.go", `package broker; import "io"; type Port interface { io.Closer }`)); err == nil {
		t.Error("an embedded interface that cannot be counted was ignored")
	}
}

// Goal: a ceiling rises only with a reason for each raise, and follows a count that falls. Method: files and counts for one measure.
func TestNegativeControlCeilings(t *testing.T) {
	m := measure{name: "lines", release: 50, slack: 5}
	for _, c := range []struct {
		text  string
		count int
		want  string // in the error
	}{
		{"# why\nlines 50\n", 50, ""},
		{"lines 50", 45, ""},
		{"lines 40\nlines +2 # one\nlines +1 # another", 43, ""},
		{"lines 50", 52, "`lines +2 # reason`"},
		{"lines 50", 44, "lower its ceiling in ceilings.txt by 6"},
		{"lines 51 # a reason in the wrong place", 51, "0.3.0 has 50"},
		{"lines 50\nlines +1 # one\nlines +1 #", 52, "needs its reason"},
		{"lines 50\nlines 1", 51, "one line with its count"},
		{"words 50", 50, "the name of a measure"},
		{"", 0, "no ceiling for lines"},
	} {
		ceilings, err := parseCeilings(c.text, []measure{m})
		if err == nil {
			err = m.compare(c.count, ceilings[m.name])
		}
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%q with a count of %d: %v, want %q", c.text, c.count, err, c.want)
		}
	}
}
