package partitiontest

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
)

var tierSeeds = flag.Int("tier-seeds", 8, "how many seeds TestTieredSeeds runs")

func tieredOptions(seed uint64) Options {
	return Options{
		Seed: seed, Tier: true, Replicas: []int{3, 1, 3, 5}[seed%4], Trim: seed%3 != 0, Erase: seed%5 < 2, Move: seed%7 >= 3,
		Hunt: seed%11 == 10,
	}
}

// Goal: a tiered log loses and repeats no offset, drops no local record before its upload is committed, and leaves no object behind.
// Method: -tier-seeds runs, or -seed, of the real offload.Task with a faulty object store, outdated settings and the usual faults.
func TestTieredSeeds(t *testing.T) {
	first, last := *firstSeed, *firstSeed+uint64(*tierSeeds)-1
	if *seed != 0 {
		first, last = *seed, *seed
	}
	for s := first; s <= last; s++ {
		t.Run(fmt.Sprint(s), func(t *testing.T) {
			h, _ := play(t, tieredOptions(s))
			for _, f := range h.Check() {
				t.Errorf("%s\nreplay: go test ./partition/partitiontest -run TestTieredSeeds -seed %d -v", f, s)
			}
		})
	}
	for _, what := range []string{
		"object-put", "object-list", "object-delete", "object-response-lost", "offload-failed", "remote-read", "remote-expired",
		"remote-erased", "remote-installed", "page-of-pages", "tiering-disabled", "object-damaged",
	} {
		if t.Log(what, reached[what]); reached[what] == 0 && last-first >= 99 {
			t.Errorf("never reached: %s", what)
		}
	}
}

// Goal: a replica that joins behind a log start gets the leader's epochs. Method: a seed in which the leader trims its log to where a
// reader has stopped, which is just before the empty entry of a term.
func TestTrimWhereReaderStopped(t *testing.T) {
	h, _ := play(t, tieredOptions(40475809))
	for _, f := range h.Check() {
		t.Error(f)
	}
}

// Goal: a tiered run can be replayed. Method: the same seed twice.
func TestTieredSeedsRepeat(t *testing.T) {
	_, first := play(t, tieredOptions(5))
	if _, second := play(t, tieredOptions(5)); first != second {
		t.Errorf("traces %x and %x", first, second)
	}
}

// Goal: the checkers of tiered storage find what they look for. Method: break one thing, and run seeds until it is reported.
func TestTieredSeedsNegativeControls(t *testing.T) {
	for _, c := range []struct {
		broken Break
		want   string
	}{
		{LoseUpload, "P15: revision"}, {ReleaseEarly, "has dropped the records"}, {SweepListed, "P15: object"}, {NeverSweep, "P16"},
		{ForgetRemote, "P4"}, {DisableStale, "is given up"}, {KeepErased, "P13: an object"},
		{ForeignObject, "taken for a copy"}, {SkipVerify, "is not verified"},
	} {
		t.Run(c.want, func(t *testing.T) {
			for s := uint64(1); s <= 30; s++ {
				h, _ := play(t, Options{Seed: s, Replicas: 1, Batches: 15, Tier: true, Erase: c.broken == KeepErased, Break: c.broken})
				if slices.ContainsFunc(h.Check(), func(f string) bool { return strings.Contains(f, c.want) }) {
					return
				}
			}
			t.Error("not found in 30 seeds")
		})
	}
}
