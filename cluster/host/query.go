package host

import (
	"context"
	"time"

	apphost "github.com/millstream-io/millstream/cluster/app/host"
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
		if at := h.placeOf(g.App, h.router(g.App).OfGet(g)); at.member != 0 {
			return askPeer[query.Got](ctx, h.peers, at, rowPath, g)
		}
		return h.apps.QueryRow(ctx, local, g)
	})
}

// QueryPage reads one page of committed rows; topology.Scan is the typed form. A page never spans the tasks of two copies. Errors
// are those of QueryRow.
func (h *Host) QueryPage(ctx context.Context, s query.Scan) (query.Page, error) {
	return retryWhileStarting(ctx, h, s.Wait, func() (query.Page, error) {
		if at := h.placeOf(s.App, h.router(s.App).OfScan(s)); at.member != 0 {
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

func (h *Host) router(app string) apphost.Router {
	return apphost.Router{Subs: h.groups.standing(app).Table.Subs, Partitions: func(name string) int {
		t, _ := h.kafka.Topic(local, name)
		return t.Partitions
	}}
}

// placeOf finds the copy that has a task.
func (h *Host) placeOf(app, task string) place {
	s := h.groups.standing(app)
	if m := s.Table.Tasks[task].Member; m != s.Self {
		return place{app + "/" + task, m, s.Addresses[m]}
	}
	return place{}
}
