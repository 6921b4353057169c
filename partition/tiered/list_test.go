package tiered

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// fixture is a list with its pages, and all segments that were ever added.
type fixture struct {
	list  *List
	pages map[string][]byte
	all   []Segment
	index uint64
}

func newFixture() *fixture {
	f := &fixture{pages: map[string][]byte{}}
	f.apply(Change{Kind: Enable, Settings: 5})
	return f
}

func (f *fixture) apply(c Change) (tookEffect bool) {
	before := f.list
	if f.index++; before != nil {
		c.Revision += before.Revision
	}
	f.list = before.Apply(f.index, 2, c)
	return f.list != before
}

func (f *fixture) load(page Segment) ([]Segment, error) { return DecodePage(page, f.pages[page.Key()]) }

func (f *fixture) segment(base, end record.Offset) Segment {
	s := Segment{Name: Name{Dir: "a/b/", Base: base, Revision: f.list.Revision, Term: 2}, End: end, Size: 100, FooterSize: 10}
	binary.BigEndian.PutUint64(s.ID[:], f.index)
	s.MaxTimestampMs = int64(base*7919%1000) - 1
	return s
}

// grow adds segments of ten offsets.
func (f *fixture) grow(count, perPage int) *fixture {
	for range count {
		s := f.segment(f.list.End(), f.list.End()+10)
		f.all = append(f.all, s)
		f.apply(Change{Kind: Put, Segments: []Segment{s}})
		if run := Foldable(f.list.Segments, perPage); run != nil {
			page, object := NewPage(f.segment(0, 0).Name, run)
			f.pages[page.Key()] = object
			f.apply(Change{Kind: Put, Segments: []Segment{page}})
		}
	}
	return f
}

func collect(t *testing.T, segments func(func(Segment, error) bool)) (all []Segment) {
	t.Helper()
	for s, err := range segments {
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, s)
	}
	return all
}

// Goal: a paged list behaves like a flat one, also after encoding. Method: seeded additions and trims, against a plain slice.
func TestListMatchesSlice(t *testing.T) {
	for seed := range uint64(20) {
		rng, f := rand.New(rand.NewPCG(seed, 0)), newFixture()
		f.grow(1+rng.IntN(150), 2+rng.IntN(3))
		start, from := record.Offset(rng.IntN(5*len(f.all))), record.Offset(rng.IntN(10*len(f.all)))
		l, err := DecodeList(f.list.Trim(f.index+1, start).Append(nil))
		if err != nil || !reflect.DeepEqual(l, f.list.Trim(f.index+1, start)) {
			t.Fatalf("seed %d: decoded %+v, %v", seed, l, err)
		}
		if got := collect(t, l.From(f.load, from)); !slices.Equal(got, f.all[max(from, start)/10:]) {
			t.Errorf("seed %d: from %d: %v", seed, from, got)
		}
		recent := slices.DeleteFunc(slices.Clone(f.all[start/10:]), func(s Segment) bool { return s.MaxTimestampMs < 900 })
		if got := collect(t, l.SinceTime(f.load, 900)); !slices.Equal(got, recent) {
			t.Errorf("seed %d: by time: %v", seed, got)
		}
		for _, s := range f.all {
			orphan, next, lostLog := s.Name, s.Name, s.Name
			orphan.ID[15], next.Revision, lostLog.Term = 1, l.Revision, 1
			for name, want := range map[Name]bool{s.Name: s.End <= start, orphan: true, next: false, lostLog: false} {
				if got, err := l.Obsolete(f.load, name); got != want || err != nil {
					t.Fatalf("seed %d: %s is obsolete: %v, %v", seed, name.Key(), got, err)
				}
			}
		}
	}
}

// Goal: memory and the carried row stay small however many segments there are. Method: restore lists of growing length.
func TestListStaysSmall(t *testing.T) {
	for _, count := range []int{1000, 10_000, 100_000} {
		f := newFixture()
		for i := range record.Offset(count) {
			f.all = append(f.all, f.segment(10*i, 10*i+10))
		}
		l, err := Restored(3, f.all, func(key string, object []byte) error { f.pages[key] = object; return nil })
		if err != nil {
			t.Fatal(err)
		}
		size, n := l.Size()
		t.Logf("%d segments: %d entries, a row of %d bytes", n, len(l.Segments), len(l.Append(nil)))
		if len(l.Segments) > 220 || n != int64(count) || size != 100*n || !slices.Equal(collect(t, l.From(f.load, 0)), f.all) {
			t.Errorf("%d entries stand for %d of %d segments, and %d bytes", len(l.Segments), n, count, size)
		}
		if _, err := Restored(3, slices.Delete(f.all, 5, 6), nil); !errors.Is(err, fault.CorruptRecord) {
			t.Errorf("with a gap: %v", err)
		}
	}
}

// Goal: no change can make a gap, or drop records that exist only once. Method: wrong changes on the offsets [0, 30), of which 20
// are released.
func TestWrongChangesHaveNoEffect(t *testing.T) {
	f := newFixture().grow(3, PageEntries)
	if !f.apply(Change{Kind: Release, Offset: 20}) {
		t.Fatal("the control has no effect")
	}
	for name, c := range map[string]Change{
		"gap":               {Kind: Put, Segments: []Segment{f.segment(31, 40)}},
		"overlap":           {Kind: Put, Segments: []Segment{f.segment(25, 40)}},
		"other revision":    {Kind: Put, Segments: []Segment{f.segment(30, 40)}, Revision: 1},
		"not uploaded":      {Kind: Release, Offset: 31},
		"not local":         {Kind: Withdraw, Offset: 10},
		"outdated settings": {Kind: Disable, Settings: 4},
		"enabled twice":     {Kind: Enable, Offset: 30},
	} {
		if f.apply(c) {
			t.Fatalf("%s: %+v", name, f.list)
		}
	}
}

// Goal: a recovered log keeps exactly its released segments, and goes on. Method: rewind at every boundary, also inside pages.
func TestRewind(t *testing.T) {
	for released := range 30 {
		f := newFixture().grow(30, 2)
		f.apply(Change{Kind: Release, Offset: record.Offset(10 * released)})
		if f.list.Rewind(f.index) != f.list {
			t.Fatal("a complete log has lost segments")
		}
		f.list, f.all = f.list.Rewind(1), f.all[:released]
		if f.grow(9, 2); !slices.Equal(collect(t, f.list.From(f.load, 0)), f.all) {
			t.Errorf("%d released: %+v", released, f.list)
		}
	}
}

// Goal: a damaged, short or foreign page is an error that names it. Method: change and cut it at every byte.
func TestDamagedPage(t *testing.T) {
	f := newFixture().grow(3, PageEntries)
	page, object := NewPage(f.all[0].Name, f.all)
	_, foreign := NewPage(f.all[1].Name, f.all)
	for i := range object {
		flipped := bytes.Clone(object)
		flipped[i] ^= 4
		for _, wrong := range [][]byte{flipped, object[:i], foreign} {
			if _, err := DecodePage(page, wrong); err == nil || !strings.Contains(err.Error(), page.Key()) {
				t.Fatalf("byte %d: %v", i, err)
			}
		}
	}
}

// Goal: only our own keys are parsed, since a sweep deletes by them. Method: one key, and variations of it.
func TestParseKey(t *testing.T) {
	name := newFixture().segment(89, 100).Name
	if got, ok := ParseKey(name.Key()); !ok || got != name {
		t.Errorf("%s: %+v", name.Key(), got)
	}
	for _, key := range []string{"", "a/b/notes.txt", name.Key() + ".bak", name.Key() + " copy", strings.Replace(name.Key(), "00", "", 1)} {
		if _, ok := ParseKey(key); ok {
			t.Errorf("%q is parsed", key)
		}
	}
}

// Goal: decoders never panic, what they accept encodes to the same value, and a decoded change keeps a list valid. Method: fuzzing.
func FuzzDecode(f *testing.F) {
	x := newFixture().grow(8, 2)
	page, object := NewPage(Name{}, x.all)
	f.Add(x.list.Erase(99, 7).Append(nil))
	f.Add(Change{Kind: Put, Revision: x.list.Revision, Segments: []Segment{page}, Erased: []record.Offset{1, 5}}.Append(nil))
	f.Add(object)
	f.Fuzz(func(t *testing.T, b []byte) {
		_, _ = DecodePage(page, b)
		ParseKey(string(b))
		if l, err := DecodeList(b); err == nil {
			if again, err := DecodeList(l.Append(nil)); err != nil || !reflect.DeepEqual(again, l) {
				t.Errorf("%+v became %+v, %v", l, again, err)
			}
		}
		if c, err := DecodeChange(b); err == nil {
			if _, err := DecodeList(x.list.Apply(1000, 2, c).Append(nil)); err != nil {
				t.Errorf("after %+v: %v", c, err)
			}
		}
	})
}
