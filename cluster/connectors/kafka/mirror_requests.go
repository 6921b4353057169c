package kafka

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/cutover"
	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/metasync"
	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/schemasync"
	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/topology/connect"
)

var _ mirror.Operator = (*mirrorTask)(nil)

func (m *mirrorTask) connected(ctx context.Context, stored connect.Resume) (*site.Env, error) {
	env, err := m.env(stored)
	if err != nil {
		return nil, err
	}
	return env, m.connect(ctx, env)
}

// Plan implements mirror.Operator.
func (m *mirrorTask) Plan(ctx context.Context) (mirror.Plan, error) {
	env, err := m.connected(ctx, connect.Resume{})
	if err != nil {
		return mirror.Plan{}, err
	}
	plan := mirror.Plan{SourceCluster: env.SourceID, Copied: map[string]int64{}}
	if err = metasync.Plan(ctx, env, &plan); err == nil {
		cutover.Plan(ctx, env, &plan)
		err = schemasync.Plan(ctx, env, &plan)
	}
	redactFindings(plan.Findings)
	return plan, redacted(err)
}

// Verify implements mirror.Operator.
func (m *mirrorTask) Verify(ctx context.Context, stored connect.Resume, topics []string) (mirror.Verification, error) {
	env, err := m.connected(ctx, stored)
	if err != nil {
		return mirror.Verification{}, err
	}
	v, err := cutover.Verify(ctx, env, topics)
	schemasync.Verify(ctx, env, v.Topics)
	for _, t := range v.Topics {
		redactAll(t.Details)
	}
	return v, redacted(err)
}

// Promote implements mirror.Operator.
func (m *mirrorTask) Promote(ctx context.Context, stored connect.Resume, r mirror.Promote) (mirror.Promoted, error) {
	env, err := m.env(stored)
	if err != nil {
		return mirror.Promoted{}, err
	}
	if r.Force {
		defer m.connectBriefly(ctx, env)()
	} else if err := m.connect(ctx, env); err != nil {
		return mirror.Promoted{}, fmt.Errorf("%w; if the other cluster is lost, add --force to the command", err)
	}
	done, err := cutover.Promote(ctx, env, r)
	redactAll(done.Warnings)
	return done, redacted(err)
}

// LastLook implements mirror.Operator.
func (m *mirrorTask) LastLook(ctx context.Context, stored connect.Resume) ([]string, error) {
	env, err := m.env(stored)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, cutover.ForcedTimeout+cutover.LastLookTime)
	defer cancel()
	defer m.connectBriefly(ctx, env)()
	unwatched, groupsErr := metasync.Unwatched(ctx, env, metasync.Removing) // first, since a silent cluster takes all the time
	warnings, err := cutover.LastLook(ctx, env)
	warnings = slices.Concat(warnings, unwatched)
	redactAll(warnings)
	return warnings, redacted(errors.Join(err, groupsErr))
}

// Unwatched implements mirror.Operator.
func (m *mirrorTask) Unwatched(ctx context.Context, stored connect.Resume) ([]string, error) {
	stage := metasync.Idle
	if len(m.task.Config) == 0 { // the stored marks say what was selected
		stage, m.task.Config = metasync.Removed, connect.Config{"source.topics.regex": ".*", "groups.regex": ".*"}
	}
	env, err := m.env(stored)
	if err != nil {
		return nil, err
	}
	warnings, err := metasync.Unwatched(ctx, env, stage)
	redactAll(warnings)
	return warnings, redacted(err)
}

// connectBriefly leaves env without a client if the other cluster does not respond at once. The result ends the client.
func (m *mirrorTask) connectBriefly(ctx context.Context, env *site.Env) context.CancelFunc {
	// The client lives as long as its context, so only a connection that takes too long is cancelled.
	clientCtx, cancel := context.WithCancel(ctx)
	impatient := time.AfterFunc(cutover.ForcedTimeout, cancel)
	if err := m.connect(clientCtx, env); !impatient.Stop() || err != nil {
		env.Source = nil
	}
	return cancel
}
