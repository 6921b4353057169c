package service

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/cluster/backup/archive"
	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/objectstore"
)

// maxCuts is how many attempts of a backup may fail after their cut.
const maxCuts = 8

// maxDamagedCuts is how many attempts are repeated after damage in a partition. The next may find it repaired, or another leader.
const maxDamagedCuts = 2

const pruneRuns = "a prune is running; if it was killed, its lease ends within 5 minutes"

// creation is one backup, over all its attempts.
type creation struct {
	*Service
	backup.Options
	store       objectstore.Store
	cuts        int
	damaged     int // of the cuts
	bytes       int64
	skipAt      time.Time // from when on unavailable partitions may be left out
	giveUpAt    time.Time
	summary     backup.Summary
	numbered    bool
	otherWriter string
}

// Create blocks until a backup is complete. After the failure of a node or a request it takes a new cut, and reuses the uploads.
func (s *Service) Create(ctx context.Context, o backup.Options) (backup.Summary, error) {
	o, end := s.track(o)
	defer end()
	return s.create(ctx, o)
}

func (s *Service) create(ctx context.Context, o backup.Options) (backup.Summary, error) {
	o, err := s.withSettings(o)
	c := &creation{Service: s, Options: o}
	if err == nil {
		err = s.withLocation(ctx, o.URL, o.Rate, func(ctx context.Context, store objectstore.Store) error {
			c.store = store
			return archive.WhileBackingUp(ctx, store, func() { o.Progress(backup.Progress{Retry: pruneRuns}) }, c.run)
		})
	}
	if err != nil {
		s.failures.Add(1)
		s.recordFailure(err)
		s.Logger.Warn("backup failed", "err", err)
		return backup.Summary{}, err
	}
	s.Logger.Info("backup complete", "backup", c.summary.ID, "bytes", c.summary.Uploaded, "took", s.Now().Sub(c.summary.Time))
	if skipped := archive.Skipped(c.summary); skipped > 0 {
		s.Logger.Warn("the backup lacks unavailable or damaged partitions", "backup", c.summary.ID, "partitions", skipped)
	}
	if err := s.recordSuccess(ctx, c.summary, o.URL, c.otherWriter); err != nil {
		s.Logger.Warn("the time of the backup was not recorded", "backup", c.summary.ID, "err", err)
	}
	return c.summary, nil
}

func (c *creation) run(ctx context.Context, lease *archive.Lease) error {
	c.giveUpAt, c.skipAt = time.Now().Add(patience), time.Now().Add(electionTime)
	return backoff.Retry(ctx, retryBackoff, func() (bool, error) {
		err := c.try(ctx, lease)
		if errors.Is(err, fault.CorruptRecord) {
			err = fault.New(fault.StorageError, "%w", err).WithHint("unless the topic is internal, --allow-partial or --exclude backs up the rest")
			if c.damaged++; c.damaged > maxDamagedCuts {
				return false, err
			}
		}
		if err == nil || ctx.Err() != nil || errors.Is(err, fault.InvalidConfig) || c.cuts >= maxCuts || time.Now().After(c.giveUpAt) {
			return false, err
		}
		c.Progress(backup.Progress{Retry: err.Error()})
		return true, err
	})
}

func (c *creation) try(ctx context.Context, lease *archive.Lease) error {
	a, err := c.begin(ctx, kindBackup, c.URL, c.Rate)
	if err != nil {
		return err
	}
	defer a.end(ctx)
	c.number(ctx)
	at := c.Now()
	uncut, err := a.cut(ctx, c.Exclude, c.AllowPartial && time.Now().After(c.skipAt))
	if err != nil {
		return err
	}
	upload := uploadRequest{Lease: lease.Key(), Full: c.Full, Exclude: c.Exclude, SkipDamage: c.AllowPartial && c.damaged >= maxDamagedCuts}
	err = a.work(ctx, request{Step: stepUpload, Upload: upload}, c.Progress)
	c.skipAt = time.Now().Add(electionTime)
	c.cuts, c.bytes, c.giveUpAt = c.cuts+1, c.bytes+a.progress.Bytes, time.Now().Add(patience)
	if err != nil {
		return err
	}
	m, err := a.collect(ctx, c.store)
	if err != nil {
		return err
	}
	addUncut(m, uncut)
	a.noteLosses(m)
	m.ExcludeWithheld(c.Exclude)
	m.ID, m.Time, m.Uploaded = archive.NewID(at), at.UTC().Truncate(time.Millisecond), c.bytes
	if err := archive.Commit(ctx, c.store, lease, m); err != nil {
		return err
	}
	c.summary = m.Summary()
	c.findOtherWriter(ctx, m)
	return nil
}

// number does not fail the backup, which is needed most when a full disk keeps the metadata from changing.
func (c *creation) number(ctx context.Context) {
	if c.numbered {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, briefTimeout)
	defer cancel()
	err := backoff.Retry(ctx, retryBackoff, func() (bool, error) {
		change, err := archive.NumberBackup(c.Cluster.Table(), c.process, c.Now())
		if err == nil {
			err = c.Define(ctx, []definition.Change{change})
		}
		return errors.Is(err, fault.ConditionFailed), err
	})
	if c.numbered = err == nil; !c.numbered {
		c.Logger.Warn("the backup was not numbered, so a copy of this cluster may take it for its own", "err", err)
	}
}

// findOtherWriter looks for a rehearsal that shares the configured location, or for the original of one.
func (c *creation) findOtherWriter(ctx context.Context, m *archive.Manifest) {
	if c.URL != c.Config.URL {
		return
	}
	h, _ := c.history()
	var err error
	if c.otherWriter, err = m.OtherWriter(ctx, c.store, h.Configured.Add(-c.Config.Interval), h.OtherWriter); err != nil {
		c.Logger.Warn("the location was not checked for backups of a second cluster", "err", err)
	} else if c.otherWriter != "" {
		c.Logger.Warn("two clusters write backups to one location", "backup", c.otherWriter)
	}
}

// cut has all logs cut at one instant, and lists those of the metadata at that instant that the backup goes without.
func (a *attempt) cut(ctx context.Context, exclude []string, skipUnavailable bool) ([]backup.Missing, error) {
	held, err := a.askNodes(ctx, a.nodes, partition.MaxCutHold, request{Step: stepHold})
	if err != nil {
		return nil, err
	}
	for _, r := range held {
		a.pendingLosses = append(a.pendingLosses, r.PendingLosses...)
	}
	responses, err := a.askNodes(ctx, a.nodes, stepTimeout, request{Step: stepTake})
	if err != nil {
		return nil, err
	}
	return missingFromCut(responses, exclude, skipUnavailable)
}

// noteLosses tells later prunes of the losses that the metadata may lack.
func (a *attempt) noteLosses(m *archive.Manifest) {
	m.PendingLosses = a.pendingLosses
	for _, node := range m.Table.MembersByID() {
		if !slices.Contains(a.nodes, node.ID) {
			m.Absent = append(m.Absent, node.ID)
		}
	}
}

// collect reads and deletes the parts of all nodes.
func (a *attempt) collect(ctx context.Context, store objectstore.Store) (*archive.Manifest, error) {
	parts := make([]part, len(a.nodes))
	for i, node := range a.nodes {
		key := archive.PartKey(a.id, node)
		object, err := objectstore.GetBytes(ctx, store, key, archive.MaxManifestBytes)
		if err != nil {
			return nil, err
		}
		if err := archive.Decode(object, &parts[i]); err != nil {
			return nil, objectstore.Damaged(store.URL(key), err.Error())
		}
		_ = store.Delete(ctx, key) // otherwise a prune does it
	}
	return merge(parts)
}

func merge(parts []part) (m *archive.Manifest, err error) {
	m = &archive.Manifest{Topics: map[string][]archive.Log{}}
	logs := map[record.TopicPartition]partLog{}
	var commits []decidedCommit
	for _, p := range parts {
		m.Metadata, commits = append(m.Metadata, p.Metadata...), append(commits, p.Commits...)
		for _, l := range p.Logs {
			logs[l.Partition] = l
		}
	}
	if m.Table, err = archive.TableOf(m.Metadata); err != nil {
		return nil, err
	}
	for name, topic := range m.Table.Topics {
		for n := 0; n < len(topic.Partitions) && !topic.Restoring; n++ {
			l := logs[archive.PartitionOf(topic, n)]
			if m.Topics[name] = append(m.Topics[name], l.Log); l.Missing != nil {
				m.Missing = append(m.Missing, *l.Missing)
			}
			m.Missing = append(m.Missing, l.Log.Holes(name, n)...)
		}
	}
	for _, c := range commits {
		if logs := m.Topics[c.Topic]; int(c.Partition) < len(logs) { // unless the topic was deleted
			logs[c.Partition].Commit = append(logs[c.Partition].Commit, c.Producer)
		}
	}
	return m, nil
}
