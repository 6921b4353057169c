package stateful

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
)

// Checkpoint is the progress of a cluster's application at one time, by partition.
type Checkpoint struct {
	Committed [Partitions]int64 // of the orders
	Seen      [Partitions]int64 // how many it had written out, a moment later
}

// TakeCheckpoint reads the current progress.
func TakeCheckpoint(t testing.TB, address string) (k Checkpoint) {
	t.Helper()
	c := connect(t, address)
	defer c.Close()
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	committed, err := kadm.NewClient(c).FetchOffsets(ctx, appName)
	if err := errors.Join(err, committed.Error()); err != nil {
		t.Fatal(err)
	}
	ends := endsOf(ctx, t, kadm.NewClient(c), seenTopic)
	for p := range int32(Partitions) {
		k.Committed[p], k.Seen[p] = committed[OrdersTopic][p].At, ends[seenTopic][p].Offset
	}
	return k
}

// Redone returns the orders that were committed at the checkpoint, and processed after it.
func (k Checkpoint) Redone(t testing.TB, address string) (faults []error) {
	t.Helper()
	logs, committed := ReadAll(t, address, OrdersTopic, seenTopic), map[[2]string]bool{}
	for p := range int32(Partitions) {
		for _, r := range logs[nameOf(OrdersTopic, p)].Records {
			committed[[2]string{string(r.Key), string(r.Value)}] = r.Offset < k.Committed[p]
		}
		for _, r := range logs[nameOf(seenTopic, p)].Records {
			if r.Offset >= k.Seen[p] && committed[[2]string{string(r.Key), string(r.Value)}] {
				faults = append(faults, fmt.Errorf("order %s of %s was committed, and comes again at %d", r.Value, r.Key, r.Offset))
			}
		}
	}
	return faults
}
