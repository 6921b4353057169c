package worker

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/cluster/worker/runner"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/serde/registered"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

const (
	// trialTime limits how long a request lets a plugin work with the external system.
	trialTime = 20 * time.Second
	// previewTime is how long a preview waits for its records.
	previewTime = 10 * time.Second

	defaultPreview = 5
	maxPreview     = 100
)

// trial holds settings that are validated or previewed without a connector.
type trial struct {
	requester
	*aclCheck
	given connect.Config
}

// newTrial parses settings. For a connector that the caller owns, they may give its secrets as report.Hidden.
func (w *Worker) newTrial(ctx context.Context, who caller.Who, plugin string, config connect.Config) (*trial, error) {
	a, err := w.requester(who)
	if err != nil {
		return nil, err
	}
	w.catchUpBriefly(ctx)
	if err := a.needToConnect(); err != nil {
		return nil, err
	}
	p, ok := w.plugin(plugin)
	if !ok {
		return nil, fault.New(fault.ResourceNotFound, "%s", w.noPlugin(plugin))
	}
	name := strings.TrimSpace(config[keyName])
	was := w.catalog().byName[name]
	if was != nil && was.Plugin != p.Name {
		was = nil
	}
	given, problems := a.unhide(config, was)
	given[keyClass] = cmp.Or(given[keyClass], p.Name)
	if named, _ := w.plugin(given[keyClass]); named.Name != p.Name {
		problems = append(problems, connect.Problemf(keyClass, "is not %s, which is asked about", p.Name)...)
	}
	if why := nameProblem(name); name != "" && why != "" {
		problems = append(problems, connect.Problem{Key: keyName, Message: why})
	}
	t := &trial{requester: a, aclCheck: w.newACLCheck(a.owner, nil), given: given}
	named := maps.Clone(given)
	named[keyName] = cmp.Or(name, "trial")
	registry := checkedRegistry{previewRegistry{w.ports.Registry(a.owner)}, t.aclCheck}
	t.setup = w.prepare(p, named, w.formatsOver(registryFor(p.Name, registry)))
	t.setup.owner = a.owner
	w.limit(t.setup)
	t.setup.problems = append(problems, t.setup.problems...)
	return t, nil
}

// previewRegistry accepts every schema without storing it. The id that it makes up is in no record that is written or shown.
type previewRegistry struct{ registered.Registry }

// Register implements registered.Registry.
func (previewRegistry) Register(_ context.Context, subject string, s schema.Schema) (schema.Version, error) {
	return schema.Version{Subject: subject, ID: 1, Schema: s}, nil
}

// try lets a plugin contact the external system. The caller must report the plugin's errors and panics.
func (w *Worker) try(ctx context.Context, limit time.Duration, do func(context.Context) error) (tried, refused error) {
	select {
	case w.trials <- struct{}{}:
		defer func() { <-w.trials }()
	default:
		return nil, fault.New(fault.ThrottlingQuotaExceeded, "%d validations and previews are under way", maxTrials).WithHint("ask again")
	}
	ctx, cancel := w.request(ctx, limit)
	defer cancel()
	tried = guarded(func() error { return do(ctx) })
	if w.ctx.Err() != nil {
		return nil, errClosed
	}
	return tried, nil
}

// SettingsChecker is not a part of API, because programs implement that.
type SettingsChecker interface {
	// CheckSettings is API.Validate without contacting the external system, so a form can call it while the user types.
	CheckSettings(ctx context.Context, who caller.Who, plugin string, config map[string]string) (report.Validation, error)
}

// CheckSettings implements SettingsChecker.
func (w *Worker) CheckSettings(ctx context.Context, who caller.Who, plugin string, config map[string]string) (report.Validation, error) {
	t, err := w.newTrial(ctx, who, plugin, config)
	if err != nil {
		return report.Validation{}, err
	}
	return validation(t.setup, t.given, t.setup.problems), nil
}

// Validate implements API.
func (w *Worker) Validate(ctx context.Context, who caller.Who, plugin string, config map[string]string) (report.Validation, error) {
	t, err := w.newTrial(ctx, who, plugin, config)
	if err != nil {
		return report.Validation{}, err
	}
	s := t.setup
	problems := s.problems
	if len(problems) > 0 {
		return validation(s, t.given, problems), nil
	}
	if err := t.needKnown(); err != nil {
		problems = connect.Problemf(keyClass, "%v", err)
	}
	if err := knowMirror(w.ports.Port.Table(), s.plugin.Name); err != nil {
		problems = connect.Problemf(keyClass, "%v", err)
	}
	if err := meta.KnowTables(w.ports.Port.Table()); err != nil && s.plugin.Name == iceberg.SinkName {
		problems = connect.Problemf(keyClass, "%v", err)
	}
	problems = append(problems, w.tooNewProblems(t.given)...)
	var advice []connect.Problem
	if s.plugin.Check != nil {
		task := w.task(s, 0, s.tasks)
		task.Preview = true
		tried, refused := w.try(ctx, trialTime, func(ctx context.Context) error {
			problems = append(problems, s.plugin.Check(ctx, task)...)
			if len(problems) == 0 && s.plugin.Advise != nil {
				advice = s.plugin.Advise(ctx, task)
			}
			return nil
		})
		if refused != nil {
			return report.Validation{}, refused
		}
		if tried != nil {
			problems = append(problems, connect.Problemf(keyClass, "%v", tried)...)
		}
	}
	v := validation(s, t.given, problems)
	for _, text := range texts(advice) {
		v.Warnings = append(v.Warnings, s.scrub.text(text))
	}
	return v, nil
}

// Preview implements API.
func (w *Worker) Preview(
	ctx context.Context, who caller.Who, plugin string, config map[string]string, records int,
) (report.Preview, error) {
	shown := report.Preview{Records: []report.Record{}}
	t, err := w.newTrial(ctx, who, plugin, config)
	if err != nil {
		return shown, err
	}
	s := t.setup
	switch {
	case len(s.problems) > 0:
		return shown, invalid(s.problems)
	case s.plugin.Receive != nil:
		return shown, fault.New(fault.InvalidRequest, "%s has no preview: it reads nothing by itself", s.plugin.Name)
	case records < 0 || records > maxPreview:
		return shown, fault.New(fault.InvalidRequest, "a preview has 1 to %d records, not %d", maxPreview, records)
	}
	if err := t.requester.need(s.permissions()...); err != nil {
		return shown, err
	}
	attempt := s.attempt(w.ports.Port, w.task(s, 0, 1))
	attempt.Task.Preview, attempt.Allow, attempt.Rows = true, t.allow, w.rowsFor(s, attempt.Task)
	var all []runner.Previewed
	tried, refused := w.try(ctx, previewTime, func(ctx context.Context) (err error) {
		all, err = runner.Preview(ctx, attempt, cmp.Or(records, defaultPreview))
		return err
	})
	if _, why := t.lacking(); refused != nil || why != nil {
		return shown, cmp.Or(refused, why)
	}
	if tried != nil {
		return shown, fault.New(fault.InvalidConfig, "no preview: %s", s.scrub.told(tried))
	}
	for _, p := range all {
		shown.Records = append(shown.Records, s.scrub.previewed(p))
	}
	return shown, nil
}

func (s *scrubber) previewed(p runner.Previewed) report.Record {
	r, shown := p.After, report.Record{Dropped: p.Filtered}
	if p.Filtered || p.Err != nil {
		r = p.Before
	}
	if p.Err != nil {
		shown.Error = s.told(p.Err)
	}
	shown.Topic, shown.Key, shown.Value, shown.Time = s.labelled("topic", r.Topic), s.json(r.Key), s.json(r.Value), r.Time
	for _, h := range r.Headers {
		if shown.Headers == nil {
			shown.Headers = map[string]string{}
		}
		shown.Headers[s.text(string(h.Key))] = s.labelled(string(h.Key), string(h.Value))
	}
	return shown
}

// json encodes a value without secrets. If a secret was a number, or spanned several values, the whole result becomes a string.
func (s *scrubber) json(v data.Value) json.RawMessage {
	b := []byte(s.text(string(data.AppendJSON(nil, v))))
	if !json.Valid(b) {
		b, _ = json.Marshal(string(b)) // a string can always be encoded
	}
	return b
}
