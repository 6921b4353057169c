//go:build node || integration

package cluster

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/millstream-io/millstream/tests/integration"
)

var (
	chaosSeeds = flag.Int("chaos-seeds", 6, "how many seeds TestChaos runs")
	firstSeed  = flag.Int("first-seed", 0, "the seed that simulations of many begin with; TestChaos begins with the next")
	chaosSeed  = flag.Uint64("chaos-seed", 0, "run this one seed of TestChaos only")
)

const (
	chaosPartitions = 3
	chaosLasts      = 15 * time.Second
)

// Goal: whatever happens between the nodes of a cluster, no acknowledged record is lost, none is there twice, and each producer's
// stay in order; a group reads all of them, and each partition has one owner in it; an epoch has one leader; the metadata is
// linearisable. Method: franz-go over the Kafka listeners of three or five nodes, in fake time; nodes are cut off, one way too,
// closed and restarted, replicas are stopped, and links lose, duplicate and reorder messages. One checker for each guarantee,
// each with its own negative control.
func TestChaos(t *testing.T) {
	integration.Only(t)
	first, last := uint64(*firstSeed+1), uint64(*firstSeed+*chaosSeeds)
	if testing.Short() {
		last = first
	}
	if *chaosSeed != 0 {
		first, last = *chaosSeed, *chaosSeed
	}
	var histories []*history
	t.Cleanup(func() { checkTried(t, histories) })
	for seed := first; seed <= last; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			changes := &history{}
			histories = append(histories, changes)
			t.Parallel()
			defer func() {
				if t.Failed() {
					t.Logf("once more: go test -tags integration ./cluster -run 'TestChaos$' -args -chaos-seed %d", seed)
				}
			}()
			synctest.Test(t, func(t *testing.T) { newChaos(t, seed, changes).run() })
			changes.check(t) // it may take too long, and fake time would not tell
		})
	}
}

// chaos is a cluster under fault injection, and what its clients observed.
type chaos struct {
	*trio
	seed          uint64
	rng           *rand.Rand // of disturb
	records       *recordHistory
	group         *ledger
	leaderHistory *leaderHistory
	changes       *history
}

// newChaos makes the cluster of a seed: every fifth has five nodes.
func newChaos(t *testing.T, seed uint64, changes *history) *chaos {
	size := 3
	if seed%5 == 0 {
		size = 5
	}
	c := &chaos{
		trio: newNodes(t, size, seed, func(_ int, c *Config) { c.network.crashes = seed%4 != 3 }), seed: seed,
		rng:     rand.New(rand.NewPCG(seed, 1)),
		records: newRecordHistory(), group: newLedger(), leaderHistory: newLeaderHistory(), changes: changes,
	}
	c.group.saw, c.group.several = c.records.read, true
	return c
}

func (c *chaos) run() {
	defer func() { <-time.After(time.Second) }() // for responses in flight to clients that have closed
	defer c.close()
	c.until("the vote of all", func() bool { return c.voters() == c.size })
	admin := c.wire().client(c.t)
	defer admin.Close()
	if r, err := kadm.NewClient(admin).CreateTopic(context.Background(), chaosPartitions, 3, nil, "t"); err != nil || r.Err != nil {
		c.t.Fatal(r, err)
	}
	var writing, watching, reading sync.WaitGroup
	begun, calm := make(chan struct{}, 2), make(chan struct{})
	for n := range 2 {
		writing.Go(func() { c.produce(n, 300, begun) })
	}
	<-begun
	<-begun
	watching.Go(func() { c.watchLeaders(calm) })
	watching.Go(func() { c.watchOffsets(calm) })
	for n := 1; n <= 3; n++ {
		watching.Go(func() { c.change(n, calm) })
	}
	var readers []*reader
	reading.Go(func() { readers = c.readInGroup(calm) })
	c.disturb(chaosLasts)
	writing.Wait()
	close(calm)
	watching.Wait()
	reading.Wait()
	for _, r := range readers {
		defer r.leave()
	}
	c.until("the same leaders at all nodes", c.settled)
	c.wire().caughtUp(c.t, "g", chaosPartitions, 5*time.Minute)
	c.records.check(c.t, c.readAll(admin))
	c.group.check(c.t)
	c.leaderHistory.check(c.t)
}

// wire is how one client reaches nodes, all of them if none are named. Responses are delayed: a client that gets a retryable
// error at once would retry forever, and fake time would never advance.
func (c *chaos) wire(members ...int) *wire {
	seeds := c.addresses()
	if len(members) > 0 {
		seeds = nil
	}
	for _, n := range members {
		seeds = append(seeds, fmt.Sprintf("m%d:9092", n))
	}
	l := newWire(c.dial, seeds...)
	l.delay = time.Millisecond
	return l
}
