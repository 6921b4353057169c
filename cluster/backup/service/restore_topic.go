package service

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/actors/controller"
	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/cluster/backup/archive"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/objectstore"
)

const defaultReplicas = 3

// topicRestore is the coordinator's side of the restore of one topic.
type topicRestore struct {
	*attempt
	options  backup.TopicOptions
	manifest *archive.Manifest
	original *placement.Topic
	settings archive.Settings
}

// RestoreTopic creates a topic from a backup, and blocks until all its replicas have their logs. The topic serves nothing before.
func (s *Service) RestoreTopic(ctx context.Context, o backup.TopicOptions) (backup.Restored, error) {
	o.URL, o.Rate, o.As = cmp.Or(o.URL, s.Config.URL), cmp.Or(o.Rate, s.Config.Rate), cmp.Or(o.As, o.Topic)
	o.Progress = orDiscard(o.Progress)
	r := &topicRestore{options: o, settings: archive.Settings{Source: o.Source, HasObjectStore: s.Remote != nil, Began: s.Now()}}
	err := s.withLocation(ctx, o.URL, o.Rate, func(ctx context.Context, store objectstore.Store) error {
		if err := r.read(ctx, store); err != nil {
			return err
		}
		err := patiently(ctx, func(ctx context.Context) (err error) {
			if r.attempt, err = s.beginEverywhere(ctx, o); err != nil {
				o.Progress(backup.Progress{Retry: err.Error()})
			}
			return err
		})
		if err != nil {
			return err
		}
		return r.run(ctx)
	})
	if err != nil {
		return backup.Restored{}, err
	}
	s.Logger.Info("topic restored", "topic", o.As, "backup", r.manifest.ID)
	return backup.Restored{Backup: r.manifest.Summary(), ClusterID: s.Cluster.Table().ClusterID, Notes: r.settings.Notes}, nil
}

// beginEverywhere fails while a node does not respond that could get a replica, because it is not marked as away yet.
func (s *Service) beginEverywhere(ctx context.Context, o backup.TopicOptions) (*attempt, error) {
	a, err := s.begin(ctx, kindRestore, o.URL, o.Rate)
	for _, m := range s.Cluster.Table().MembersByID() {
		if err == nil && !m.Away && !slices.Contains(a.nodes, m.ID) {
			a.end(ctx)
			err = fault.New(fault.Unreachable, "node %d does not respond", m.ID)
		}
	}
	return a, err
}

func (r *topicRestore) read(ctx context.Context, store objectstore.Store) (err error) {
	if r.manifest, err = archive.Open(ctx, store, r.options.ID); err != nil {
		return err
	}
	switch r.original = r.manifest.Table.Topics[r.options.Topic]; {
	case r.original == nil || r.original.Restoring:
		return fault.New(fault.UnknownTopicOrPartition, "backup %s has no topic %.300q", r.manifest.ID, r.options.Topic).
			WithHint("name an earlier backup with --id")
	case r.original.Internal:
		return fault.New(fault.InvalidTopic, "topic %s is internal", r.original.Name).WithHint("it is restored with the whole cluster")
	}
	r.settings.Queues, err = r.manifest.QueueState(ctx, store)
	return err
}

func (r *topicRestore) run(ctx context.Context) error {
	defer r.end(ctx)
	topic, err := r.create(ctx)
	if err != nil {
		return err
	}
	if err := r.fill(ctx, topic); err != nil {
		return err // the topic stays: if it were deleted, a waiting producer could create an empty one of that name
	}
	err = patiently(ctx, func(ctx context.Context) error {
		finish := controller.AlterTopics{Topics: []meta.TopicChange{{Restored: topic.ID}}, Deadline: r.Deadline(ctx)}
		altered, err := askController[controller.TopicsAltered](ctx, r.Service, finish)
		if err != nil {
			return err
		}
		return altered.Errs[0]
	})
	if err == nil {
		_, err = r.awaitTopic(ctx, topic.ID, false)
	}
	return err
}

// create makes the topic without starting its replicas. It replaces what an interrupted restore has left.
func (r *topicRestore) create(ctx context.Context) (*placement.Topic, error) {
	if left, ok := r.Cluster.Table().Topic(r.options.As); ok && left.Restoring {
		if err := r.deleteTopic(ctx, left.ID); err != nil {
			return nil, err
		}
	}
	overrides, err := r.settings.Of(r.original)
	if err != nil {
		return nil, err
	}
	n := meta.NewTopic{Name: r.options.As, Restoring: true, Settings: map[string]*string{}, Wanted: r.placement()}
	for _, settings := range []map[string]string{r.original.Config.Inherited, overrides} {
		for key, value := range settings {
			n.Settings[key] = &value
		}
	}
	id, err := r.createTopic(ctx, n)
	if errors.Is(err, fault.SubjectsOverlap) {
		stream := *r.original.Config.Stream
		stream.Subjects = []string{n.Name}
		encoded, _ := json.Marshal(stream) // it was decoded from JSON
		*n.Settings[config.KeyStream] = string(encoded)
		r.settings.Note("stream %s takes only the subject %s, because another stream has its subjects", n.Name, n.Name)
		id, err = r.createTopic(ctx, n)
	}
	if errors.Is(err, fault.TopicAlreadyExists) {
		err = fault.New(fault.TopicAlreadyExists, "topic %s exists", n.Name).WithHint("delete it, or give the restored one a name with --as")
	}
	if err != nil {
		return nil, err
	}
	return r.awaitTopic(ctx, id, true)
}

// placement asks for no more replicas than there are nodes that can write them now.
func (r *topicRestore) placement() placement.Wanted {
	w := placement.Wanted{Partitions: int32(len(r.original.Partitions)), Replicas: -1}
	byDefault := r.original.DefaultReplicas || !r.manifest.Table.Joinable()
	if byDefault && len(r.nodes) == len(r.Cluster.Table().Members) {
		return w
	}
	had := r.original.Replicas()
	if byDefault {
		had = meta.ReplicasThatFit(max(had, defaultReplicas), len(r.Cluster.Table().Members))
	}
	if w.Replicas = int16(meta.ReplicasThatFit(had, len(r.nodes))); int(w.Replicas) < had {
		r.settings.Note("topic %s has a replication factor of %d instead of %d; millstream topic alter --replicas raises it",
			r.options.As, w.Replicas, had)
	}
	return w
}

// fill has the logs and the queues written.
func (r *topicRestore) fill(ctx context.Context, topic *placement.Topic) error {
	for _, p := range topic.Partitions {
		for _, replica := range p.Replicas {
			if !slices.Contains(r.nodes, replica.Member) {
				return fault.New(fault.Unreachable, "node %d is to get a replica, and does not respond", replica.Member).
					WithHint("run the restore again")
			}
		}
	}
	q := downloadRequest{Backup: r.manifest.ID, Original: r.original.Name, Topic: topic.ID, NowMs: r.settings.Began.UnixMilli()}
	if err := r.work(ctx, request{Step: stepDownload, Download: q}, r.options.Progress); err != nil {
		return err
	}
	for n := range topic.Partitions {
		if err := patiently(ctx, func(ctx context.Context) error { return r.restoreRows(ctx, topic, n) }); err != nil {
			return fmt.Errorf("restore the queues of partition %d: %w", n, err)
		}
	}
	now, ok := r.Cluster.Table().TopicByID(topic.ID)
	same := func(a, b placement.Partition) bool { return slices.Equal(a.Replicas, b.Replicas) }
	if !ok || !slices.EqualFunc(topic.Partitions, now.Partitions, same) {
		return fault.New(fault.ConditionFailed, "topic %s was changed or deleted during its restore", topic.Name)
	}
	return nil
}

// download writes this node's replicas of a topic.
func (s *session) download(ctx context.Context, q downloadRequest) error {
	topic, err := s.awaitTopic(ctx, q.Topic, true)
	if err != nil {
		return err
	}
	m, err := archive.Open(ctx, s.store, q.Backup)
	if err != nil {
		return err
	}
	d := archive.Download{
		Store: s.store, Manifest: m, Logs: s.Logs, Remote: s.Remote, Transfer: s.transfer,
		Node: s.Self, ClusterID: s.Cluster.Table().ClusterID, NowMs: q.NowMs,
	}
	return s.transfer.Run(ctx, d.Jobs(q.Original, topic, nil))
}

// awaitTopic waits until this node's table has a topic in a state.
func (s *Service) awaitTopic(ctx context.Context, id record.TopicID, restoring bool) (topic *placement.Topic, err error) {
	err = patiently(ctx, func(context.Context) error {
		if topic, _ = s.Cluster.Table().TopicByID(id); topic == nil || topic.Restoring != restoring {
			return fault.New(fault.RequestTimedOut, "the topic was deleted, or the metadata of node %d lags", s.Self)
		}
		return nil
	})
	return topic, err
}

func (s *Service) createTopic(ctx context.Context, n meta.NewTopic) (record.TopicID, error) {
	created, err := askController[controller.TopicsCreated](ctx, s,
		controller.CreateTopics{Topics: []meta.NewTopic{n}, Deadline: s.Deadline(ctx)})
	if err != nil {
		return record.TopicID{}, err
	}
	return created.Topics[0].ID, created.Topics[0].Err
}

// deleteTopic deletes a topic unless the controller knows that its restore is complete.
func (s *Service) deleteTopic(ctx context.Context, id record.TopicID) error {
	deleted, err := askController[controller.TopicsDeleted](ctx, s,
		controller.DeleteTopics{Topics: []meta.TopicRef{{ID: id, OnlyRestoring: true}}, Deadline: s.Deadline(ctx)})
	if err != nil {
		return err
	}
	return deleted.Topics[0].Err
}

func askController[A any](ctx context.Context, s *Service, request any) (A, error) {
	return await(ctx, func(done func(A, error)) { broker.AskController(s.Directory, s.Deadline(ctx), request, done) })
}

// patiently retries a step that is safe to repeat.
func patiently(ctx context.Context, try func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return backoff.Retry(ctx, pollBackoff, func() (bool, error) {
		ctx, cancel := context.WithTimeout(ctx, stepTimeout)
		defer cancel()
		err := try(ctx)
		return err != nil && (fault.CodeOf(err).Retryable() || ctx.Err() != nil), err
	})
}
