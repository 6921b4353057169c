//go:build node || integration

package statements_test

import (
	"context"
	"errors"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/cluster/statements/internal/atomicwrite"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: an append that was prepared before a growth fails after another node's fence. Method: both happen right after its check of the
// count. The control has no fence.
func TestWritesAreFencedAfterGrowth(t *testing.T) {
	node, who := clustertest.Start(t, cluster.Config{SQL: &statements.Config{}}), caller.Local("test")
	port := statements.PortOf(node.SQL())
	for name, want := range map[string]error{"fenced": atomicwrite.ErrConflict, "control": nil} {
		if _, err := node.Client().EnsureTopic(t.Context(), client.NewTopic{Name: name, Partitions: 1}); err != nil {
			t.Fatal(err)
		}
		old, _ := port.Topic(who, broker.TopicRef{Name: name})
		grown := false
		current := func(ctx context.Context) error {
			if grown {
				return atomicwrite.ErrConflict
			}
			grown = true
			if err := node.Client().AddPartitions(ctx, name, 2); err != nil || want == nil {
				return err
			}
			topic, _ := port.Topic(who, broker.TopicRef{Name: name})
			if err := atomicwrite.New(port, who, 2).Fence(ctx, topic); err != nil {
				t.Error(err)
			}
			return nil
		}
		records := []atomicwrite.Record{{Record: record.Record{Key: []byte("k"), Value: []byte("1")}}}
		condition := atomicwrite.Condition{Read: atomicwrite.Ends{0}, Current: current}
		err := atomicwrite.New(port, who, 1).AppendIf(t.Context(), old, records, condition)
		if !errors.Is(err, want) {
			t.Errorf("%s: %v, want %v", name, err, want)
		}
	}
}
