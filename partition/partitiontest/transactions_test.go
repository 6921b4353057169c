package partitiontest

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/cryptotest"

	"github.com/millstream-io/millstream/tests/integration"
)

var txnSeeds = flag.Int("txn-seeds", 12, "how many seeds TestTransactionSeeds runs")

func transactionsFor(seed uint64) Options {
	return Options{Seed: seed, Replicas: []int{5, 3, 3}[seed%3], Trim: seed%2 == 0, Compact: seed%4 < 2, Move: seed%5 < 2}
}

func transact(t *testing.T, o Options) (*Transactions, []string) {
	cryptotest.SetGlobalRandom(t, o.Seed)
	w := NewTransactions(o)
	return w, w.Run()
}

// Goal: transactions are atomic, durable and end, whatever happens to coordinators, partitions and producers. Method: seeds
// with 3 and 5 replicas, which in some come and go; so many of them must also reach the paths that the faults are there for.
// -txn-seeds and -seed choose.
func TestTransactionSeeds(t *testing.T) {
	first, last := *firstSeed, *firstSeed+uint64(*txnSeeds)-1
	if *seed != 0 {
		first, last = *seed, *seed
	}
	counts := map[string]int{}
	for s := first; s <= last; s++ {
		t.Run(fmt.Sprint(s), func(t *testing.T) {
			w, failures := transact(t, transactionsFor(s))
			if len(failures) > 0 {
				t.Errorf("%s\nreplay: go test ./partition/partitiontest -run TestTransactionSeeds -seed %d", strings.Join(failures, "\n"), s)
			}
			for what, n := range w.reached {
				counts[what] += n
			}
		})
	}
	t.Log(counts)
	for _, what := range []string{
		"commit true, bump true", "commit false, bump true", "commit true, bump false", "commit false, bump false", "read-committed",
		"late", "fenced", "recovered", "timed-out", "new-producer-id", "row-uncertain", "coordinator-stopped", "loaded-Ongoing",
		"loaded-PrepareCommit", "loaded-PrepareAbort", "marker: invalid producer epoch", "committed-compacted", "trim", "installed",
		"commit-markers-dropped", "removed", "lost",
	} {
		if last-first >= 99 && counts[what] == 0 {
			t.Errorf("never reached: %s", what)
		}
	}
}

// Goal: a run with transactions can be replayed. Method: the same seed twice gives the same trace.
func TestTransactionsReplay(t *testing.T) {
	a, _ := transact(t, transactionsFor(4))
	if b, _ := transact(t, transactionsFor(4)); a.Trace() != b.Trace() {
		t.Errorf("the traces %x and %x", a.Trace(), b.Trace())
	}
}

// Goal: each checker of transactions sees what it is there for. Method: break that very thing, and find it within some seeds.
func TestTransactionCheckersSee(t *testing.T) {
	integration.Slow(t)
	for _, c := range []struct {
		name, property, says string
		broken               Break
	}{
		{"read what is aborted", "T1", "aborted or open", ReadAborted},
		{"commit by a late request", "T1", "nobody asked for", NoBump},
		{"abort in one partition", "T2", "is torn", FlipMarker},
		{"decide in memory", "T3", "is lost", DecideInMemory},
		{"ask followers", "T4", "went back", StableOfAnyone},
		{"read to the high watermark", "T4", "open transactions begin", ReadUnstable},
		{"do not ask the coordinator", "T5", "hangs", NoEnlist},
		{"keep the epoch", "T6", "which is newer", NoBump},
		{"take a late marker of the same epoch", "T6", "which is newer", ForgetBumped},
		{"answer for a newer coordinator", "T7", "is refused", TrustMemory},
		{"step over records", "T8", "from a reader", SkipCommitted},
	} {
		t.Run(c.name, func(t *testing.T) {
			for s := uint64(1); s <= 200; s++ {
				_, failures := transact(t, Options{Seed: s, Break: c.broken})
				if i := slices.IndexFunc(failures, func(f string) bool {
					return strings.HasPrefix(f, c.property) && strings.Contains(f, c.says)
				}); i >= 0 {
					t.Logf("seed %d: %s", s, failures[i])
					return
				}
			}
			t.Errorf("no seed showed %s broken", c.property)
		})
	}
}
