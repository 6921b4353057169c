package schema_test

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	. "github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/schema/languages"
)

func documented(doc string) Schema {
	return Schema{Type: Avro, Text: `{"type":"int","doc":"` + doc + `"}`}
}

// versionsOf parses words such as "a/1=7:x", which is version 1 of a with the ID 7 and the schema x. "~" marks a soft deletion.
func versionsOf(words string) (all []Version) {
	for word := range strings.FieldsSeq(words) {
		var v Version
		var doc string
		word, v.Deleted = strings.CutPrefix(word, "~")
		_, _ = fmt.Sscan(strings.NewReplacer("/", " ", "=", " ", ":", " ").Replace(word), &v.Subject, &v.Number, &v.ID, &doc)
		v.Schema = documented(doc)
		all = append(all, v)
	}
	return all
}

func wordsOf(all []Version) string {
	var words []string
	for _, v := range all {
		doc := strings.TrimSuffix(strings.TrimPrefix(v.Text, `{"type":"int","doc":"`), `"}`)
		words = append(words, fmt.Sprintf("%s%s/%d=%d:%s", map[bool]string{true: "~"}[v.Deleted], v.Subject, v.Number, v.ID, doc))
	}
	return strings.Join(words, " ")
}

func snapshotOf(words string) Snapshot { return Snapshot{Origin: "there", Versions: versionsOf(words)} }

func keepsNone(string) bool { return false }

func (l *logged) copy(from Snapshot, keeps func(string) bool) Comparison {
	found, rows := l.Copy("old", 1, from, keeps)
	l.commit(nil, rows, nil)
	return found
}

func (l *logged) own(words string) {
	l.commit(l.SetMode(Global, Import, true))
	for _, v := range versionsOf(words) {
		l.commit(l.Register(v))
	}
	l.commit(l.UnsetMode(Global))
}

// Goal: each difference between two registries has the result that the table in copy.go gives it, and a conflict changes no version.
// Method: own versions, an earlier copy, and then a snapshot.
func TestCopyDecides(t *testing.T) {
	for name, c := range map[string]struct {
		own, earlier, there, removed string
		keeps                        bool
		want, conflict, notes        string // notes: only here | absent | kept
	}{
		"new":                {there: "a/1=7:x ~a/2=9:y b/4=7:x", want: "a/1=7:x ~a/2=9:y b/4=7:x", notes: "||"},
		"the same":           {own: "a/1=7:x", there: "a/1=7:x a/2=8:y", want: "a/1=7:x a/2=8:y", notes: "||"},
		"id taken":           {own: "b/1=7:y", there: "a/1=7:x a/2=8:z", want: "b/1=7:y", conflict: `the id 7 is version 1 of "a" there`},
		"id reused":          {earlier: "a/1=7:x", there: "b/1=7:y", want: "a/1=7:x", conflict: "the id 7"},
		"id twice there":     {there: "a/1=7:x b/1=7:y", conflict: "two schemas with the id 7"},
		"version taken":      {own: "a/1=30:y", there: "a/1=7:x", want: "a/1=30:y", conflict: "has the id 7 there, and 30 here"},
		"registered again":   {earlier: "a/1=3:y", there: "a/1=7:x", want: "a/1=7:x", notes: "||"},
		"again, but kept":    {earlier: "a/1=3:y", there: "a/1=7:x", keeps: true, want: "a/1=3:y", conflict: "has the id 7 there"},
		"in a hole":          {own: "b/1=5:z", there: "a/1=1:x a/2=9:y", want: "b/1=5:z", conflict: "the id 5"},
		"above":              {own: "b/1=12:z", there: "a/1=9:y", want: "a/1=9:y b/1=12:z", notes: "b/1=12:z||"},
		"below a hosted one": {own: "b/1=1:z", there: "a/1=100001:y", want: "a/1=100001:y b/1=1:z", notes: "b/1=1:z||"},
		"soft-deleted":       {earlier: "a/1=1:x", there: "~a/1=1:x", want: "~a/1=1:x", notes: "||"},
		"soft, but kept":     {earlier: "a/1=1:x", there: "~a/1=1:x", keeps: true, want: "a/1=1:x", notes: "||a/1=1:x"},
		"unconfirmed":        {earlier: "a/1=1:x b/1=2:y", there: "b/1=2:y", want: "a/1=1:x b/1=2:y", notes: "|a/1=1:x|"},
		"removed":            {earlier: "a/1=1:x b/1=2:y", there: "b/1=2:y", removed: "a/1=1:x", want: "b/1=2:y", notes: "||"},
		"removed, but kept":  {earlier: "a/1=1:x", removed: "a/1=1:x", keeps: true, want: "a/1=1:x", notes: "||a/1=1:x"},
		"own is not removed": {own: "a/1=4:x", there: "b/1=2:y", removed: "a/1=4:x", want: "a/1=4:x b/1=2:y", notes: "a/1=4:x||"},
	} {
		l := replay(t)
		l.own(c.own)
		if c.earlier != "" {
			l.copy(snapshotOf(c.earlier), keepsNone)
		}
		from, keeps := snapshotOf(c.there), func(string) bool { return c.keeps }
		from.Removed = versionsOf(c.removed)
		found := l.copy(from, keeps)
		l.is(name+": "+wordsOf(l.Versions("", AlsoDeleted)), name+": "+c.want)
		if got := strings.Join(found.Conflicts, "; "); !strings.Contains(got, c.conflict) || (got == "") != (c.conflict == "") {
			t.Errorf("%s: conflicts %q, want %q", name, got, c.conflict)
		}
		if c.conflict == "" {
			l.is(name+": "+wordsOf(found.OnlyHere)+"|"+wordsOf(found.Absent)+"|"+wordsOf(found.Kept), name+": "+c.notes)
		}
		if _, rows := l.Copy("old", 1, from, keeps); rows != nil {
			t.Errorf("%s: a second copy writes %q", name, rows)
		}
	}
}

// Goal: a copy answers for what it has and assigns nothing, until every mirror has released it; then IDs are above all that the other
// registry assigned, and the mirror only adds. Method: two mirrors of one registry, one of another, and a later one of the same name.
func TestCopyLocksUntilReleased(t *testing.T) {
	l, from := replay(t), snapshotOf("a/1=7:x")
	from.Highest = 9
	l.copy(from, keepsNone)
	_, rows := l.Copy("second", 1, from, keepsNone)
	l.commit(nil, rows, nil)
	if found, rows := l.Copy("third", 1, Snapshot{Origin: "elsewhere"}, keepsNone); found.Conflicts == nil || rows != nil {
		t.Errorf("a mirror of another registry: %v, %q", found.Conflicts, rows)
	}
	for _, mirror := range []string{"old", "second"} {
		l.is(l.register("a", documented("x")), "id 7, version 1")
		l.is(l.register("a", documented("new"))+l.register("b", documented("x")), "4220542205")
		l.is(l.commit(l.DeleteSubject("a", false))+l.commit(l.SetLevel("a", None))+l.commit(l.SetMode("a", Import, true)), "422054220542205")
		l.commit(nil, l.Release(mirror), nil)
	}
	l.is(l.register("a", documented("new")), "id 10, version 2")
	l.copy(snapshotOf("~a/1=7:x c/1=8:y"), keepsNone)
	l.is(wordsOf(l.Versions("", AlsoDeleted))+" "+string(l.Mode(Global)), "a/1=7:x a/2=10:new c/1=8:y READWRITE")
	l.copy(snapshotOf("a/1=7:x d/1=10:theirs"), keepsNone)
	if stopped := l.Mirrorings()[0].Stopped; !strings.Contains(stopped, "the id 10") {
		t.Errorf("stopped: %q", stopped)
	}

	_, rows = l.Copy("old", 2, from, keepsNone)
	l.commit(nil, rows, nil)
	l.is(l.register("e", documented("e")), "42205")
	l.commit(nil, l.Adopt(), nil)
	l.is(l.register("e", documented("e")), "id 11, version 1")
}

// Goal: what a remaining version references is not removed, however long the chain. Method: c → b → a, of which c stays.
func TestCopyKeepsReferences(t *testing.T) {
	l, from := replay(t), snapshotOf("a/1=1:x b/1=2:y c/1=3:z d/1=4:w")
	from.Versions[1].References, from.Versions[2].References = []Reference{{"a", "a", 1}}, []Reference{{"b", "b", 1}}
	l.copy(from, keepsNone)
	found := l.copy(Snapshot{Origin: from.Origin, Removed: from.Versions}, func(subject string) bool { return subject == "c" })
	l.is(wordsOf(l.Versions("", AlsoDeleted))+" | "+wordsOf(found.Kept), "a/1=1:x b/1=2:y c/1=3:z | a/1=1:x b/1=2:y c/1=3:z")
}

// Goal: a client gets the ID of a copied schema that the other registry spells differently, or that cannot be parsed here. Method:
// Protobuf with full type names and sorted fields. The controls have another order of messages, and are not copied.
func TestCopiedSchemasAreFound(t *testing.T) {
	file := func(text string) Schema { return Schema{Type: Protobuf, Text: `syntax = "proto3"; package p; ` + text} }
	stored, invalid := file(`message A { .p.B b = 1; int32 n = 2; } message B {}`), Schema{Type: Avro, Text: `{"type":"unheard"}`}
	sent, other := file(`message A { int32 n = 2; B b = 1; } message B {}`), file(`message B {} message A { B b = 1; int32 n = 2; }`)
	l := &logged{Registry: New(languages.All()), t: t}
	l.copy(Snapshot{Origin: "there", Versions: []Version{{"a", 1, 5, stored, false}, {"b", 1, 6, invalid, false}}}, keepsNone)
	for range 2 { // before and after the release
		l.is(l.register("a", sent)+"; "+told(l.Find("a", sent, NotDeleted)), "id 5, version 1; id 5, version 1")
		l.is(l.register("b", invalid)+"; "+told(l.Find("b", invalid, NotDeleted)), "id 6, version 1; id 6, version 1")
		l.is(told(l.Find("a", other, NotDeleted))+" "+l.register("c", invalid), "40403 42201")
		l.commit(nil, l.Release("old"), nil)
	}
	l.is(l.register("own", stored)+"; "+l.register("own", sent), "id 5, version 1; id 7, version 2")
}

// Goal: after any history of the other registry, and copies that end after any row, a whole copy equals it, also when its log is
// compacted, and never assigns one of its IDs. Method: seeded changes; the control leaves out the confirmation of deletions.
func TestCopyFollowsAnyHistory(t *testing.T) {
	controlFailed := false
	for seed := range uint64(200) {
		if differs := followHistory(t, seed, true); differs != "" {
			t.Fatalf("seed %d: %s", seed, differs)
		}
		controlFailed = controlFailed || followHistory(t, seed, false) != ""
	}
	if !controlFailed {
		t.Error("the control has passed")
	}
}

func followHistory(t *testing.T, seed uint64, confirms bool) (differs string) {
	random, there, here := rand.New(rand.NewPCG(seed, 0)), replay(t), replay(t)
	subjects := []string{"a", "b", "c"}
	from := Snapshot{Origin: "there"}
	for step := range 41 {
		switch subject := subjects[random.IntN(3)]; random.IntN(7) {
		case 0:
			there.commit(there.DeleteSubject(subject, random.IntN(2) == 0))
		case 1, 2:
			there.commit(there.DeleteVersion(subject, Number(1+random.IntN(3)), random.IntN(2) == 0))
		case 3:
			there.commit(there.SetLevel(subject, []Level{None, Full}[random.IntN(2)]))
		default:
			there.register(subject, documented(fmt.Sprint(random.IntN(8))))
		}
		from.Versions, from.Levels, from.Removed = there.Versions("", AlsoDeleted), map[string]Level{}, nil
		for _, v := range from.Versions {
			from.Highest = max(from.Highest, v.ID)
		}
		for _, subject := range subjects {
			from.Levels[subject], _ = there.OwnLevel(subject)
		}
		if confirms {
			from.Removed = here.Versions("", AlsoDeleted)
		}
		found, rows := here.Copy("old", 1, from, keepsNone)
		if found.Conflicts != nil {
			return found.Conflicts[0]
		}
		if step < 40 {
			rows = rows[:random.IntN(len(rows)+1)]
		}
		here.commit(nil, rows, nil)
	}
	here.commit(nil, here.Release("old"), nil)
	var newest []Row
	for i, row := range here.rows {
		if row.Value != nil && !slices.ContainsFunc(here.rows[i+1:], func(later Row) bool { return slices.Equal(later.Key, row.Key) }) {
			newest = append(newest, row)
		}
	}
	for _, l := range []*logged{here, replay(t, newest...)} {
		got := l.Versions("", AlsoDeleted)
		next, _, _ := l.Register(Version{Subject: "new", Schema: documented("new")})
		if !reflect.DeepEqual(got, from.Versions) || next.ID != from.Highest+1 || l.Level("a") != there.Level("a") {
			return fmt.Sprintf("got %s, then the id %d; want %s, then %d", wordsOf(got), next.ID, wordsOf(from.Versions), from.Highest+1)
		}
	}
	return ""
}
