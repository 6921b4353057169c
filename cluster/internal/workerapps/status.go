package workerapps

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/observe/fanout"
	"github.com/millstream-io/millstream/proto/access"
)

// StatusReport is the fan-out report with a list of app.NodeWorkers. The request is the name of an application, or empty for all
// without their failures.
const StatusReport = "workers"

// Local is what this node knows of each application, by name and without failures. It does not block.
func (s *Service) Local() []app.NodeWorkers { return s.local("") }

func (s *Service) local(only string) (parts []app.NodeWorkers) {
	all := *s.revisions.Load()
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if only != "" && name != only {
			continue
		}
		r := all[name]
		p := app.NodeWorkers{App: name, Connected: s.dispatcher.Workers(name), Served: s.dispatcher.Served(r.Generation), Paused: r.Paused}
		p.WaitsForRegistry = r.app.outage.lasts(s.ports.Now())
		if err := r.app.runError.Load(); r.held != nil {
			p.Error = clip(r.held.Error(), maxErrorBytes)
		} else if err != nil {
			p.Error = clip((*err).Error(), maxErrorBytes)
		}
		r.app.withLedger(func(l *ledger) {
			if p.Blocked, p.Failed = l.countBlocked(), l.failed; only != "" {
				p.Failures = l.failures()
			}
		})
		parts = append(parts, p)
	}
	return parts
}

// gather sums up the reports of the nodes that respond, by application.
func (s *Service) gather(ctx context.Context, only string) map[string]app.NodeWorkers {
	ctx, cancel := context.WithTimeout(ctx, fanout.DefaultTimeout)
	defer cancel()
	sums := map[string]app.NodeWorkers{}
	for _, response := range s.ports.Fanout.AskAll(ctx, StatusReport, []byte(only)) {
		var parts []app.NodeWorkers
		if response.Err != nil || json.Unmarshal(response.Report, &parts) != nil {
			continue // its workers serve no task, and the cluster's health names the node
		}
		for _, p := range parts {
			sums[p.App] = sums[p.App].Plus(p)
		}
	}
	return sums
}

func (r *revision) status(sum app.NodeWorkers) *app.Workers {
	w := &app.Workers{
		Version: r.Version, Owner: r.stored.Owner.Name, Problem: sum.Problem(), Error: sum.Error,
		Connected: append([]app.Worker{}, sum.Connected...), Failures: append([]app.WorkerFailure{}, firstFailures(sum.Failures)...),
	}
	slices.SortStableFunc(w.Connected, func(a, b app.Worker) int { return cmp.Compare(a.Name, b.Name) })
	return w
}

// Problems says what is wrong with each application that the caller may describe. It blocks on the other nodes.
func (s *Service) Problems(ctx context.Context, who caller.Who) map[string]string {
	if len(*s.revisions.Load()) == 0 {
		return nil
	}
	problems := map[string]string{}
	for name, sum := range s.gather(ctx, "") {
		if p := sum.Problem(); p != "" && (who.Principal == nil || s.ports.Guarded.Operations(who, appResource(name)).Has(access.Describe)) {
			problems[name] = p
		}
	}
	return problems
}
