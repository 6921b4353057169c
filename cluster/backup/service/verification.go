package service

// The controller verifies the scheduled backups in the background. After each backup it surveys the location, which finds missing and
// archived objects. In between it reads one segment after the other, and waits for as long as its size takes at the rate. Damage is
// marked in the location, so the next backup and the next controller know it too.

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/millstream-io/millstream/cluster/backup/archive"
	"github.com/millstream-io/millstream/cluster/health"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/state/objectstore"
)

// DefaultVerifyRate is the rate of verification in bytes per second, if backup.Config has none.
const DefaultVerifyRate = 128 << 10

const (
	minChargedBytes  = 1 << 20 // what a small segment counts for, so that the rate also bounds the requests
	intervalsPerRead = 24      // a segment is read at most once in so many intervals
	toleratedErrors  = 3       // in a row, before health reports them

	// How often the location is checked for what commands have done to it.
	watchHealthy = 10 * time.Minute
	watchDamaged = 15 * time.Second
)

var verifyBackoff = backoff.Policy{Min: time.Second, Max: time.Minute}

// verification is the state of one controller.
type verification struct {
	*Service
	scrub archive.Scrub

	stale    bool      // a survey is needed
	surveyed time.Time // history.Configured at the last one
	watched  time.Time
	readAt   time.Time // of the next segment

	failures int
	problem  string
}

// verifyInTurn runs until the service closes.
func (s *Service) verifyInTurn() {
	for backoff.Sleep(s.ctx, checkEvery) == nil {
		if !s.IsController() {
			continue
		}
		// What keeps the location from opening also fails the backups, which report it.
		_ = s.withLocation(s.ctx, s.Config.URL, 0, func(ctx context.Context, store objectstore.Store) error {
			scrub := archive.Scrub{Store: store, Cluster: s.Cluster.Table().ClusterID, Every: intervalsPerRead * s.Config.Interval}
			(&verification{Service: s, scrub: scrub}).run(ctx)
			return nil
		})
	}
}

func (v *verification) run(ctx context.Context) {
	defer v.verified.Store(nil)
	for delay := time.Duration(0); backoff.Sleep(ctx, delay) == nil && ctx.Err() == nil && v.IsController(); {
		switch err := v.step(ctx, time.Now()); {
		case err != nil && ctx.Err() == nil:
			v.Logger.Warn("backups were not verified", "err", err)
			v.failures, v.problem, delay = v.failures+1, problemOf(err, v.Cluster.Table()), verifyBackoff.Next(delay)
		case v.scrub.Due():
			delay = min(max(time.Until(v.readAt), 0), checkEvery)
		default:
			v.failures, delay = 0, checkEvery
		}
		v.verified.Store(v.report())
	}
}

func (v *verification) step(ctx context.Context, now time.Time) (err error) {
	watchEvery := watchHealthy
	if len(v.scrub.Unrestorable) > 0 {
		watchEvery = watchDamaged
	}
	switch h, _ := v.history(); {
	case v.stale || !h.Configured.Equal(v.surveyed):
		if err = v.scrub.Survey(ctx, now); err == nil {
			v.stale, v.surveyed, v.watched = false, h.Configured, now
			if r := v.report(); r.Unrestorable > 0 {
				v.Logger.Error("a backup cannot be restored", "backup", r.Newest, "backups", r.Unrestorable, "err", r.Damage)
			}
		}
	case h.Configured.IsZero():
	case now.Sub(v.watched) >= watchEvery:
		v.watched = now
		v.stale, err = v.scrub.Changed(ctx)
	case v.scrub.Due() && !now.Before(v.readAt):
		transfer := archive.NewTransfer(0, nil)
		transfer.Memory = v.Memory
		err = transfer.Run(ctx, []archive.Job{v.read})
	}
	return err
}

func (v *verification) read(ctx context.Context) error {
	began := time.Now()
	size, damaged, err := v.scrub.Next(ctx, began)
	seconds := float64(max(size, minChargedBytes)) / float64(cmp.Or(v.Config.VerifyRate, DefaultVerifyRate))
	v.readAt = began.Add(time.Duration(seconds * float64(time.Second)))
	if err == nil {
		v.failures, v.stale = 0, damaged
	}
	return err
}

func (v *verification) report() *placement.BackupVerification {
	r := &placement.BackupVerification{Unrestorable: len(v.scrub.Unrestorable)}
	if r.Unrestorable > 0 {
		newest := v.scrub.Unrestorable[r.Unrestorable-1]
		r.Newest, r.Damage = newest.ID, lineOf(cmp.Or(newest.Unrestorable, newest.Damage, newest.NeedsKey), v.Cluster.Table())
		switch err := v.scrub.Cause; {
		case errors.Is(err, objectstore.ErrNoKey):
			r.Cause = placement.BackupNeedsKey
		case errors.Is(err, objectstore.ErrArchived):
			r.Cause = placement.BackupArchived
		case errors.Is(err, objectstore.ErrDamaged), errors.Is(err, objectstore.ErrNotFound):
			r.Cause = placement.BackupLost
		}
	}
	if v.failures > toleratedErrors {
		r.Problem = v.problem
	} else if v.lastIsGone() {
		r.Problem = health.LastBackupGone
	}
	return r
}

// lastIsGone ignores a survey that a newer backup, and so the cluster's own prune, may have overtaken.
func (v *verification) lastIsGone() bool {
	h, _ := v.history()
	return !h.Configured.IsZero() && h.Configured.Equal(v.surveyed) && !v.scrub.Listed(h.Configured)
}
