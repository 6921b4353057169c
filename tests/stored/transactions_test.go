//go:build node || integration

package stored

import (
	"context"
	"slices"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/record"
)

// goesOn takes the id whose transaction was open, which aborts that if its timeout has not, and commits one more. Consumers with
// read_committed see what was committed then, and all others see more.
func (x *Transacted) goesOn(t *testing.T, ctx context.Context, m *cluster.Member) {
	t.Helper()
	c := m.NewClient(client.WithPartitioner(client.Explicit))
	defer c.Close()
	if d, err := c.DescribeTransaction(ctx, x.Open); err != nil {
		t.Fatalf("%+v, %v", d, err)
	}
	if x.Compacted != "" {
		if value, err := FirstValue(ctx, c, x.Compacted); err != nil || value != "new" {
			t.Errorf("topic %s begins with %q: %v", x.Compacted, value, err)
		}
	}
	const later = "later"
	if err := c.Transact(ctx, x.Open, func(tx *client.Tx) error {
		for p := range record.Partition(Partitions) {
			if _, err := tx.Produce(ctx, client.Record{Topic: x.Topic, Partition: p, Value: []byte(later)}); err != nil {
				return err
			}
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	x.All, x.Committed = append(x.All, later), append(x.Committed, later)
	for isolation, want := range map[client.Isolation][]string{client.ReadCommitted: x.Committed, client.ReadUncommitted: x.All} {
		k := c.Consumer(isolation)
		defer k.Close()
		if err := k.Assign(ctx, x.Topic, client.FromEarliest()); err != nil {
			t.Fatal(err)
		}
		var got [Partitions][]string
		for n := 0; n < Partitions*len(want); {
			records, err := k.Poll(ctx)
			if err != nil {
				t.Fatalf("after %q: %v", got, err)
			}
			for _, r := range records {
				got[r.Partition] = append(got[r.Partition], string(r.Value))
				n++
			}
		}
		for p := range got {
			if !slices.Equal(got[p], want) {
				t.Errorf("partition %d shows %q, want %q", p, got[p], want)
			}
		}
	}
	if at, err := c.StableGroupOffsets(ctx, x.Group); err != nil || len(at) != 1 || at[0].Offset != x.Position {
		t.Errorf("the group is at %+v, want %d (%v)", at, x.Position, err)
	}
}
