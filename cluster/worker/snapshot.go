package worker

import (
	"context"
	"maps"
	"math/rand/v2"
	"strings"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/connect"
)

// maxTableBytes is above the longest SCHEMA.TABLE of any database.
const maxTableBytes = 600

// Snapshotter is a call of a Worker that is not in API, because programs implement API.
type Snapshotter interface {
	// Snapshot has a source read a table again. It returns when the request is stored; the task restarts and follows it.
	Snapshot(ctx context.Context, who caller.Who, name string, r report.Snapshot) error
}

// Snapshot implements Snapshotter.
func (w *Worker) Snapshot(ctx context.Context, who caller.Who, name string, r report.Snapshot) error {
	a, err := w.requester(who)
	switch {
	case err != nil:
		return err
	case !strings.Contains(r.Table, ".") || len(r.Table) > maxTableBytes:
		return fault.New(fault.InvalidRequest, "%.100q names no table", r.Table).WithHint("write SCHEMA.TABLE, or DATABASE.TABLE")
	case r.Dismiss && r.Truncate:
		return fault.New(fault.InvalidRequest, "dismiss reads nothing, so it takes no truncation").WithHint("ask for one of them")
	}
	err = w.clientError(w.store(ctx, func(c *catalog) (*defined, error) {
		was, err := a.find(c, name)
		if err != nil {
			return nil, err
		}
		if err := was.changeable(); err != nil {
			return nil, err
		}
		if p, _ := w.plugin(was.Plugin); !p.Snapshots {
			return nil, fault.New(fault.InvalidRequest, "%s takes no snapshots of tables", was.Plugin).
				WithHint("to read all again, stop the connector and reset its offsets")
		}
		d := *was
		d.Generation, d.Snapshots = rand.Uint64()|1, map[string]connect.Snapshot{}
		maps.Copy(d.Snapshots, was.Snapshots)
		d.Snapshots[r.Table] = connect.Snapshot{ID: rand.Uint64() | 1, Truncate: r.Truncate, Dismiss: r.Dismiss}
		return &d, nil
	}))
	a.note("snapshot connector table", name, r.Table, err)
	return err
}
