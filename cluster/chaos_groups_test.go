//go:build node || integration

package cluster

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// readInGroup makes consumers of one group join, leave, crash and stall until the faults end, and returns the remaining
// consumers.
func (c *chaos) readInGroup(calm <-chan struct{}) (readers []*reader) {
	rng := rand.New(rand.NewPCG(c.seed, 2))
	strategies := []kgo.GroupBalancer{kgo.RangeBalancer(), kgo.StickyBalancer(), kgo.CooperativeStickyBalancer()}
	strategy := kgo.Balancers(strategies[rng.IntN(len(strategies))])
	join := func() {
		name := fmt.Sprintf("r%d", rng.IntN(1_000_000))
		readers = append(readers, c.wire().reader(c.t, c.group, name, "g", "t", strategy))
	}
	join()
	join()
	var held sync.WaitGroup
	defer held.Wait()
	for {
		select {
		case <-calm:
			return readers
		case <-time.After(time.Duration(500+rng.IntN(4000)) * time.Millisecond):
		}
		at := rng.IntN(len(readers))
		switch what := rng.IntN(4); {
		case what == 0 || len(readers) < 2:
			join()
		case what == 1:
			readers[at].leave()
			readers = slices.Delete(readers, at, at+1)
		case what == 2:
			readers[at].crash()
			readers = slices.Delete(readers, at, at+1)
		default: // longer than its session now and then
			l, long := readers[at].wire, time.Duration(rng.IntN(12_000))*time.Millisecond
			held.Go(func() { l.hold(long) })
		}
	}
}

// watchOffsets keeps polling the group's committed offsets.
func (c *chaos) watchOffsets(calm <-chan struct{}) {
	cl := c.wire().client(c.t)
	defer cl.Close()
	for {
		select {
		case <-calm:
			return
		case <-time.After(200 * time.Millisecond):
		}
		for n := range int32(chaosPartitions) {
			c.group.looks(part{"t", n})
		}
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		at, err := kadm.NewClient(cl).FetchOffsets(ctx, "g")
		cancel()
		if err != nil || at.Error() != nil {
			continue
		}
		for n := range int32(chaosPartitions) {
			position := int64(-1)
			if o, ok := at.Lookup("t", n); ok {
				position = o.At
			}
			c.group.looked(part{"t", n}, position)
		}
	}
}
