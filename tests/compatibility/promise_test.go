package compatibility

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
)

const root = "../.."

var loadOnce = sync.OnceValues(func() (*build, error) { return load(root) })

// current returns the API of this checkout, which is loaded once for all tests.
func current(t *testing.T) *build {
	t.Helper()
	b, err := loadOnce()
	check(t, err)
	return b
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func public(t *testing.T) Public {
	t.Helper()
	p, err := ReadPublic(root)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// Goal: whoever uses a public package may name everything that it gives or takes. Method: the API as the compiler has it;
// each type that appears in it is in the list, and each type that the list names appears. The control is a list that lacks
// one.
func TestWhatAppearsIsPublic(t *testing.T) {
	b := current(t)
	marked, err := unstableNames(b)
	check(t, err)
	p, packages, unstable := b.public, b.packages, Listing{}.updated(b.names, marked).unstableObjects(b.names)
	missing := func(p Public) (out []string) {
		for _, name := range appearingTypes(p, packages, unstable) {
			if !p.Covers(name) {
				out = append(out, name)
			}
		}
		return out
	}
	if m := missing(p); len(m) > 0 {
		t.Errorf("public.txt lacks %s: they appear in the API of what it names", strings.Join(m, ", "))
	}
	without := slices.DeleteFunc(slices.Clone(p), func(e string) bool { return e == "state.Entry" })
	if m := missing(without); !slices.Contains(m, "state.Entry") {
		t.Errorf("without state.Entry, which cluster.Inspection has, only %q is missing", m)
	}
	appearing := appearingTypes(p, packages, unstable)
	for _, e := range p {
		if slices.Contains(strings.FieldsFunc(e, func(r rune) bool { return r == '/' || r == '.' }), "internal") {
			t.Errorf("public.txt names %s, which users cannot import: give it an alias in a public package", e)
		}
		if strings.Contains(e[strings.LastIndex(e, "/")+1:], ".") && !slices.Contains(appearing, e) {
			t.Errorf("public.txt names %s, which appears nowhere", e)
		}
	}
}

// Goal: users read the same list that is checked. Method: what stands in backticks in the first column of the tables of
// docs/compatibility.md under "Public packages" against public.txt.
func TestDocumentNamesWhatIsPublic(t *testing.T) {
	text, err := os.ReadFile(root + "/docs/compatibility.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(text), "\n## Public packages\n")
	section, _, _ = strings.Cut(section, "\n## ")
	var told Public
	for _, row := range regexp.MustCompile("(?m)^\\| *(`[^|]*)\\|").FindAllStringSubmatch(section, -1) {
		for _, name := range regexp.MustCompile("`([^`]+)`").FindAllStringSubmatch(row[1], -1) {
			told = append(told, name[1])
		}
	}
	slices.Sort(told)
	want := slices.Sorted(slices.Values(public(t)))
	if !slices.Equal(told, want) {
		t.Errorf("docs/compatibility.md names\n%s\npublic.txt\n%s", strings.Join(told, "\n"), strings.Join(want, "\n"))
	}
}

// Goal: a function that is gone fails the check, also where it is a method or went with its package; an accepted change, an
// inner one and a type that has an alias where it was do not; an exception that matches nothing does. Method: lines as apidiff prints them.
func TestJudge(t *testing.T) {
	changes := `Incompatible changes:
- ./cluster.Start: removed
- ./cluster.(*Member).Close: removed
- ./state.Entry.Index: changed from uint64 to int64
- ./state.LogStore.Close: added
- package github.com/millstream-io/millstream/topology/join: removed
- ./proto/fault.New: changed from func() to func(int)
- ./cluster.GroupReport: changed from GroupReport to github.com/millstream-io/millstream/cluster/broker.GroupReport
- ./cluster.(*Member).Damage: changed from func() DamageReport to func() DamageReport
- ./cluster.TaskState: changed from TaskState to github.com/millstream-io/millstream/cluster/app.State
`
	accepted, err := ParseExceptions("# why\n0.1.0 proto/fault.New: changed # it had to\n0.1.0 state.Gone: removed # once\n", versions)
	check(t, err)
	v := Judge(changes, Release{Version: "0.1.0"}, accepted, public(t))
	var broken []string
	for _, b := range v.Broken {
		broken = append(broken, b[:strings.Index(b, ":")])
	}
	want := []string{"cluster.Start", "cluster.(*Member).Close", "state.Entry.Index", "topology/join", "cluster.TaskState"}
	if !slices.Equal(broken, want) {
		t.Errorf("broken: %q, want %q", broken, want)
	}
	if len(v.Inner) != 1 || !slices.Equal(v.Stale, []string{"state.Gone: removed"}) {
		t.Errorf("inner %q, stale %q", v.Inner, v.Stale)
	}
	for _, line := range []string{
		"0.1.0 cluster.Start: removed", "cluster.Start: removed # why", "0.9.0 cluster.Start: removed # why", "0.1.0 cluster. # why",
	} {
		if _, err := ParseExceptions(line, versions); err == nil {
			t.Errorf("the exception %q is taken", line)
		}
	}
}

var versions = []string{"0.1.0", "0.2.0", "0.3.0"}

// Goal: an exception excuses a change only against the releases that it names, and a name may go only if the release itself has marked
// it as unstable. Method: the same lines of apidiff are judged for three releases.
func TestJudgeByRelease(t *testing.T) {
	changes := `- ./cluster.Start: removed
- ./cluster.(*Member).Trial: removed
- ./cluster.(*base).Promoted, method set of *Member: removed
- ./topology.Stream[K, V].Trial: changed from func() to func(int)
`
	accepted, err := ParseExceptions("0.1.0,0.2.0 cluster.Start: removed # it had to", versions)
	check(t, err)
	marks, err := ParseListing("cluster.Member.Promoted method unstable\ncluster.Member.Trial method unstable\n" +
		"cluster.Start func 0.1.0\ntopology.Stream.Trial method unstable\n")
	check(t, err)
	for _, c := range []struct {
		release Release
		broken  int
	}{{Release{"0.1.0", nil}, 3}, {Release{"0.2.0", marks}, 0}, {Release{"0.3.0", marks}, 1}, {Release{"0.3.0", nil}, 4}} {
		if v := Judge(changes, c.release, accepted, public(t)); len(v.Broken) != c.broken || len(v.Stale) > 0 {
			t.Errorf("%v: %+v, want %d broken", c.release, v, c.broken)
		}
	}
}
