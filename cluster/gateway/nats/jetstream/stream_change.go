package jetstream

import (
	"cmp"
	"maps"
	"reflect"
	"slices"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	js "github.com/millstream-io/millstream/proto/nats/jsapi"
)

// The errors of creating, changing and deleting a stream.
var (
	errStreamCreate = &apiError{500, 10049, ""}
	errStreamDelete = &apiError{500, 10050, ""}
	errNameInUse    = &apiError{400, 10058, "stream name already in use with a different configuration"}
	errStreamUpdate = &apiError{500, 10069, ""}
)

// created is the response to STREAM.CREATE.
type created struct {
	*js.StreamInfo
	DidCreate bool `json:"did_create,omitempty"`
}

// createStream creates a topic, or binds subjects to one that has none. Creating a stream that exists with the same settings is
// not an error.
func (s *Service) createStream(r *request, name string) (any, error) {
	w, err := s.readWanted(r, name)
	if err != nil {
		return nil, err
	}
	if w.Sealed {
		return nil, errInvalidConfig.withText("stream configuration for create can not be sealed")
	}
	st := s.visible(r.who, name)
	if st == nil {
		err := s.createTopic(r, w)
		if err != nil && fault.CodeOf(err) != fault.TopicAlreadyExists {
			return nil, changeError(err, errStreamCreate)
		}
		if st = s.current().byName[name]; st == nil {
			return nil, errUnavailable // deleted at once, or created through another node and not in this node's metadata yet
		}
		if err != nil && !s.may(r.who, access.Describe, topicResource(st.topic.Name)) {
			return nil, errNameInUse
		}
		if err == nil {
			s.adviseOfStream(streamCreated, st)
			d, err := s.describeNew(r, st)
			return created{s.streamInfo(r, st, &d), true}, err
		}
	}
	if err := w.settleFor(st); err != nil {
		return nil, err
	}
	if !st.bound() {
		info, err := s.change(r, w, st)
		return created{info, true}, err
	}
	if !w.describes(st) {
		return nil, errNameInUse
	}
	info, err := s.describe(r, st)
	return created{info, false}, err
}

func (s *Service) createTopic(r *request, w *wanted) error {
	if err := cmp.Or(checkStreamName(w.Name), w.settle()); err != nil {
		return err
	}
	if err := cmp.Or(s.checkReplicas(r, w), s.checkKnown(w)); err != nil {
		return err
	}
	o := origin{prefix: w.prefix(), created: s.wall().UTC(), ownTopic: true}
	topic := broker.NewTopic{Name: w.Name, Partitions: 1, Replicas: -1, Configs: w.topicSettings(o, nil)}
	if w.Replicas > 1 { // clients send 1 by default, and that must not reduce a cluster's replication
		topic.Replicas = int16(w.Replicas)
	}
	return s.ask(func(done func(error)) {
		s.port.CreateTopics(r.who, []broker.NewTopic{topic}, false, s.deadline(), func(a []broker.CreatedTopic) { done(a[0].Err) })
	})
}

// describes reports whether the normalized settings equal those of a stream.
func (w *wanted) describes(st *streamView) bool {
	topic, settings := st.topic, *st.topic.Config
	topic.Config, settings.Stream = &settings, w.binding(st.origin())
	sameAge := w.MaxAge == 0 && st.maxAge() == 0 || w.MaxAge > 0 && wholeMs(w.MaxAge) == settings.RetentionMs
	want, is := newView(topic).settings(), st.settings()
	want.Metadata, is.Metadata = withoutBackupWarnings(want.Metadata), withoutBackupWarnings(is.Metadata)
	return sameAge && (w.Replicas <= 1 || w.Replicas == st.replicas()) && reflect.DeepEqual(want, is)
}

// updateStream changes a stream. It binds as createStream does, since clients that create or update try this first.
func (s *Service) updateStream(r *request, name string) (any, error) {
	w, err := s.readWanted(r, name)
	if err != nil {
		return nil, err
	}
	st, err := s.lookup(name)
	if whole := s.current().byName[name]; whole != nil {
		st, err = whole, nil // with several partitions it gets a specific error
	}
	if err != nil {
		return nil, err
	}
	if err := w.settleFor(st); err != nil {
		return nil, err
	}
	if err := w.checkMirrorKept(st); err != nil {
		return nil, err
	}
	if why := w.forbiddenChange(st.settings()); why != "" && st.bound() {
		return nil, errInvalidConfig.withText("%s", why)
	}
	return s.change(r, w, st)
}

// settleFor normalizes settings for an existing topic. A topic that was not created for its stream keeps its own retention.ms,
// unless the client sets a maximum age.
func (w *wanted) settleFor(st *streamView) error {
	if n := len(st.topic.Partitions); n > 1 {
		return errInvalidConfig.withText("topic %s has %d partitions, and only a topic of one takes subjects and settings; "+
			"its partitions are read as the streams %s and so on", st.topic.Name, n, streamName(st.topic.Name)+partitionMark+"0")
	}
	if !st.client.OwnTopic && w.MaxAge == 0 {
		w.MaxAge = st.maxAge()
	}
	// Its first subjects make it an ordinary stream, with the defaults.
	if getsSubjects := len(st.config.Subjects) == 0 && len(w.Subjects) > 0; st.config.Bare && !getsSubjects {
		w.noSubjects, w.noWindow = len(st.config.Subjects) == 0, st.config.DuplicateWindow == 0
	}
	return w.settle()
}

// change applies normalized settings to an existing topic.
func (s *Service) change(r *request, w *wanted, st *streamView) (*js.StreamInfo, error) {
	o := st.origin()
	if !st.bound() {
		o = origin{prefix: w.prefix(), created: s.wall().UTC()}
	}
	if err := s.checkChange(r, w, st); err != nil {
		return nil, err
	}
	resize := func(validateOnly bool) error {
		if w.Replicas <= 1 || w.Replicas == st.replicas() {
			return nil
		}
		return s.ask(func(done func(error)) {
			count := []broker.ReplicaCount{{Topic: st.topic.Name, Replicas: w.Replicas}}
			s.port.AlterReplicas(r.who, count, validateOnly, s.deadline(), func(a []broker.TopicResult) { done(a[0].Err) })
		})
	}
	// Settings and replicas are two changes. The second is validated first, so that its rejection leaves everything unchanged.
	err := resize(true)
	if err == nil {
		err = s.alterTopic(r, st, w.topicSettings(o, st))
	}
	if err == nil {
		err = resize(false)
	}
	if err != nil {
		return nil, changeError(err, errStreamUpdate)
	}
	if st.bound() {
		s.adviseOfStream(streamUpdated, st)
	} else {
		s.adviseOfStream(streamCreated, st)
	}
	if st, err = s.lookup(st.name); err != nil {
		return nil, err
	}
	return s.describe(r, st)
}

// checkChange rejects what the topic cannot do, and a binding that would remove records, since the client may believe that the
// stream is new.
func (s *Service) checkChange(r *request, w *wanted, st *streamView) error {
	if err := cmp.Or(s.checkReplicas(r, w), w.checkFirstSequence(st), s.checkKnown(w)); err != nil {
		return err
	}
	shorter := w.MaxAge > 0 && (st.maxAge() == 0 || w.MaxAge < st.maxAge())
	if shorter && !st.topic.Config.Deletes() {
		return errInvalidConfig.withText("max_age needs delete in the %s of topic %s", config.KeyCleanupPolicy, st.topic.Name)
	}
	if st.bound() || !shorter && w.Retention == js.LimitsPolicy && max(w.MaxMsgs, w.MaxBytes, w.MaxMsgsPerSubject) <= 0 {
		return nil
	}
	d, err := call(r, st, s.port.DescribeStream, stream.Describe{})
	if err == nil && d.Records > 0 {
		return errInvalidConfig.withText("topic %s has %d records already, which these limits or this retention could remove; "+
			"bind the subjects without them, and update the stream if that is meant", st.topic.Name, d.Records)
	}
	return err
}

func (s *Service) checkReplicas(r *request, w *wanted) error {
	switch members := len(s.port.Cluster(r.who).Members); {
	case w.Replicas > 1 && members <= 1:
		return errNotClustered
	case w.Replicas > max(members, 1):
		return errNoPeers.withText("no suitable peers for placement: %d replicas, and %d nodes", w.Replicas, members)
	}
	return nil
}

func (s *Service) alterTopic(r *request, st *streamView, settings map[string]*string) error {
	alter := broker.AlterConfig{Type: broker.ResourceTopic, Name: st.topic.Name}
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		op := config.Op{Key: key, Verb: config.Set, Value: settings[key]}
		if op.Value == nil {
			op.Verb = config.Delete
		}
		alter.Ops = append(alter.Ops, op)
	}
	return s.ask(func(done func(error)) {
		s.port.AlterConfigs(r.who, []broker.AlterConfig{alter}, false, s.deadline(), func(a []broker.AlteredConfig) { done(a[0].Err) })
	})
}

// deleteStream deletes the topic.
func (s *Service) deleteStream(r *request, name string) (any, error) {
	if !r.empty() {
		return nil, errNotEmpty
	}
	st, err := s.lookup(name)
	if err != nil {
		return nil, err
	}
	if len(st.topic.Partitions) > 1 {
		return nil, errStreamDelete.withText("stream %s is one partition of topic %s, which can only be deleted as a whole", name, st.topic.Name)
	}
	err = s.ask(func(done func(error)) {
		s.port.DeleteTopics(r.who, []broker.TopicRef{{ID: st.topic.ID}}, s.deadline(), func(a []broker.DeletedTopic) { done(a[0].Err) })
	})
	if err != nil {
		return nil, errorOf(err, errStreamDelete)
	}
	s.adviseOfStream(streamDeleted, st)
	return success{true}, nil
}

// ask is await for a request that returns only an error.
func (s *Service) ask(intent func(done func(error))) error {
	_, err := await(s, func(done func(struct{}, error)) { intent(func(err error) { done(struct{}{}, err) }) })
	return err
}

// changeError translates the controller's error about a topic's settings.
func changeError(err error, otherwise *apiError) *apiError {
	switch fault.CodeOf(err) {
	case fault.InvalidConfig, fault.InvalidTopic, fault.InvalidPartitions:
		otherwise = errInvalidConfig
	case fault.InvalidReplicationFactor:
		otherwise = errNoPeers
	}
	return errorOf(err, otherwise)
}

// checkKnown rejects settings that some node does not know. The controller does too, but one of 0.3.0 cannot say why.
func (s *Service) checkKnown(w *wanted) error {
	if s.knowPublishing == nil || !w.binding(origin{}).NeedsPublishing() {
		return nil
	}
	if err := s.knowPublishing(); err != nil {
		return errInvalidConfig.withText("%v", err)
	}
	return nil
}
