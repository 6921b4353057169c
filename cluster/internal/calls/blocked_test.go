package calls

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/actor/call"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
	"github.com/millstream-io/millstream/topology/query"
)

// stuckStores has one blocked actor in each partition, and never responds for partition 0.
type stuckStores struct{ topology.Querier }

func (stuckStores) QueryRow(ctx context.Context, get query.Get) (query.Got, error) {
	if get.Partition == 0 {
		<-ctx.Done()
	}
	tally := mailbox.Tally{Blocked: 1, Waiting: 1}
	return query.Got{Found: true, Value: tally.Append(nil)}, ctx.Err()
}

// Goal: a commit that hangs hides the blocked actors of no other partition or type. Method: two types with three partitions.
func TestCountBesideAStuckCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &Service{c: Config{Stores: stuckStores{}}}
		types := []call.Type{{App: "a", Partitions: 3}, {App: "b", Partitions: 3}}
		if s.countBlocked(t.Context(), types); types[0].Blocked != 2 || types[1].Blocked != 2 {
			t.Errorf("%+v", types)
		}
	})
}
