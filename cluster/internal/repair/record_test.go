package repair

import (
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"

	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: the words for losses give their offsets back, and no text panics. Method: one loss of each kind, followed by any text.
func FuzzRangesIn(f *testing.F) {
	f.Add(uint32(0), uint16(0), "")
	f.Add(uint32(1<<31), uint16(99), "offsets 1 to, offsets from")
	f.Fuzz(func(t *testing.T, start uint32, more uint16, text string) {
		from, to := record.Offset(start), record.Offset(start)+record.Offset(more)+1
		words := Losses{{From: from, To: to}, {From: to, To: to}, {From: to, Open: true}, {From: from, To: to, Open: true}}.String()
		want := append(slices.Repeat([]meta.LostRange{{From: from, To: to}, {From: to, To: meta.OpenEnd}}, 2), RangesIn(text)...)
		if got := RangesIn(words + ", " + text); !slices.Equal(got, want) {
			t.Errorf("%q has %v", words, got)
		}
	})
}

// Goal: a repeated recovery does not record the holes of a completed one. Method: an old hole, one that is damaged anew, and a new one.
func TestNewRanges(t *testing.T) {
	const all = "offsets 1 to 1, offsets 3 to 3, offsets 5 to 5"
	c := Consolidation{Result: Result{Lost: Losses{{From: 3, To: 4}}}}
	if got := c.NewRanges(all, []meta.Loss{{Ranges: RangesIn(all)[:2]}}, 0); !slices.Equal(got, RangesIn(all)[1:]) {
		t.Errorf("%v are new", got)
	}
}

// Goal: a log forgets no damage before its loss is kept. Method: keeping fails, as a crash would; the next pass must find the same.
func TestLossIsKeptFirst(t *testing.T) {
	s := stored(t, spoiled(history(6), 90, 4))[0]
	for _, want := range []error{os.ErrClosed, nil} {
		var kept string
		p := Pass{Log: s.Log, GiveUpTo: s.Folder, BeforeLoss: func(l Losses) error { kept = l.String(); return want }}
		if _, err := p.Run(t.Context()); !errors.Is(err, want) || kept != "offsets 4 to 4" {
			t.Fatalf("%q is kept: %v", kept, err)
		}
	}
}

// Goal: the file keeps its keys, and no content panics. Method: the stored sample is written back; so is whatever else can be read.
func FuzzLossFile(f *testing.F) {
	sample, err := os.ReadFile("../../../tests/stored/testdata/pending-losses-1.json")
	if err != nil {
		f.Fatal(err)
	}
	f.Add(sample)
	f.Add(sample[:len(sample)/2])
	f.Fuzz(func(t *testing.T, content []byte) {
		folder := filepath.Join(t.TempDir(), notesName)
		check(t, save(folder, lossFileName, content))
		file, err := OpenLossFile(filepath.Dir(folder))
		if err == nil {
			check(t, file.change(func(*lossNotes) {}))
		}
		got, _ := os.ReadFile(filepath.Join(folder, lossFileName))
		if slices.Equal(content, sample) && (err != nil || !slices.Equal(got, sample)) {
			t.Errorf("the sample becomes %s: %v", got, err)
		}
	})
}

// Goal: no flipped bit changes the notes silently. Method: each bit of the stored sample.
func TestLossFileChecksum(t *testing.T) {
	sample, err := os.ReadFile("../../../tests/stored/testdata/pending-losses-1.json")
	var want lossNotes
	check(t, errors.Join(err, want.decode(sample)))
	for bit := range 8 * len(sample) {
		got, flipped := lossNotes{}, slices.Clone(sample)
		if flipped[bit/8] ^= 1 << (bit % 8); got.decode(flipped) == nil && !reflect.DeepEqual(got, want) {
			t.Fatalf("accepted: %s", flipped)
		}
	}
}
