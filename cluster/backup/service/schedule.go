package service

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/cluster/backup/archive"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/objectstore"
)

// The definition that holds the history.
const (
	historyKind = "backup"
	historyName = "last"
)

// checkEvery is how often a node looks whether it is the controller and a backup is due.
const checkEvery = time.Second

// history has the times of the last complete backups. It is in the metadata, so every node and each new controller knows it.
type history struct {
	Cluster    string    `json:"cluster"`
	Anywhere   time.Time `json:"anywhere"`
	Configured time.Time `json:"configured"` // to Config.URL; it may have skipped partitions

	Skipped     int    `json:"skipped,omitempty"`      // how many
	OtherWriter string `json:"other_writer,omitempty"` // see archive.Manifest.OtherWriter
}

// history also returns the version of its definition.
func (s *Service) history() (h history, version uint64) {
	t := s.Cluster.Table()
	d, _ := t.Definition(historyKind, historyName)
	if json.Unmarshal(d.Body, &h) != nil || h.Cluster != t.ClusterID { // a restored cluster has that of the original
		h = history{Cluster: t.ClusterID}
	}
	return h, d.Version
}

// recordSuccess lets no backup stand in for one that would have had more topics.
func (s *Service) recordSuccess(ctx context.Context, made backup.Summary, url, otherWriter string) error {
	if excludesMore(made, s.Config) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	return backoff.Retry(ctx, retryBackoff, func() (bool, error) {
		h, version := s.history()
		skipped := archive.Skipped(made)
		if skipped == 0 {
			h.Anywhere = made.Time
		}
		if url == s.Config.URL {
			h.Configured, h.Skipped, h.OtherWriter = made.Time, skipped, otherWriter
		}
		body, err := json.Marshal(h)
		if err == nil {
			d := definition.Definition{Kind: historyKind, Name: historyName, Body: body}
			err = s.Define(ctx, []definition.Change{{Definition: d, Expect: version}})
		}
		return errors.Is(err, fault.ConditionFailed), err
	})
}

// Status returns the cut of the cluster's last complete backup, or the zero time, and how many backups have failed at this node.
func (s *Service) Status() (last time.Time, failures int64) {
	h, _ := s.history()
	return h.Anywhere, s.failures.Load()
}

// schedule makes a backup whenever this node is the controller and the last one is an interval old.
func (s *Service) schedule() {
	afterFailure := backoff.Policy{Min: min(10*time.Second, s.Config.Interval), Max: min(10*time.Minute, s.Config.Interval)}
	for delay := time.Duration(0); backoff.Sleep(s.ctx, max(delay, checkEvery)) == nil; {
		if !s.due() {
			s.expireFailedPrune()
			delay = 0
			continue
		}
		made, err := s.Create(s.ctx, backup.Options{AllowPartial: s.Config.AllowPartial && meta.KnowPartialBackups(s.Cluster.Table()) == nil})
		s.noteScheduled(err)
		if err != nil || s.Config.Interval > s.Now().Sub(made.Time) && s.due() { // also if its time was not recorded
			delay = afterFailure.Next(delay)
			continue
		}
		delay = 0
		s.notePruned(s.prune(made))
	}
}

func (s *Service) due() bool {
	s.mu.Lock()
	running := s.sessions[kindBackup] != nil // perhaps that of the previous controller
	s.mu.Unlock()
	h, _ := s.history()
	// A time in the future was recorded by a wrong clock, and must not suspend the schedule.
	return !running && s.IsController() && s.Now().Sub(h.Configured).Abs() >= s.Config.Interval
}

// prune spares other clusters' backups: a new, empty cluster with the old settings must not displace them.
func (s *Service) prune(made backup.Summary) error {
	if s.Config.Retention == (backup.Retention{}) {
		return nil
	}
	if err := s.awaitOwnership(); err != nil {
		return err
	}
	return s.withLocation(s.ctx, s.Config.URL, 0, func(ctx context.Context, store objectstore.Store) error {
		if err := s.checkNotOriginals(ctx, store, made.Cluster); err != nil {
			return err
		}
		p, err := archive.Prune(ctx, store, backup.PruneOptions{Retention: s.Config.Retention, Cluster: made.Cluster}, s.Now(), made.ID)
		if len(p.BeforeLosses) > 0 {
			s.Logger.Info("backups from before a loss were kept", "backups", p.BeforeLosses, "remedy", archive.ToReleaseBeforeLosses)
		}
		if err == nil && p.Unexplained > 0 {
			return fmt.Errorf("kept %d objects %s", p.Unexplained, archive.WhyUnexplained)
		}
		return err
	})
}

// awaitOwnership gives a node that has just started the time to find out whether the cluster is a copy. It fails without a verdict.
func (s *Service) awaitOwnership() error {
	ctx, cancel := context.WithTimeout(s.ctx, stepTimeout)
	defer cancel()
	for {
		tiered, r := s.Remote != nil && s.Cluster.Table().Tiered, s.Tiering()
		switch _, decided := s.CopiedMs(); {
		case tiered && r.Conflict != "":
			return fmt.Errorf("nothing is pruned while tiered storage takes this cluster for a copy: %s", r.Conflict)
		case decided && (!tiered || r.Owner):
			return nil
		case backoff.Sleep(ctx, checkEvery) != nil:
			return errors.New("nothing is pruned until the other nodes and the object store have shown that this cluster is no copy")
		}
	}
}

// checkNotOriginals fails for a copy that still has the location of its original.
func (s *Service) checkNotOriginals(ctx context.Context, store objectstore.Store, cluster string) error {
	copiedMs, _ := s.CopiedMs()
	remedy := "after a move acknowledge the copy with `millstream cluster losses`"
	if at := s.CopiedAt(); at != 0 {
		copiedMs, remedy = max(copiedMs, at*1000), "restart a successor with --object-store-take-over"
	}
	if copiedMs == 0 {
		return nil
	}
	all, err := archive.List(ctx, store)
	for _, b := range all {
		if b.Cluster == cluster && b.Time.UnixMilli() < copiedMs {
			return fmt.Errorf("nothing is pruned, because this cluster is a copy and backup %s is its original's; "+
				"give a rehearsal its own --backup-url, or %s", b.ID, remedy)
		}
	}
	return err
}
