package service

import (
	"context"
	"time"

	"github.com/millstream-io/millstream/cluster/backup/archive"
	"github.com/millstream-io/millstream/cluster/health"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/state/objectstore"
)

var abandonedBackoff = backoff.Policy{Min: 10 * time.Second, Max: 10 * time.Minute}

// findAbandoned searches the configured location for the backups of a lost cluster: once after the start, and again only after an error.
func (s *Service) findAbandoned() {
	for s.Cluster.Table().ClusterID == "" {
		if backoff.Sleep(s.ctx, checkEvery) != nil {
			return
		}
	}
	search := func(ctx context.Context, store objectstore.Store) error {
		last, err := archive.Abandoned(ctx, store, s.Cluster.Table(), s.started)
		if last != nil {
			s.Logger.Warn("this cluster began empty, although backup.url has the backups of an earlier one", "backup", last.ID)
			s.abandoned.Store(new(health.AbandonedBackup(last.ID, last.Time)))
		}
		return err
	}
	for delay := time.Duration(0); backoff.Sleep(s.ctx, delay) == nil; delay = abandonedBackoff.Next(delay) {
		err := s.withLocation(s.ctx, s.Config.URL, 0, search)
		if err == nil || s.ctx.Err() != nil {
			return
		}
		s.Logger.Info("backup.url was not searched for the backups of an earlier cluster", "err", err)
	}
}

// Advisories returns the warnings about backups that leave the cluster healthy. It does not block.
func (s *Service) Advisories() []health.Check {
	if c := s.abandoned.Load(); c != nil {
		return []health.Check{*c}
	}
	return nil
}
