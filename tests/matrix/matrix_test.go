//go:build integration && linux

package matrix

import (
	"flag"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

var (
	seed      = flag.Uint64("seed", 1, "chooses nodes, moments, and the events of -sample and -pairs")
	sample    = flag.Int("sample", 0, "run only so many events")
	pairCount = flag.Int("pairs", 1, "how many pairs of events to run")
	onlyPair  = flag.String("pair", "", "run these two events, with a comma, instead of those that the seed chooses")
)

// Goal: every row passes under every event. Method: a new cluster for each event; see cell_test.go for the verdict.
func TestEvents(t *testing.T) {
	chosen := slices.Clone(events)
	if *sample > 0 {
		rand.New(rand.NewPCG(*seed, 0)).Shuffle(len(chosen), func(i, j int) { chosen[i], chosen[j] = chosen[j], chosen[i] })
		chosen = chosen[:min(*sample, len(chosen))]
	}
	for _, e := range chosen {
		t.Run(e.name, func(t *testing.T) {
			w := startWorld(t, *seed+uint64(crc32.ChecksumIEEE([]byte(e.name))), e.release)
			w.awaitMoment()
			w.happen(e)()
			w.judgeAll()
		})
	}
}

// Goal: the same for two events, of which the second comes before the first is over or remedied. Method: each pair has its own seed.
func TestPairs(t *testing.T) {
	for s := *seed; s < *seed+uint64(*pairCount); s++ {
		first, second := pairOf(s)
		t.Run(first.name+"+"+second.name, func(t *testing.T) {
			t.Logf("again with: -run Pairs -seed %d -pair %s,%s", s, first.name, second.name)
			w := startWorld(t, s, first.release)
			w.isPair = true
			w.awaitMoment()
			endFirst := w.happen(first)
			if first.isTrouble && !second.needsAll {
				w.happen(second)()
				endFirst()
			} else {
				endFirst()
				w.awaitMoment()
				w.happen(second)()
			}
			for _, c := range w.cells { // one event may hide the other's reaction
				for _, e := range c.expected {
					e.sometimes = true
				}
			}
			w.judgeAll()
		})
	}
}

func pairOf(seed uint64) (first, second *event) {
	if a, b, ok := strings.Cut(*onlyPair, ","); ok {
		named := func(name string) *event {
			return events[slices.IndexFunc(events, func(e *event) bool { return e.name == name })]
		}
		return named(a), named(b)
	}
	for random := rand.New(rand.NewPCG(seed, 0)); first == second || second.release != ""; {
		first, second = events[random.IntN(len(events))], events[random.IntN(len(events))]
	}
	return first, second
}

func (w *world) awaitMoment() { w.awaitLoad(w.random.Int64N(openBuckets)) }

// judgeAll reports each cell as a subtest.
func (w *world) judgeAll() {
	verdicts := make([]error, len(w.cells))
	took := make([]time.Duration, len(w.cells))
	_ = forAll(w.cells, func(c *cell) error {
		i, began := slices.Index(w.cells, c), time.Now()
		verdicts[i] = c.judge()
		took[i] = time.Since(began).Round(time.Second)
		return nil
	})
	for i, c := range w.cells {
		w.t.Run(c.row.name, func(t *testing.T) {
			if verdicts[i] != nil {
				t.Fatal(verdicts[i])
			}
			t.Log("passed after", took[i], strings.Join(c.heard(), "\n"))
		})
	}
	check(w.t, w.awaitHealthy())
}

// Goal: each row's checker finds an item that its result lacks, one that it should not have, and one that it has twice. Method: the
// first is acknowledged in the ledger and never sent, the second is sent past the ledger, and the third is sent twice. For a captured
// table, the connector is stopped instead.
func TestCheckers(t *testing.T) {
	w := startWorld(t, *seed, "")
	w.each(func(c *cell) error {
		c.feeder.finish()
		if table, ok := c.feature.(interface{ misleadChecker() error }); ok {
			if err := table.misleadChecker(); err != nil {
				return err
			}
			return c.awaitDifference("lacks", "has more than")
		}
		c.place.acknowledge(c.place.next())
		const unknownID = 1000
		if err := c.sendItem(unknownID); err != nil {
			return err
		}
		if err := c.awaitDifference("lacks 1 items", "never sent: 1 items from 1000"); err != nil || c.row.atLeastOnce || c.row.isKeyed {
			return err
		}
		twice := c.place.next()
		for c.isBypassing(twice) { // a call with the same request id has no effect
			twice = c.place.next()
		}
		send := func() error { return c.sendItem(twice) }
		return inOrder(send, send, func() error { return c.awaitDifference("repeats 1 items") })
	})
}

// Goal: a status passes only if a lasting reaction explains it, and a certain reaction must show. Method: lines for one reaction.
func TestCheckersOfStatus(t *testing.T) {
	for _, test := range []struct {
		line                    string
		lasts, isHeard, mayStay bool
	}{
		{"app: input missed", true, true, true},
		{"app: input missed", false, true, false},
		{`app: input missed, "state":"failed"`, true, true, false},
		{"app: something else", true, false, false},
		{"health: degraded: see there", true, false, false},
	} {
		c := &cell{expected: []*expectation{{reaction: reaction{says: "input missed", lasts: test.lasts}}}}
		if problems := c.hear([]string{test.line}); (len(problems) == 0) != test.mayStay || (c.unheard() == nil) != test.isHeard {
			t.Errorf("%+v: the problems are %q, and %v", test, problems, c.unheard())
		}
	}
}

func (c *cell) awaitDifference(parts ...string) error {
	return retry(c.place.ctx, func() error {
		found := fmt.Sprint(c.compare())
		if slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(found, part) }) {
			return fmt.Errorf("the checker finds %q, not %q", found, parts)
		}
		return nil
	})
}
