package worker

import (
	"cmp"
	"context"
	"maps"
	"math/rand/v2"
	"strings"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/connect"
)

// Create implements API.
func (w *Worker) Create(ctx context.Context, who caller.Who, c report.Create) (report.Info, error) {
	name := cmp.Or(strings.TrimSpace(c.Name), strings.TrimSpace(c.Config[keyName]))
	target := cmp.Or(report.State(strings.ToUpper(string(c.InitialState))), report.Running)
	if target != report.Running && target != report.Paused && target != report.Stopped {
		return report.Info{}, fault.New(fault.InvalidRequest, "the initial state is %.40q, not RUNNING, PAUSED or STOPPED", c.InitialState)
	}
	info, _, err := w.define(ctx, who, name, target, func(_ requester, was *defined) (connect.Config, error) {
		if was != nil {
			return nil, nameTaken(name)
		}
		return c.Config, nil
	})
	return info, err
}

func nameTaken(name string) error {
	return fault.New(fault.TopicAlreadyExists, "connector %s already exists", name).WithHint("choose another name, or change its settings")
}

// Put implements API.
func (w *Worker) Put(ctx context.Context, who caller.Who, name string, config map[string]string) (report.Info, bool, error) {
	return w.define(ctx, who, name, report.Running, func(a requester, was *defined) (connect.Config, error) {
		if was != nil && !a.sees(was) {
			return nil, nameTaken(name)
		}
		return config, nil
	})
}

// Patch implements API.
func (w *Worker) Patch(ctx context.Context, who caller.Who, name string, patch map[string]*string) (report.Info, error) {
	info, _, err := w.define(ctx, who, name, report.Running, func(a requester, was *defined) (connect.Config, error) {
		if was == nil || !a.sees(was) {
			return nil, noConnector(name)
		}
		config := was.shown() // hidden, so that no user can send another's secrets to their own host
		for key, v := range patch {
			if delete(config, key); v != nil {
				config[key] = *v
			}
		}
		return config, nil
	})
	return info, err
}

// define stores the settings that give derives from the current connector, which is nil if there is none yet.
func (w *Worker) define(
	ctx context.Context, who caller.Who, name string, target report.State, give func(requester, *defined) (connect.Config, error),
) (info report.Info, created bool, err error) {
	a, err := w.requester(who)
	if err != nil {
		return info, false, err
	}
	operation, detail := "", ""
	var warnings, notes []string
	err = w.clientError(w.store(ctx, func(c *catalog) (*defined, error) {
		was := c.byName[name]
		if err := a.needToConnect(); err != nil {
			return nil, err
		}
		given, err := give(a, was)
		if err != nil {
			return nil, err
		}
		d, err := a.draft(name, given, was)
		if err = cmp.Or(err, invalid(w.tooNewProblems(given))); err != nil {
			return nil, err
		}
		warnings, notes = w.warnings(d), d.notes
		info, created, operation, detail = d.info(), was == nil, "alter connector", d.Plugin
		switch {
		case created:
			d.Target, operation = target, "create connector"
			info = d.info()
			return d, a.admit(ctx, c, d)
		case maps.Equal(d.Config, was.Config) && d.Tasks == was.Tasks && a.owns(was.owner):
			return nil, nil // tools send the same settings repeatedly
		}
		return d, nil
	}))
	if operation != "" {
		a.note(operation, name, detail, err)
	}
	if err != nil {
		return report.Info{}, false, err
	}
	info.Warnings, info.Notes = warnings, notes
	return info, created, nil
}

// warnings returns the warnings about a connector's settings. A node without the plugin has none.
func (w *Worker) warnings(d *defined) []string {
	p, _ := w.plugin(d.Plugin)
	return warningsOf(&p, d.Config)
}

// admit checks the conditions for a new connector that do not depend on its settings.
func (a requester) admit(ctx context.Context, c *catalog, d *defined) error {
	for _, other := range c.from {
		if config.Collide(other.Name, d.name) {
			return invalid(connect.Problemf(keyName, "would give topics names that collide with those of connector %s: choose another", other.Name))
		}
	}
	if err := a.admitBesideMirrors(d.name, d.Plugin); err != nil {
		return err
	}
	if d.Plugin == iceberg.SinkName {
		if err := cmp.Or(meta.KnowTables(a.w.ports.Port.Table()), a.needLeftTables(d.name)); err != nil {
			return err
		}
	}
	if limit := a.w.config.Limits.Connectors; len(c.from) >= limit {
		return fault.New(fault.PolicyViolation, "the cluster has %d connectors, and may have %d", len(c.from), limit).
			WithHint("delete some, or raise connect.max_connectors")
	}
	ctx, cancel := a.w.request(ctx, requestTime)
	defer cancel()
	return a.needLeftovers(ctx, d.name, d.Way == waySink)
}

// draft builds a connector from settings. was is the connector that it replaces, or nil.
func (a requester) draft(name string, given connect.Config, was *defined) (*defined, error) {
	d := &defined{name: name, owner: a.owner, stored: stored{ID: rand.Uint64(), Target: report.Running}}
	if was != nil {
		if err := was.changeable(); err != nil {
			return nil, err
		}
		d.version, d.ID, d.Target, d.Snapshots, d.Skips = was.version, was.ID, was.Target, was.Snapshots, was.Skips
		d.Restored, d.Routes, d.Unrouted, d.Copied = was.Restored, was.Routes, was.Unrouted, was.Copied
		d.Compares, d.Inputs = was.Compares, was.Inputs
	}
	if why := nameProblem(name); why != "" {
		return nil, invalid(connect.Problemf(keyName, "%s", why))
	}
	if named := strings.TrimSpace(given[keyName]); named != "" && named != name {
		return nil, invalid(connect.Problemf(keyName, "is %.250q, but the connector is called %s: make them the same", named, name))
	}
	p, ok := a.w.plugin(given[keyClass])
	switch {
	case given[keyClass] == "":
		return nil, invalid(connect.Problemf(keyClass, "is needed: the name of a plugin"))
	case !ok:
		return nil, invalid(connect.Problemf(keyClass, "%s", a.w.noPlugin(given[keyClass])))
	case was != nil && was.Plugin != p.Name:
		return nil, invalid(connect.Problemf(keyClass, "cannot change: the offsets are those of %s; delete the connector first", was.Plugin))
	}
	config, problems := a.unhide(given, was)
	config[keyName] = name
	if len(problems) > 0 {
		return nil, invalid(problems)
	}
	s := a.w.prepare(p, config, a.w.formats)
	a.w.limit(s)
	if err := invalid(s.problems); err != nil {
		return nil, err
	}
	d.Form, d.Generation, d.Plugin, d.Way, d.Guarantee = bodyVersion, rand.Uint64()|1, p.Name, wayOf(&p), s.guarantee.String()
	d.Tasks, d.Config, d.Secret = s.tasks, config, s.secretKeys(config)
	d.Rules, d.notes = currentRules, s.notes(config)
	d.Tracked = d.Way == waySink && (was == nil || was.Tracked)
	return d, a.need(s.permissions()...)
}

// unhide copies hidden secrets only from a connector that the requester owns.
func (a requester) unhide(given connect.Config, was *defined) (connect.Config, []connect.Problem) {
	if was != nil && !a.owns(was.owner) {
		was = nil
	}
	return unhide(given, was)
}

func wayOf(p *connect.Plugin) string {
	switch {
	case p.IsSink():
		return waySink
	case p.Receive != nil:
		return wayWebhook
	}
	return waySource
}
