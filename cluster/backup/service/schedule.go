package service

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/cluster/backup/archive"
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
	Configured time.Time `json:"configured"` // to Config.URL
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

func (s *Service) recordSuccess(ctx context.Context, at time.Time, url string) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	return backoff.Retry(ctx, retryBackoff, func() (bool, error) {
		h, version := s.history()
		if h.Anywhere = at; url == s.Config.URL {
			h.Configured = at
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
	for delay := time.Duration(0); backoff.Sleep(s.life, max(delay, checkEvery)) == nil; {
		if !s.due() {
			delay = 0
			continue
		}
		made, err := s.Create(s.life, backup.Options{})
		s.noteScheduled(err)
		if err != nil || s.Config.Interval > s.Now().Sub(made.Time) && s.due() { // also if its time was not recorded
			delay = afterFailure.Next(delay)
			continue
		}
		delay = 0
		if err := s.prune(made.Cluster); err != nil && s.life.Err() == nil {
			s.recordFailure(fmt.Errorf("prune old backups: %w", err))
			s.Logger.Warn("old backups were not pruned", "err", err)
		}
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
func (s *Service) prune(cluster string) error {
	if s.Config.Retention == (backup.Retention{}) {
		return nil
	}
	return s.withLocation(s.life, s.Config.URL, 0, func(ctx context.Context, store objectstore.Store) error {
		_, err := archive.Prune(ctx, store, backup.PruneOptions{Retention: s.Config.Retention, Cluster: cluster}, s.Now())
		return err
	})
}
