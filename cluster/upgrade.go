package cluster

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/membership"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/fault"
)

// RequestUpgradeHold asks the node of a data directory to hold its upgrade open from its next start on. The node may be running.
// Errors: fault.ResourceNotFound if no node has run there, fault.InvalidRequest if the directory is upgraded already.
//
// Unstable: it is for `millstream cluster upgrade hold --data`.
func RequestUpgradeHold(dataDir string) error { return membership.RequestHold(dataDir) }

// storeRequestedHold moves a hold from the data directory into the metadata. It must precede the registration: the last node that
// registers with a new build finishes the upgrade.
func (m *Member) storeRequestedHold(ctx context.Context) error {
	lastBuild := m.file.RequestedHold()
	if lastBuild == 0 {
		confirmPendingHold(ctx, m)
		return nil
	}
	plan := func(t *placement.Table) []definition.Change { return meta.HoldUpgrade(t, lastBuild) }
	if err := defineFromTable(ctx, m, plan); err != nil {
		return fmt.Errorf("hold the upgrade open, as the file hold-upgrade in %s requests: %w", m.dir, err)
	}
	m.config.Logger.Info("the request in the file hold-upgrade is stored", "data", m.dir)
	return m.file.EndHoldRequest()
}

// confirmPendingHold completes an interrupted hold while this node's earlier registration still proves that the hold was in time.
// Only the first start with a newer build waits for that, and not for long: a node may have to register before it gets the metadata.
func confirmPendingHold(ctx context.Context, m *Member) {
	if self := m.table.Load().Members[m.id.member]; self == nil || self.Newest == 0 || self.Newest >= meta.Newest {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 2*defineAttempt)
	defer cancel()
	if err := defineFromTable(ctx, m, meta.ConfirmTimelyHold); err != nil {
		m.config.Logger.Warn("could not check for an incomplete hold; see `millstream cluster upgrade status`", "err", err)
	}
}

// defineFromTable stores what plan makes of an up-to-date table. It plans again if another node's change comes first.
func defineFromTable(ctx context.Context, m *Member, plan func(*placement.Table) []definition.Change) error {
	for {
		err := m.patiently(ctx, func() error {
			if err := m.awaitTable(ctx); err != nil {
				return err
			}
			return m.define(ctx, plan(m.table.Load()))
		})
		if fault.CodeOf(err) != fault.ConditionFailed {
			return err
		}
	}
}

// logHold reports that a hold has begun or ended. The arguments are values of meta.AssuredHold.
func logHold(log *slog.Logger, was, is uint32) {
	switch {
	case is == was:
	case is == 0:
		log.Info("the hold of the upgrade has ended")
	case is > meta.Newest:
		log.Warn("the hold is left from a later build and holds nothing; hold the next upgrade again", "format", meta.FormatName(is))
	case is == meta.Newest:
		log.Info("the next upgrade is held open, but not the one to this build", "format", meta.FormatName(is))
	default:
		log.Info("the upgrade is held open until `millstream cluster upgrade finish`", "format", meta.FormatName(is))
	}
}

// HoldUpgrade serves client.Client.HoldUpgrade.
func (l local) HoldUpgrade(ctx context.Context) error { return l.alterUpgrade(ctx, broker.HoldUpgrade) }

// FinishUpgrade serves client.Client.FinishUpgrade.
func (l local) FinishUpgrade(ctx context.Context) error {
	return l.alterUpgrade(ctx, broker.FinishUpgrade)
}

func (l local) alterUpgrade(ctx context.Context, step broker.UpgradeStep) error {
	refusal, err := broker.Await(ctx, func(done func(error)) { l.m.broker.AlterUpgrade(localWho, step, l.m.by(ctx), done) })
	return firstError(err, refusal)
}
