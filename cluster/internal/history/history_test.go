package history_test

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: a stored offset never covers a record of another history, and covers all that parents and siblings have in common.
// Method: random trees of forks, in which each record is the number of the history that wrote it. Trusting the offset is the control.
func TestCoveredAgainstModel(t *testing.T) {
	const length = 20
	trustFails := false
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		branches, logs := []history.Branch{{}}, [][]int{make([]int, length)}
		for n := 1; n < 8; n++ {
			parent, at := random.IntN(n), random.IntN(length)
			branches = append(branches, branches[parent].Fork(record.Offset(at), strconv.Itoa(n)))
			logs = append(logs, slices.Concat(logs[parent][:at], slices.Repeat([]int{n}, length-at)))
		}
		for i, a := range branches {
			for j, b := range branches {
				n := history.Covered("r"+a.String(), length, "r"+b.String())
				near := a.Parent == b.Parent || a.Parent == b.ID || b.Parent == a.ID
				if !slices.Equal(logs[i][:n], logs[j][:n]) || near && n < length && logs[i][n] == logs[j][n] {
					t.Fatalf("seed %d: %v covers %d of %v", seed, logs[i], n, logs[j])
				}
				for o := range record.Offset(length) {
					if trustFails = trustFails || logs[i][o] != logs[j][o]; a.Suffix(o) == b.Suffix(o) && logs[i][o] != logs[j][o] {
						t.Fatalf("seed %d: %v and %v have one id at %d", seed, logs[i], logs[j], o)
					}
				}
			}
		}
	}
	if !trustFails || history.Covered("r", length, "other") != 0 {
		t.Error("the model has no forks, or another reading counts")
	}
}

// Goal: forks are found, and elections are none. Method: tables of epochs, for a reader that is at offset 200.
func TestForkSince(t *testing.T) {
	if history.Gap != meta.TermGap {
		t.Fatal("the gaps differ")
	}
	var busy []int
	for epoch := range 2000 {
		busy = append(busy, epoch+1, epoch)
	}
	for name, c := range map[string]struct {
		epochs           []int // each with its start
		seen             record.Epoch
		start, end, want record.Offset
	}{
		"restart":         {[]int{2, 0, 3, 200}, 2, 0, 300, -1},
		"many elections":  {busy, 200, 0, 3000, -1},
		"restore":         {[]int{2, 0, 1002, 100}, 2, 0, 300, 100},
		"two restores":    {[]int{2, 0, 1002, 100, 2002, 150}, 2, 0, 300, 100},
		"known restore":   {[]int{2, 0, 1002, 100, 1003, 250}, 1002, 0, 300, -1},
		"stale survivor":  {[]int{2, 0, 1003, 100}, 40, 0, 300, 100},
		"recovered empty": {[]int{1, 0, 1001, 0}, 1005, 0, 300, 0},
		"retention":       {[]int{1002, 100}, 2, 120, 300, 100},
		"same epoch":      {[]int{1, 0, 1001, 0}, 1001, 0, 170, 0},
		"power cut":       {[]int{2, 0, 3, 150}, 2, 0, 170, 150},
	} {
		v := &segment.View{LogEnd: c.end}
		for e := range slices.Chunk(c.epochs, 2) {
			v.Epoch = record.Epoch(e[0])
			v.Epochs = append(v.Epochs, segment.EpochStart{Epoch: v.Epoch, Start: record.Offset(e[1])})
		}
		l := history.Log{Start: c.start, End: c.end, Epoch: v.Epoch, EpochEnd: func(e record.Epoch) (record.Epoch, record.Offset, error) {
			e, end := v.EndOffsetFor(e)
			return e, end, nil
		}}
		if at, found, err := l.ForkSince(c.seen, 200); err != nil || found != (c.want >= 0) || found && at != c.want {
			t.Errorf("%s: %d, %t, %v", name, at, found, err)
		}
	}
}

// Goal: epochs from the clock cost few requests. Method: random logs with up to three forks, whose first epochs may have expired.
func TestSearchIsLogarithmic(t *testing.T) {
	for seed := range uint64(500) {
		random := rand.New(rand.NewPCG(seed, 0))
		v, from := &segment.View{LogEnd: 400}, record.Offset(1+random.IntN(400))
		v.Epoch = record.Epoch(1 + random.IntN(2)*5_000_000)
		v.Epochs = []segment.EpochStart{{Epoch: v.Epoch}}
		var first, wanted record.Offset
		for start := record.Offset(100); start < v.LogEnd; start += 100 {
			if v.Epoch++; random.IntN(2) == 0 {
				v.Epoch += history.Gap + record.Epoch(random.IntN(2)*random.IntN(5_000_000))
				if first = cmp.Or(first, start); start >= from {
					wanted = cmp.Or(wanted, start)
				}
			}
			v.Epochs = append(v.Epochs, segment.EpochStart{Epoch: v.Epoch, Start: start})
		}
		requests := 0
		l := history.Log{End: v.LogEnd, Epoch: v.Epoch, EpochEnd: func(e record.Epoch) (record.Epoch, record.Offset, error) {
			requests++
			e, end := v.EndOffsetFor(e)
			return e, end, nil
		}}
		gap, _, _ := l.FirstGap()
		if fork, _, _ := l.FirstFork(0, from); gap != first || fork != wanted || requests > 45 {
			t.Fatalf("seed %d: %v from %d: gap %d, fork %d, %d requests", seed, v.Epochs, from, gap, fork, requests)
		}
	}
}

// Goal: any text from a target parses, and keeps its meaning when it is written again. Method: fuzzing.
func FuzzSplit(f *testing.F) {
	f.Add("1f~abc~~100")
	f.Fuzz(func(t *testing.T, text string) {
		before, b := history.Split(text)
		if again, c := history.Split(before + b.String()); again != before || c != b || b.Start < 0 {
			t.Errorf("%q, %v became %q, %v", before, b, again, c)
		}
	})
}

// Goal: a target that has a branch of the sink's history claims more than that history, also without a record of the branch. The controls
// are the branch itself, its sibling, and another reading.
func TestRememberedOfLaterBranch(t *testing.T) {
	child, sibling := history.Branch{}.Fork(15, "first").String(), history.Branch{}.Fork(15, "second").String()
	for _, c := range []struct {
		current    string
		next, want record.Offset
	}{{"a", 25, 25}, {"a", 15, 16}, {"a" + child, 15, 15}, {"a" + sibling, 25, 15}, {"b", 25, 0}} {
		if got := history.Remembered("a"+child, c.next, c.current); got != c.want {
			t.Errorf("%+v: %d", c, got)
		}
	}
}
