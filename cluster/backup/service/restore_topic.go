package service

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/actors/controller"
	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/cluster/backup/archive"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/objectstore"
)

// topicRestore is the coordinator's side of the restore of one topic.
type topicRestore struct {
	*attempt
	options   backup.TopicOptions
	plan      archive.Plan
	original  *placement.Topic
	restarted map[int]bool // the partitions whose end the backup does not know, so that they start again at offset 0
	resumable bool         // all nodes have a build that resumes

	withheld archive.TopicState // of the topic before this restore
}

// RestoreTopic creates a topic from a backup, and blocks until its replicas on all running nodes have their logs. The topic serves
// nothing before.
func (s *Service) RestoreTopic(ctx context.Context, o backup.TopicOptions) (backup.Restored, error) {
	o.URL, o.Rate, o.As = cmp.Or(o.URL, s.Config.URL), cmp.Or(o.Rate, s.Config.Rate), cmp.Or(o.As, o.Topic)
	o.Progress = orDiscard(o.Progress)
	unknown := meta.KnowPartialBackups(s.Cluster.Table())
	if o.AllowPartial && unknown != nil {
		return backup.Restored{}, unknown
	}
	r := &topicRestore{attempt: &attempt{Service: s}, options: o, resumable: unknown == nil, restarted: map[int]bool{}}
	r.plan.Settings = archive.Settings{Source: o.Source, HasObjectStore: s.Remote != nil, Began: s.Now()}
	r.plan.ClusterID, r.plan.Transfer = s.Cluster.Table().ClusterID, archive.NewTransfer(o.Rate, o.Progress)
	r.plan.Transfer.Memory = s.Memory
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
	s.Logger.Info("topic restored", "topic", o.As, "backup", r.plan.Manifest.ID)
	for _, m := range r.plan.Missing {
		s.Logger.Warn("records were not restored", "topic", o.As, "missing", m.String())
	}
	return r.plan.Result(), nil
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
	if r.plan.Manifest, err = r.plan.Transfer.Open(ctx, store, r.options.ID); err != nil {
		return err
	}
	switch r.original = r.plan.Manifest.Table.Topics[r.options.Topic]; {
	case archive.TopicStateOf(r.plan.Manifest.Table, r.original).Withheld:
		return fault.New(fault.UnknownTopicOrPartition, "topic %s was withheld when backup %s was made", r.original.Name, r.plan.Manifest.ID).
			WithHint("%s", archive.TopicStateOf(r.plan.Manifest.Table, r.original).Remedy(r.original.Name))
	case r.original == nil || r.original.Restoring:
		return fault.New(fault.UnknownTopicOrPartition, "backup %s has no topic %.300q", r.plan.Manifest.ID, r.options.Topic).
			WithHint("name an earlier backup with --id")
	case r.original.Internal:
		return fault.New(fault.InvalidTopic, "topic %s is internal", r.original.Name).WithHint("it is restored with the whole cluster")
	}
	t := r.Cluster.Table()
	left := t.Topics[r.options.As]
	if left != nil && !left.Restoring && r.options.AllowPartial { // before the survey; otherwise the controller decides
		return topicExists(left.Name)
	}
	saved := archive.TopicStateOf(t, left)
	r.withheld, r.plan.Store = saved, store
	// This reads before any write, since a fill that fails halfway could not go on in place with --allow-partial.
	if saved.OwnGaps && saved.Backup == r.plan.Manifest.ID && !r.options.AllowPartial && r.plan.IsWhole(ctx, r.original) {
		saved.Risk = ""
	}
	if err := r.checkWithheld(saved); err != nil {
		return err
	}
	if saved.Withheld && left.Config.Tiering == nil {
		r.plan.Local = true
	}
	checkpoint, _ := t.Definition(surveyKind, r.options.As)
	r.plan.Checkpoint = checkpoint.Body
	r.plan.SaveCheckpoint = func(body []byte) error { return r.save(ctx, surveyKind, body) }
	// If a withheld topic has to be replaced, its groups lose their offsets with it.
	if err := r.plan.ForTopic(ctx, r.original, r.options.Groups || saved.Withheld); err != nil {
		return r.plan.Failed(err)
	}
	for _, m := range r.plan.Missing {
		if m.To < 0 {
			r.restarted[m.Partition] = true
		}
	}
	return nil
}

func topicExists(name string) error {
	return fault.New(fault.TopicAlreadyExists, "topic %s exists", name).WithHint("delete it, or give the restored one a name with --as")
}

func (r *topicRestore) run(ctx context.Context) error {
	defer r.end(ctx)
	topic, err := r.prepare(ctx)
	if err != nil {
		return err
	}
	if err := r.recordLosses(ctx, topic); err != nil {
		return fmt.Errorf("record the losses of topic %s: %w", topic.Name, err)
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
	if err != nil {
		return err
	}
	r.acknowledgeWithheld(ctx)
	r.forget(ctx, archive.TopicStateKind)
	r.forget(ctx, surveyKind)
	_, err = r.awaitTopic(ctx, topic.ID, false)
	return err
}

// prepare returns the topic to fill: a withheld one, that of an interrupted restore, or a new one.
func (r *topicRestore) prepare(ctx context.Context) (*placement.Topic, error) {
	t := r.Cluster.Table()
	topic := t.Topics[r.options.As]
	saved := archive.TopicStateOf(t, topic)
	keep := saved.Topic != nil && r.canKeep(topic, saved)
	if keep && saved.Plan != "" {
		r.plan.Began = time.UnixMilli(saved.NowMs)
		r.plan.NoteResumed()
	}
	if saved.Withheld && !keep {
		if err := r.checkReplaceable(); err != nil {
			return nil, err
		}
	}
	overrides, err := r.plan.Of(r.original)
	if err == nil && !keep {
		topic, err = r.create(ctx, overrides)
	}
	if err != nil {
		return nil, err
	}
	r.noteDifferences(topic)
	saved.Topic, saved.Plan, saved.NowMs, saved.Writers = topic.ID[:], r.identity(), r.plan.Began.UnixMilli(), r.nodes
	body, err := archive.Encode(saved)
	if err != nil {
		return nil, err
	}
	if keep { // this fails if the table lags, and another plan has begun to write
		was, _ := t.Definition(archive.TopicStateKind, topic.Name)
		d := definition.Definition{Kind: was.Kind, Name: was.Name, Body: body}
		return topic, r.Define(ctx, []definition.Change{{Definition: d, Expect: was.Version}})
	}
	return topic, r.save(ctx, archive.TopicStateKind, body)
}

func (r *topicRestore) noteDifferences(topic *placement.Topic) {
	if was, is := r.original.Config.Stream, topic.Config.Stream; was != nil && is != nil && !slices.Equal(was.Subjects, is.Subjects) {
		r.plan.Note("stream %s takes only the subject %s, because another stream has its subjects", topic.Name, topic.Name)
	}
	if had := r.original.Replicas(); topic.Replicas() < had && !r.original.DefaultReplicas {
		r.plan.Note("topic %s has a replication factor of %d instead of %d; millstream topic alter --replicas raises it",
			topic.Name, topic.Replicas(), had)
	}
}

// create makes the topic without starting its replicas. It replaces what an interrupted restore has left.
func (r *topicRestore) create(ctx context.Context, overrides map[string]string) (*placement.Topic, error) {
	n := meta.NewTopic{Name: r.options.As, Restoring: true, Settings: map[string]*string{}, Wanted: r.placement()}
	if left, ok := r.Cluster.Table().Topic(r.options.As); ok && left.Restoring {
		if left.Mirrored() { // it was withheld, and stays read-only as if it were filled in place
			n.Origin = left.Mirror.Origin
		} else if left.Mirror != nil && left.Mirror.Promotion.Reverse {
			r.plan.Note("topic %s is created anew, so mirror %s no longer copies it back to the other cluster", left.Name, left.Mirror.Mirror)
		}
		if err := r.deleteTopic(ctx, left.ID); err != nil {
			return nil, err
		}
	}
	n.GrownFrom = placement.EarlierCounts(r.original.GrownFrom, r.original.Partitions, r.plan.Manifest.Table.NodesEver())
	n.Ends = r.plan.EndsOf(r.original)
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
		id, err = r.createTopic(ctx, n)
	}
	if errors.Is(err, fault.TopicAlreadyExists) {
		err = topicExists(n.Name)
	}
	if err != nil {
		return nil, err
	}
	return r.awaitTopic(ctx, id, true)
}

// placement counts the nodes that are down, as for a new topic.
func (r *topicRestore) placement() placement.Wanted {
	w := placement.Wanted{Partitions: int32(len(r.original.Partitions)), Replicas: -1}
	if !r.original.DefaultReplicas && r.plan.Manifest.Table.Joinable() {
		staying := slices.DeleteFunc(r.Cluster.Table().MembersByID(), func(m *placement.Member) bool { return m.State == placement.StateLeaving })
		w.Replicas = int16(meta.ReplicasThatFit(r.original.Replicas(), len(staying)))
	}
	return w
}

// checkMajorities makes sure that the replicas on absent nodes, which start empty and copy the leader's log, can elect no leader.
func (r *topicRestore) checkMajorities(topic *placement.Topic) error {
	for _, p := range topic.Partitions {
		absent := slices.DeleteFunc(placement.MembersOf(p.Replicas), func(id record.MemberID) bool { return slices.Contains(r.nodes, id) })
		if 2*len(absent) >= len(p.Replicas) {
			return fault.New(fault.Unreachable, "node %d is to get a replica, and does not respond", absent[0]).WithHint("run the restore again")
		}
	}
	return nil
}

// fill has the logs, the queues and the groups' offsets written.
func (r *topicRestore) fill(ctx context.Context, topic *placement.Topic) error {
	if err := r.checkMajorities(topic); err != nil {
		return err
	}
	q := downloadRequest{
		Backup: r.plan.Manifest.ID, Original: r.original.Name, Topic: topic.ID, NowMs: r.plan.Began.UnixMilli(),
		Gaps: r.plan.Gaps[r.original.Name],
	}
	if err := r.work(ctx, request{Step: stepDownload, Download: q}, r.options.Progress); err != nil {
		return r.plan.Failed(err)
	}
	if topic.ID != r.original.ID { // a withheld topic has its queues and offsets from the restore of the cluster
		for n := range topic.Partitions {
			if err := patiently(ctx, func(ctx context.Context) error { return r.restoreRows(ctx, topic, n) }); err != nil {
				return fmt.Errorf("restore the queues of partition %d: %w", n, err)
			}
		}
		if err := r.restoreGroups(ctx, topic); err != nil {
			return err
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
	m, err := s.transfer.Open(ctx, s.store, q.Backup)
	if err != nil {
		return err
	}
	d := archive.Download{
		Store: s.store, Manifest: m, Logs: s.Logs, Remote: s.Remote, Transfer: s.transfer,
		Node: s.Self, ClusterID: s.Cluster.Table().ClusterID, NowMs: q.NowMs, Gaps: map[string]map[int]archive.Gaps{q.Original: q.Gaps},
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
