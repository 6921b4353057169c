package partitiontest

import (
	"flag"
	"fmt"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"testing/cryptotest"
	"time"

	"github.com/millstream-io/millstream/tests/integration"
)

var (
	seeds     = flag.Int("seeds", 48, "how many seeds TestSeeds runs")
	firstSeed = flag.Uint64("first-seed", 1, "the seed that a run of many begins with")
	seed      = flag.Uint64("seed", 0, "run this one seed only")
)

// TestMain lets garbage pile up more than by default: runs are short and small, and most of their time is not to
// go into collecting it.
func TestMain(m *testing.M) {
	debug.SetGCPercent(400)
	os.Exit(m.Run())
}

// play runs one seed and returns its history and trace.
func play(t *testing.T, o Options) (*History, uint64) {
	cryptotest.SetGlobalRandom(t, o.Seed)
	c := New(o)
	h := c.Run()
	for what, n := range c.reached {
		reached[what] += n
	}
	if len(h.logs) > 0 {
		reached["acks-1-lost"] += h.lostOfAcks1()
	}
	return h, c.Trace()
}

// played is how many seeds TestSeeds has run.
var played int

// reached counts over all runs of this process what the faults brought about.
var reached = map[string]int{}

func optionsFor(seed uint64) Options {
	return Options{
		Seed: seed, Replicas: []int{3, 1, 3, 5}[seed%4], Machine: seed/4%2 == 0, Trim: seed%3 != 0,
		Compact: seed/8%2 == 1, Damage: seed%5 == 2, Fence: seed%7 < 4,
		Move: seed%9 >= 4, Older: []int{1, 2, 3, 0, 0, 0, 0, 0, 0, 0, 0}[seed%11],
	}
}

// Goal: no property breaks under loss, repetition, delay, isolation, slow disks and crashes that lose what
// was not synced. Method: run many seeds, 1, 3 and 5 replicas, and check what clients saw. -seeds and -seed
// choose others.
func TestSeeds(t *testing.T) {
	first, last := *firstSeed, *firstSeed+uint64(*seeds)-1
	if *seed != 0 {
		first, last = *seed, *seed
	}
	for s := first; s <= last; s++ {
		t.Run(fmt.Sprint(s), func(t *testing.T) {
			defer func() {
				if t.Failed() {
					t.Logf("replay: go test ./partition/partitiontest -run 'TestSeeds$' -seed %d -v", s)
				}
			}()
			h, _ := play(t, optionsFor(s))
			played++
			for _, f := range h.Check() {
				t.Error(f)
			}
			if n := h.lostOfAcks1(); n > 0 && optionsFor(s).Replicas == 1 && !optionsFor(s).Move {
				t.Errorf("P1: %d records that a single replica acknowledged with acks 1 are lost", n)
			}
		})
	}
}

// Goal: where records are acknowledged before they are durable, a crash takes only those that are younger than the
// topic says, and of fences, log starts and votes nothing. Method: seeds with one replica of such a topic.
func TestRelaxedSeeds(t *testing.T) {
	before := reached["hardened"]
	for s := uint64(1); s <= 40; s++ {
		t.Run(fmt.Sprint(s), func(t *testing.T) {
			h, _ := play(t, Options{Seed: s, Replicas: 1, Relaxed: true, Fence: true, Trim: s%2 == 0})
			for _, f := range h.Check() {
				t.Error(f)
			}
		})
	}
	if reached["hardened"] == before {
		t.Error("nothing became durable by the clock")
	}
}

// Goal: no property breaks where several records of a key stay. Method: seeds with a compacted topic that keeps three.
func TestHistorySeeds(t *testing.T) {
	for s := uint64(8); s < 14; s++ {
		t.Run(fmt.Sprint(s), func(t *testing.T) {
			o := optionsFor(s)
			o.Compact, o.KeepPerKey = true, 3
			h, _ := play(t, o)
			for _, f := range h.Check() {
				t.Error(f)
			}
		})
	}
	if reached["recall"] == 0 {
		t.Error("no pass has turned back to clean entries")
	}
}

// Goal: a run can be replayed. Method: the same seed twice gives the same trace, another one another.
func TestSameSeedSameTrace(t *testing.T) {
	trace := func(seed uint64) (hash uint64) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { _, hash = play(t, optionsFor(seed)) })
		return hash
	}
	for _, s := range []uint64{1, 3, 4} {
		if a, b := trace(s), trace(s); a != b {
			t.Errorf("seed %d gave the traces %x and %x", s, a, b)
		}
	}
	if trace(1) == trace(5) {
		t.Error("different seeds gave the same trace")
	}
}

// Goal: each checker sees what it is there for. Method: break that very thing, and find it within some seeds.
func TestCheckersSee(t *testing.T) {
	integration.Slow(t)
	for _, c := range []struct {
		name, property, says string
		o                    Options
	}{
		{"ack early", "P1", "is not there", Options{Break: AckEarly}},
		{"acknowledge before the sync", "P1", "is not there", Options{Break: NoSync, Replicas: 1}},
		{"resend in reverse order", "P2", "follows number", Options{Break: ResendReversed}},
		{"retry without idempotence", "P3", "is there twice", Options{Break: NotIdempotent}},
		{"read behind the high watermark", "P4", "was read as", Options{Break: ReadAhead}},
		{"forget the vote", "P5", "both lead", Options{Break: ForgetVote, Hunt: true}},
		{"leave a majority cut off", "P9", "not done", Options{Break: NeverHeal}},
		{"leave a majority cut off", "P9", "no question was answered", Options{Break: NeverHeal, Machine: true}},
		{"ask anyone", "P10", "before the question", Options{Break: AskAnyone, Machine: true}},
		{"forget the log start", "P4", "log start went back", Options{Break: ForgetStart, Trim: true}},
		{"cut off too much", "P4", "can't read offset", Options{Break: TrimTooMuch, Trim: true}},
		{"serve what is trimmed", "P4", "below the log start was read", Options{Break: ServeTrimmed, Trim: true}},
		{"drop tombstones early", "P4", "and was gone", Options{Break: DropTombstones, Compact: true}},
		{"drop tombstones early", "P4", "without compaction with \"\"", Options{Break: DropTombstones, Compact: true}},
		{"compact what is not committed", "P4", "without compaction with", Options{Break: CleanUncommitted, Compact: true}},
		{"drop the newest", "P4", "was not given to a consumer", Options{Break: DropNewest, Compact: true}},
		{"drop the newest", "P4", "the newest is", Options{Break: DropNewest, Compact: true}},
		{"serve damage", "P11", "served", Options{Break: ServeDamaged, Damage: true, Compact: true}},
		{"lead with damage", "P11", "knows since", Options{Break: LeadDamaged, Damage: true, Compact: true}},
		{"forget fences", "P5", "behind the fence of", Options{Break: ForgetFence, Fence: true, Replicas: 1}},
		{"never durable", "P1", "is not there", Options{Break: NeverDurable, Relaxed: true, Replicas: 1, BucketBytes: 1 << 20}},
		{"found again after a loss", "P1", "", Options{Break: FindAgain, Move: true}},
		{"ignore the start number", "P11", "had acknowledged entry", Options{
			Break: IgnoreStart, Move: true, Chaos: time.Minute, Batches: 200,
		}},
		{"vote while joining", "P5", "both lead", Options{Break: VoteJoining, Move: true, Seed: 4}}, // a seed before it takes a minute
		{"drop the type of a membership entry", "P12", "knows the members", Options{Break: DropType, Move: true}},
		{"expire early", "P4", "is given up, kept are", Options{Break: ExpireEarly, Trim: true}},
		{"forget orders to erase", "P13", "still holds", Options{Break: ForgetOrders, Erase: true, Seed: 13}},
		{"cut off before erasing", "P13", "still holds", Options{Break: CutBeforeErasing, Erase: true, Trim: true}},
		{"expect silence beside an older build", "P14", "idle", Options{Break: RestWithOlder, Older: 1}},
		{"erase the next record too", "P4", "without compaction with", Options{Break: EraseNext, Erase: true}},
	} {
		t.Run(c.name, func(t *testing.T) {
			for s := max(1, c.o.Seed); s <= 60; s++ {
				c.o.Seed = s
				var h *History
				if broken := panics(func() { h, _ = play(t, c.o) }); broken || h == nil {
					continue // raft itself noticed: not what this asks
				}
				for _, f := range h.Check() {
					if strings.HasPrefix(f, c.property) && strings.Contains(f, c.says) {
						t.Logf("seed %d: %s", s, f)
						return
					}
				}
			}
			t.Errorf("no seed showed %s broken", c.property)
		})
	}
}

func panics(f func()) (broken bool) {
	defer func() { broken = recover() != nil }()
	f()
	return false
}

// paths are what the faults are there for.
var paths = []string{
	"election", "truncated", "gathered", "waiting", "replay", "read-for-follower", "command", "query",
	"acked-after-retry", "answer-not-leader", "answer-request-timed-out", "answer-disk-full", "stopped",
	"acks-1-lost", "trim", "reset", "reclaim", "read-trimmed", "installed", "transfer", "pass", "records-dropped",
	"compacted", "skipped", "scan", "run-for-follower", "run-received", "damage", "damage-met",
	"ended", "elevated", "fence", "zombie", "sign", "peer-ended", "replica-stopped", "rested",
	"from-1-to-3", "from-3-to-1", "from-3-to-3", "from-3-to-5", "dismissed", "removed", "lost", "older-copy",
}

// Goal: the faults reach the paths that they are there for. Method: counters of each path; what the seeds of TestSeeds have not
// reached, more of them must.
func TestFaultsReach(t *testing.T) {
	missing := func() []string {
		return slices.DeleteFunc(slices.Clone(paths), func(what string) bool { return reached[what] > 0 })
	}
	for s := uint64(played + 1); s <= 1000 && len(missing()) > 0; s++ {
		t.Run(fmt.Sprint(s), func(t *testing.T) { play(t, optionsFor(s)) })
	}
	t.Log(reached)
	for _, what := range missing() {
		t.Errorf("never reached: %s", what)
	}
}

// Goal: a leader that is cut off at birth makes no second leader of its epoch as long as votes are kept.
// Method: the schedule under which forgotten votes are seen, unbroken.
func TestHuntedLeaders(t *testing.T) {
	for s := uint64(1); s <= 5; s++ {
		h, _ := play(t, Options{Seed: s, Hunt: true})
		for _, f := range h.Check() {
			t.Errorf("seed %d: %s", s, f)
		}
	}
}
