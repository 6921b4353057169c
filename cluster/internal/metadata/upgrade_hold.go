package metadata

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/fault"
)

// storeRequestedHold moves a hold from the data directory into the metadata. It must precede the registration: the last node that
// registers with a new build finishes the upgrade.
func (s *Service) storeRequestedHold(ctx context.Context) error {
	lastBuild := s.c.File.RequestedHold()
	if lastBuild == 0 {
		s.confirmPendingHold(ctx)
		return nil
	}
	plan := func(t *placement.Table) []definition.Change { return meta.HoldUpgrade(t, lastBuild) }
	if err := s.defineFromTable(ctx, plan); err != nil {
		return fmt.Errorf("hold the upgrade open, as the file hold-upgrade in %s requests: %w", s.c.DataDir, err)
	}
	s.c.Logger.Info("the request in the file hold-upgrade is stored", "data", s.c.DataDir)
	return s.c.File.EndHoldRequest()
}

// confirmPendingHold completes an interrupted hold while this node's earlier registration still proves that the hold was in time.
// Only the first start with a newer build waits for that, and not for long: a node may have to register before it gets the metadata.
func (s *Service) confirmPendingHold(ctx context.Context) {
	if self := s.c.Table.Load().Members[s.c.Self]; self == nil || self.Newest == 0 || self.Newest >= meta.Newest {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 2*DefineAttempt)
	defer cancel()
	if err := s.defineFromTable(ctx, meta.ConfirmTimelyHold); err != nil {
		s.c.Logger.Warn("could not check for an incomplete hold; see `millstream cluster upgrade status`", "err", err)
	}
}

// defineFromTable stores what plan makes of an up-to-date table. It plans again if another node's change comes first.
func (s *Service) defineFromTable(ctx context.Context, plan func(*placement.Table) []definition.Change) error {
	for {
		err := s.Retry(ctx, func() error {
			if err := s.awaitTable(ctx); err != nil {
				return err
			}
			return s.Define(ctx, plan(s.c.Table.Load()))
		})
		if fault.CodeOf(err) != fault.ConditionFailed {
			return err
		}
	}
}

// LogHold reports that a hold has begun or ended. The arguments are values of meta.AssuredHold.
func LogHold(log *slog.Logger, was, is uint32) {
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
