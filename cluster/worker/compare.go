package worker

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/cluster/worker/runner"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/connect"
)

// Compare has a source compare tables with their topics, and returns their names when the request is stored. The task goes on running,
// and the status has the results.
func (w *Worker) Compare(ctx context.Context, who caller.Who, name string, r report.Compare) (_ report.Compare, err error) {
	a, err := w.requester(who)
	if err != nil {
		return r, err
	}
	named := strings.Join(r.Tables, ", ")
	defer func() { a.note("compare connector tables", name, named, err) }()
	_, d, err := w.look(ctx, who, name)
	if err != nil {
		return r, err
	}
	if p, _ := w.plugin(d.Plugin); !p.Snapshots {
		return r, fault.New(fault.InvalidRequest, "%s compares no tables", d.Plugin).WithHint("postgres-cdc and mysql-cdc do")
	}
	captured, err := w.comparableTables(ctx, d)
	if err != nil {
		return r, w.clientError(err)
	}
	if len(r.Tables) == 0 {
		r.Tables = slices.Sorted(maps.Keys(captured))
	}
	for _, table := range r.Tables {
		if captured[table] == nil {
			return r, fault.New(fault.InvalidRequest, "connector %s compares no table %.100q", name, table).
				WithHint("`millstream connect describe %s` lists its tables", name)
		}
	}
	return r, w.clientError(w.store(ctx, func(c *catalog) (*defined, error) {
		was, err := a.find(c, name)
		if err != nil {
			return nil, err
		}
		// The time exceeds the numbers in the offsets of an earlier connector with this name.
		next, number := *was, uint64(w.ports.Now().UnixMilli())
		next.Compares = capturestate.ComparisonRequests{}
		for table, last := range captured {
			number = max(number, last.Request+1)
			if was.Compares[table] > last.Request {
				next.Compares[table] = was.Compares[table]
			}
		}
		for _, table := range r.Tables {
			next.Compares[table] = max(number, was.Compares[table]+1)
		}
		return &next, was.changeable()
	}))
}

// comparableTables returns the last comparison of each table. A task that is starting may not have listed its tables yet.
func (w *Worker) comparableTables(ctx context.Context, d *defined) (map[string]*capturestate.Comparison, error) {
	ctx, cancel := w.request(ctx, requestTime)
	defer cancel()
	for policy, attempt := (backoff.Policy{Min: 10 * time.Millisecond, Max: time.Second}), 0; w.capturesChanges(d); attempt++ {
		task := w.captureTask(d, 0, false)
		if task.outdated {
			return nil, fault.New(fault.UnsupportedVersion, "connector %s runs on a node whose release compares no tables", d.name).
				WithHint("upgrade all nodes")
		} else if task.state != capturestate.Starting {
			break
		}
		if policy.Wait(ctx, attempt) != nil {
			return nil, fault.New(fault.RequestTimedOut, "connector %s is still starting", d.name).WithHint("try again")
		}
	}
	w.captures.version.Add(1)
	all := map[string]*capturestate.Comparison{}
	for _, t := range w.comparedTables(ctx, d) {
		all[t.Schema+"."+t.Name] = t.Compared
	}
	return all, ctx.Err()
}

// comparedTables returns the tables that a connector compares. Without a running task, they are from its source offsets.
func (w *Worker) comparedTables(ctx context.Context, d *defined) []capturestate.SourceTable {
	if !w.capturesChanges(d) {
		return nil
	}
	w.captureListing(ctx, nil, func(other *defined) bool { return other.ID == d.ID })
	for _, s := range w.sourceWatches() {
		if s.ID == d.ID {
			all := slices.Clone(s.state.Load().capture.Tables)
			return slices.DeleteFunc(all, func(t capturestate.SourceTable) bool { return t.Compared == nil })
		}
	}
	return nil
}

func (w *Worker) lastComparisons(ctx context.Context, d *defined) (all []report.Comparison) {
	for _, t := range w.comparedTables(ctx, d) {
		last := t.Compared
		c := report.Comparison{Table: t.Schema + "." + t.Name, Result: last.Result, Detail: last.Detail}
		if c.Pending = d.Compares[c.Table] > last.Request; last.Result != "" {
			c.Time = time.UnixMilli(last.EndedMs).UTC()
		}
		if last.Result == capturestate.Differs && t.ReadMs > last.EndedMs {
			c.Detail += "; a snapshot or --dismiss has followed"
		}
		all = append(all, c)
	}
	return all
}

// comparisons serves one attempt of a task.
func (w *Worker) comparisons(d *defined, p *aclCheck) *runner.Comparisons {
	plugin := p.setup.plugin
	return &runner.Comparisons{
		Turn: w.compareTurn,
		Disk: w.compareDisk,
		Requests: func() capturestate.ComparisonRequests {
			if now := w.catalog().byName[d.name]; now != nil && now.ID == d.ID {
				return now.Compares
			}
			return nil
		},
		Codec: func() (connect.Step, connect.Converter, connect.Converter, error) {
			s := w.prepare(plugin, d.Config, w.formatsOver(p.registry()))
			return s.step(), s.key, s.value, invalid(s.problems)
		},
	}
}
