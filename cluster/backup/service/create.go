package service

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/cluster/backup/archive"
	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/objectstore"
)

// maxCuts is how many attempts of a backup may fail after their cut.
const maxCuts = 8

// creation is one backup, over all its attempts.
type creation struct {
	*Service
	backup.Options
	store    objectstore.Store
	cuts     int
	bytes    int64
	giveUpAt time.Time
	summary  backup.Summary
}

// Create blocks until a backup is complete. After the failure of a node or a request it takes a new cut, and reuses the uploads.
func (s *Service) Create(ctx context.Context, o backup.Options) (backup.Summary, error) {
	o, end := s.track(o)
	defer end()
	return s.create(ctx, o)
}

func (s *Service) create(ctx context.Context, o backup.Options) (backup.Summary, error) {
	o.URL, o.Rate = cmp.Or(o.URL, s.Config.URL), cmp.Or(o.Rate, s.Config.Rate)
	c := &creation{Service: s, Options: o}
	err := s.withLocation(ctx, o.URL, o.Rate, func(ctx context.Context, store objectstore.Store) error {
		c.store = store
		return archive.WhileBackingUp(ctx, store, func() { o.Progress(backup.Progress{Retry: "a prune is running"}) }, c.run)
	})
	if err != nil {
		s.failures.Add(1)
		s.recordFailure(err)
		s.Logger.Warn("backup failed", "err", err)
		return backup.Summary{}, err
	}
	s.Logger.Info("backup complete", "backup", c.summary.ID, "bytes", c.summary.Uploaded, "took", s.Now().Sub(c.summary.Time))
	if err := s.recordSuccess(ctx, c.summary.Time, o.URL); err != nil {
		s.Logger.Warn("the time of the backup was not recorded", "backup", c.summary.ID, "err", err)
	}
	return c.summary, nil
}

func (c *creation) run(ctx context.Context, lease *archive.Lease) error {
	c.giveUpAt = time.Now().Add(patience)
	return backoff.Retry(ctx, retryBackoff, func() (bool, error) {
		err := c.try(ctx, lease)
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
	at := c.Now()
	if err := a.cut(ctx); err != nil {
		return err
	}
	err = a.work(ctx, request{Step: stepUpload, Upload: uploadRequest{Lease: lease.Key, Full: c.Full}}, c.Progress)
	c.cuts, c.bytes, c.giveUpAt = c.cuts+1, c.bytes+a.progress.Bytes, time.Now().Add(patience)
	if err != nil {
		return err
	}
	m, err := a.collect(ctx, c.store)
	if err != nil {
		return err
	}
	m.ID, m.Time, m.Uploaded = archive.NewID(at), at.UTC().Truncate(time.Millisecond), c.bytes
	c.summary = m.Summary()
	return archive.Commit(ctx, c.store, lease, m)
}

// cut has all logs cut at one instant, and checks that they are those of the metadata at that instant.
func (a *attempt) cut(ctx context.Context) error {
	if _, err := a.askNodes(ctx, a.nodes, partition.MaxCutHold, request{Step: stepHold}); err != nil {
		return err
	}
	responses, err := a.askNodes(ctx, a.nodes, stepTimeout, request{Step: stepTake})
	if err != nil {
		return err
	}
	const hint = "a backup needs every partition; millstream cluster health names those without a leader"
	var topics []topicAtCut
	leaders := map[record.TopicPartition]int{}
	for _, r := range responses {
		topics = append(topics, r.Topics...)
		for _, tp := range r.Cut {
			leaders[tp]++
		}
	}
	if leaders[record.TopicPartition{}] != 1 {
		return fault.New(fault.LeaderNotAvailable, "no leader has confirmed the cut of the metadata").WithHint(hint)
	}
	for _, topic := range topics {
		for n := range topic.Partitions {
			if leaders[record.TopicPartition{Topic: topic.ID, Partition: record.Partition(n)}] != 1 {
				return fault.New(fault.LeaderNotAvailable, "no leader has confirmed the cut of %s/%d", topic.Name, n).WithHint(hint)
			}
		}
	}
	return nil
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
	logs := map[record.TopicPartition]archive.Log{}
	var commits []decidedCommit
	for _, p := range parts {
		m.Metadata, commits = append(m.Metadata, p.Metadata...), append(commits, p.Commits...)
		for _, l := range p.Logs {
			logs[l.Partition] = l.Log
		}
	}
	if m.Table, err = archive.TableOf(m.Metadata); err != nil {
		return nil, err
	}
	for name, topic := range m.Table.Topics {
		for n := 0; n < len(topic.Partitions) && !topic.Restoring; n++ {
			m.Topics[name] = append(m.Topics[name], logs[archive.PartitionOf(topic, n)])
		}
	}
	for _, c := range commits {
		if logs := m.Topics[c.Topic]; int(c.Partition) < len(logs) { // unless the topic was deleted
			logs[c.Partition].Commit = append(logs[c.Partition].Commit, c.Producer)
		}
	}
	return m, nil
}
