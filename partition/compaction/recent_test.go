package compaction

import (
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// leave makes one pass that leaves n records of a key. One that forgets does not recall the clean entries.
func (tr *trial) leave(t testing.TB, n int, bound uint64, limit int, forgets bool) {
	b := NewBuilder(tr.cleaned, limit)
	b.Leave(n)
	b.Decided(tr.log.decided(t))
	for _, e := range tr.log.entries {
		if e.Through() > bound {
			break
		}
		if _, err := b.Add(e); err != nil {
			t.Fatal(err)
		}
	}
	if b.TurnBack() && !forgets {
		for _, e := range tr.log.entries {
			if err := b.Recall(e); err != nil {
				t.Fatal(err)
			}
		}
	}
	p := b.Plan(tr.tombstones, tr.log.next())
	tr.log, tr.cleaned = tr.log.rewrite(t, p), p.Through()
	if tr.plain && p.Facts().Waiting > 0 {
		t.Fatalf("entry %d waits, so passes would never end", p.Facts().Waiting)
	}
}

// historyFaults says which records are missing though fewer than n are newer, and which are there though n newer ones are clean.
func (tr *trial) historyFaults(t testing.TB, n int) (wrong []string) {
	there := map[int64]bool{}
	for _, s := range tr.log.read(t) {
		there[int64(s.Offset)] = true
	}
	newer, newerClean := map[string]int{}, map[string]int{}
	for _, s := range slices.Backward(tr.history.read(t)) {
		switch key := string(s.Key); {
		case s.Key == nil:
			continue
		case newer[key] < n && !there[int64(s.Offset)]:
			wrong = append(wrong, fmt.Sprintf("record %d of key %s is missing", s.Offset, key))
		case newerClean[key] >= n && there[int64(s.Offset)]:
			wrong = append(wrong, fmt.Sprintf("record %d of key %s is one too many", s.Offset, key))
		}
		if newer[string(s.Key)]++; s.index <= tr.cleaned {
			newerClean[string(s.Key)]++
		}
	}
	return slices.Concat(wrong, tr.shape(t), tr.outcomes(t))
}

// histories grows and compacts a log some times, and returns what is wrong first.
func histories(t testing.TB, r *rapid.T, forgets bool) []string {
	tr, n := newTrial(), rapid.IntRange(2, 5).Draw(r, "leave")
	tr.plain = rapid.Bool().Draw(r, "plain")
	for range 4 {
		tr.grow(t, r)
		tr.tombstones = rapid.Uint64Range(tr.tombstones, tr.cleaned).Draw(r, "tombstones")
		bound := rapid.Uint64Range(tr.cleaned, tr.log.last()).Draw(r, "bound")
		tr.leave(t, n, bound, rapid.SampledFrom([]int{roomy, 8 * BytesPerKey}).Draw(r, "limit"), forgets)
		if wrong := tr.historyFaults(t, n); len(wrong) > 0 {
			return wrong
		}
	}
	return nil
}

// Goal: of each key the newest n records stay, tombstones too, and no more of those that are clean, in however many passes and with
// however little memory. Method: random logs against all that was ever written.
func TestHistoriesAgainstModel(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(r *rapid.T) {
		if wrong := histories(t, r, false); len(wrong) > 0 {
			r.Fatalf("%q", wrong)
		}
	})
}

// Goal: the checker sees records that should have gone. Method: passes that do not look at the clean entries.
func TestHistoryCheckerCatches(t *testing.T) {
	t.Parallel()
	for seed := range 500 {
		if rapid.Custom(func(r *rapid.T) bool { return len(histories(t, r, true)) > 0 }).Example(seed) {
			return
		}
	}
	t.Error("nobody noticed")
}
