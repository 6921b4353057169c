package host

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/query"
)

var _ topology.Querier = (*Host)(nil)

// waitPause is the retry interval of a query that waits for its task.
const waitPause = 20 * time.Millisecond

// QueryRow reads one committed row from a state store of an application that runs on this host; topology.Get is the typed form.
// If the row's task runs on another copy, the query is forwarded there. Errors are those of topology.Querier, and
// fault.InvalidConfig if that copy has no Config.Listen.
func (h *Host) QueryRow(ctx context.Context, g query.Get) (query.Got, error) {
	return retryWhileStarting(ctx, h, g.Wait, func() (query.Got, error) {
		if at := h.placeOf(g.Target, g.Partition, g.Owner); at.member != 0 {
			return askPeer[query.Got](ctx, h.peers, at, rowPath, g)
		}
		return h.apps.QueryRow(ctx, local, g)
	})
}

// QueryPage reads one page of committed rows; topology.Scan is the typed form. A page never spans the tasks of two copies. Errors
// are those of QueryRow.
func (h *Host) QueryPage(ctx context.Context, s query.Scan) (query.Page, error) {
	first := s.Partition
	if first == query.AnyPartition && s.Of == nil {
		first = max(s.From.Partition, 0)
	}
	return retryWhileStarting(ctx, h, s.Wait, func() (query.Page, error) {
		if at := h.placeOf(s.Target, first, s.Of); at.member != 0 {
			return askPeer[query.Page](ctx, h.peers, at, pagePath, s)
		}
		return h.apps.QueryPage(ctx, local, s)
	})
}

// retryWhileStarting retries, if wait is set, while the application or the task is not running.
func retryWhileStarting[A any](ctx context.Context, h *Host, wait bool, ask func() (A, error)) (a A, err error) {
	for {
		last := err
		if a, err = ask(); err != nil && last != nil && ctx.Err() != nil {
			return a, last
		}
		code := fault.CodeOf(err)
		starting := code == fault.UnknownApp || code == fault.TaskNotRunning
		if !wait || !starting || h.closing.Err() != nil || backoff.Sleep(ctx, waitPause) != nil {
			return a, err
		}
	}
}

// place is the location of a task on another copy.
type place struct {
	task    string
	member  record.MemberID // 0: this host handles the query, or reports the error
	address string
}

// placeOf finds the task that has a partition or a key of a store.
func (h *Host) placeOf(of query.Target, p record.Partition, key []byte) place {
	s := h.groups.standing(of.App)
	for n, sub := range s.Table.Subs {
		i := slices.IndexFunc(sub.Stores, func(s placement.Store) bool { return s.Name == of.Store })
		if i < 0 {
			continue
		}
		if p == query.AnyPartition {
			spread := 0
			for _, name := range sub.Stores[i].Feeds {
				t, _ := h.kafka.Topic(local, name)
				spread = max(spread, t.Partitions)
			}
			p = record.PartitionFor(key, cmp.Or(spread, sub.Tasks, 1))
		}
		name := placement.TaskName(n, p)
		if m := s.Table.Tasks[name].Member; m != s.Self {
			return place{of.App + "/" + name, m, s.Addresses[m]}
		}
	}
	return place{}
}
