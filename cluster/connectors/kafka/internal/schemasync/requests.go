package schemasync

import (
	"context"
	"fmt"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
)

var (
	planTurn = settingsTurn{mostEntries, 10 * time.Second}
	// Producers stand still during a promotion, and the running mirror has copied the settings that this leaves out.
	finishTurn = settingsTurn{mostEntries, 2 * time.Second}
)

// forcedTimeout is how long a forced promotion tries the other registry.
const forcedTimeout = 5 * time.Second

// countKey is the key of the schemas in Plan.Copied and Progress.Copied, which count versions.
const countKey = "schemas"

// Plan adds the schemas to a dry run that has its topics. Whatever would keep them from being copied is a finding, and no error.
func Plan(ctx context.Context, env *site.Env, plan *mirror.Plan) error {
	if !env.Task.Config.Bool(keyEnabled) {
		planWithout(plan, omissions{})
		return nil
	}
	from, err := newSource(env)
	if err != nil {
		return err
	}
	defer from.close()
	stops := func(what, remedy string, blocks bool) {
		plan.Findings = append(plan.Findings, mirror.Finding{Subject: findingSubject, What: what, Remedy: remedy, Blocks: blocks})
	}
	sampled, unread := sampleSource(ctx, env, plan.Topics)
	here, c, err := readBoth(ctx, env.Target.Schemas, from, planTurn)
	if err == nil {
		err = addContextConflict(ctx, env, c)
	}
	if err != nil {
		stops(err.Error(), withoutSchemas, holdsRecords(err, here))
	}
	if holdsRecords(err, here) {
		return ctx.Err()
	}
	for _, name := range unread {
		c.omitted.add(omitUnsampled, name)
	}
	if sampled.review(ctx, env.Target.Schemas, c); c.Origin == "" {
		planWithout(plan, c.omitted)
		return ctx.Err()
	}
	for name, t := range sampled.topics {
		if t.undecoded {
			c.omitted.add(omitUnsampled, name)
		}
	}
	found, err := env.Target.Schemas.Compare(ctx, c.Snapshot)
	if err != nil {
		stops(err.Error(), withoutSchemas, true)
	}
	for _, conflict := range found.Conflicts {
		stops("no schema and no record would be copied: "+conflict, conflictRemedy(env.Task.Connector, conflict, here)+"; "+withoutSchemas, true)
	}
	c.omitted.addDifferences(found, c.Snapshot)
	new(parseCheck).run(ctx, env.Target.Schemas.Languages(), c)
	plan.Findings = append(plan.Findings, c.omitted.findings(namesInPlan)...)
	plan.Copied[countKey] = int64(len(c.Versions))
	return ctx.Err()
}

// planWithout ends the dry run of a mirror that would copy no schema.
func planWithout(plan *mirror.Plan, omitted omissions) {
	for _, t := range plan.Topics {
		if t.Validates {
			omitted.add(omitValidation, t.Name)
		}
	}
	plan.Findings = append(plan.Findings, omitted.findings(namesInPlan)...)
}

// Finish copies the schemas once more, before the promoted topics become writable; none stands for all. If no mirrored topic will remain,
// which last says, the registry becomes this cluster's own. It fails if the copy does, or if sampled records of those topics do not fit
// their schemas. With force, both are warnings. It may be repeated.
func Finish(ctx context.Context, env *site.Env, last, force bool, promoted ...mirror.Topic) (warnings []string, err error) {
	name, topics := env.Task.Connector, env.Target.Logs.Topics()
	switch {
	case allPromoted(topics) || env.Task.Config[keyEnabled] == "": // a removed mirror has no settings
	case !env.Task.Config.Bool(keyEnabled):
		omitted := omissions{}
		omitted.addValidating(topics)
		warnings = omitted.warnings()
	default:
		if len(promoted) == 0 {
			promoted = topics
		}
		sampled, unread := samplePromoted(ctx, env, promoted)
		result, err := lastCopy(ctx, env, force)
		switch {
		case holdsRecords(err, result.here) && !force:
			return nil, fmt.Errorf("copy the schemas: %w; to promote without the newest schemas, use --force", err)
		case err != nil && (env.Source != nil || result.here.Origin != ""):
			warnings = append(warnings, fmt.Sprintf("schemas: the newest may be missing, and this registry may assign their ids: %v", err))
		}
		if !holdsRecords(err, result.here) {
			result.reviewRecords(ctx, env.Target.Schemas, &sampled, topics)
			if err := misfitRefusal(env, result.omitted); err != nil && !force {
				return nil, err
			}
			result.omitted.addUnchecked(sampled, unread)
			warnings = append(warnings, result.omitted.warnings()...)
		}
		if copies := result.here.Origin != "" || result.content != nil && result.Origin != ""; copies && !last && !result.here.Released {
			warnings = append(warnings, fmt.Sprintf("schemas: this registry stays read-only until all topics of the mirror %s are promoted; "+
				"register new schemas in the other registry until then", name))
		}
	}
	if !last {
		return warnings, nil
	}
	others, err := env.Target.Schemas.Adopt(ctx)
	if err != nil {
		return warnings, fmt.Errorf("adopt the schemas: %w", err)
	}
	return append(warnings, others...), nil
}

func lastCopy(ctx context.Context, env *site.Env, force bool) (copied, error) {
	from, err := newSource(env)
	if err != nil {
		return copied{}, err
	}
	defer from.close()
	if force {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, forcedTimeout)
		defer cancel()
	}
	return copyOnce(ctx, env, from, finishTurn)
}
