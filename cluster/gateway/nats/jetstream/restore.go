package jetstream

// A restore writes its archive into a topic that is mirrored, as a mirror would. That keeps the offsets, and keeps clients from writing.
// NATS clients do not see the topic until it is promoted, which happens once the whole archive has been checked:
//
//	header → create the topic → copy the records → the schedules and consumers → the checksum is right → promote
//
// After any failure the topic is deleted. Its origin names the node, so a node that was killed deletes it when it is back.

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/cluster/internal/streamarchive"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

var (
	errRestore         = &apiError{500, 10062, ""}
	errRestoreNameUsed = &apiError{400, 10130, "stream name already in use, cannot restore"}
)

const (
	// tendInterval is how often a node looks for restores that it has left, and for promoted streams.
	tendInterval = time.Second
	// cleanupTime is how long a restore that has failed tries to delete its topic before it responds.
	cleanupTime = 3 * time.Second

	// The chunks that are acknowledged, and not read yet.
	waitingChunks = 1024
	waitingBytes  = 4 << 20

	// scatterBytes is the memory that a stream's index takes for each of streamarchive.Reader.Scatter.
	scatterBytes = stream.BlockBytes
	maxScatter   = 4 << 20
)

// Restores is what a service needs to restore streams.
type Restores struct {
	Logs mirror.Logs // of the mirror placement.StreamRestore
	Self record.MemberID
	Know func() error // meta.KnowStreamCopies on the newest metadata
	// Audit records the outcome of a restore, whose topic is not created through the authorizer.
	Audit func(who caller.Who, topic string, err error)
}

func (r *Restores) node() string { return strconv.Itoa(int(r.Self)) }

// restoring is a key of Service.transfers: this node is restoring the topic, or deleting what is left of that.
type restoring string

// chunk is a part of an archive, or with no data its end. It has a reply subject until it is acknowledged.
type chunk struct{ data, reply []byte }

// restore is the io.Reader of its archive.
type restore struct {
	transfer
	*Restores
	r      *request
	wanted *wanted

	loading    context.Context // until it ends, chunks are acknowledged
	endLoading context.CancelFunc
	room       *budget.Bytes // for chunks that wait

	chunks  chan chunk
	current chunk // its data is what has not been read
	ended   bool
	paid    int // bytes of the chunks, which the connection has charged to the quota, less those of the records so far

	topic mirror.Topic
	st    *streamView
	notes []consumerNote
}

// restoreStream serves STREAM.RESTORE. The settings come from the request, since clients may change them.
func (s *Service) restoreStream(r *request, name string) (any, error) {
	var q struct {
		Config json.RawMessage `json:"config"`
	}
	if err := r.decode(&q); err != nil {
		return nil, err
	}
	w, err := s.readWanted(&request{s: s, who: r.who, body: q.Config}, name)
	if err != nil {
		return nil, err
	}
	if s.restores == nil {
		return nil, unknownAPI("STREAM.RESTORE")
	}
	w.Placement = nil
	if err := cmp.Or(s.restores.Know(), w.settleCopy(), s.checkReplicas(r, w)); err != nil {
		return nil, errorOf(err, errRestore)
	}
	t := &restore{Restores: s.restores, r: r, wanted: w, chunks: make(chan chunk, waitingChunks), room: budget.New(waitingBytes)}
	t.loading, t.endLoading = context.WithCancel(context.Background())
	t.receive = t.offer
	if err := t.allowed(); err != nil {
		return nil, err
	}
	if _, running := s.transfers.LoadOrStore(restoring(name), nil); running {
		return nil, errRestoreNameUsed.withText("stream %s is being restored already", name)
	}
	if err = t.makeRoom(); err == nil {
		err = s.startTransfer(r, &t.transfer, t.run)
	}
	if err != nil {
		s.transfers.Delete(restoring(name))
	}
	return map[string]string{"deliver_subject": t.subject}, err
}

func (t *restore) allowed() error {
	if !t.r.s.guarded {
		return nil
	}
	return t.r.s.port.Authorize(t.r.who, access.Write, topicResource(t.wanted.Name))
}

// validate checks the ACLs and the settings as for a new stream.
func (t *restore) validate(settings map[string]*string) error {
	s, topic := t.r.s, broker.NewTopic{Name: t.wanted.Name, Partitions: 1, Replicas: -1, Configs: settings}
	if t.wanted.Replicas > 1 {
		topic.Replicas = int16(t.wanted.Replicas)
	}
	return s.ask(func(done func(error)) {
		s.port.CreateTopics(t.r.who, []broker.NewTopic{topic}, true, s.deadline(), func(a []broker.CreatedTopic) { done(a[0].Err) })
	})
}

// makeRoom checks that the stream could be created. It deletes what an earlier restore has left, unless its node may still be at work.
func (t *restore) makeRoom() error {
	s, settings := t.r.s, t.wanted.topicSettings(origin{prefix: t.wanted.prefix(), ownTopic: true}, nil)
	err := t.validate(settings)
	if left, ok := t.Logs.Topic(t.wanted.Name); ok && isStaged(left) && fault.CodeOf(err) == fault.TopicAlreadyExists {
		for _, m := range s.unguarded.Cluster(caller.Local("nats")).Members {
			if strconv.Itoa(int(m.ID)) == left.Origin.Cluster && m.ID != t.Self && !m.Away {
				return errRestoreNameUsed.withText("stream %s is being restored through node %d", left.Name, m.ID)
			}
		}
		if err = t.discard(left); err == nil {
			err = t.validate(settings)
		}
	}
	if fault.CodeOf(err) == fault.TopicAlreadyExists {
		return errRestoreNameUsed
	} else if err != nil {
		return changeError(err, errRestore)
	}
	return nil
}

func isStaged(t mirror.Topic) bool { return t.Mirrored() && t.Origin.Mirror == placement.StreamRestore }

// discard deletes a topic once the controller has confirmed that it is not promoted. This node's metadata may be older.
func (r *Restores) discard(t mirror.Topic) error {
	ctx, cancel := context.WithTimeout(context.Background(), cleanupTime)
	defer cancel()
	if err := r.Logs.Attach(ctx, []mirror.Partition{t.Partition(0)})[0].Err; err != nil {
		return err
	}
	return r.Logs.Drop(ctx, t)
}

// offer acknowledges a chunk once there is room for it, and blocks the client's reader until then. Without that room, a chunk that expands
// to much work would take longer than the client waits.
func (t *restore) offer(from *session, _ string, m *nats.Message) {
	if from != t.r.session {
		return
	}
	c := chunk{bytes.Clone(m.Payload), bytes.Clone(m.Reply)}
	if len(c.data) > 0 {
		if _, ok := t.room.Take(t.loading.Done(), int64(len(c.data))); ok && t.loading.Err() == nil {
			t.responseTo(c).send(nats.Message{})
			c.reply = nil
		}
	}
	select {
	case t.chunks <- c:
	case <-t.ctx.Done():
	}
}

func (t *restore) nextChunk() error {
	select {
	case t.current = <-t.chunks:
		t.ended = len(t.current.data) == 0
		return nil
	case <-time.After(transferTimeout):
		return errors.New("the client has stopped sending the archive")
	case <-t.ctx.Done():
		return context.Cause(t.ctx)
	}
}

// Read implements io.Reader.
func (t *restore) Read(into []byte) (int, error) {
	if len(t.current.data) == 0 && !t.ended {
		if err := t.nextChunk(); err != nil {
			return 0, err
		}
		t.room.Give(int64(len(t.current.data)))
		t.paid += len(t.current.data)
	}
	if t.ended {
		return 0, io.EOF
	}
	n := copy(into, t.current.data)
	t.current.data = t.current.data[n:]
	return n, nil
}

func (t *restore) responseTo(c chunk) *request {
	return &request{s: t.r.s, session: t.r.session, who: t.r.who, inbox: c.reply, kind: "stream_create"}
}

// fail responds to the first chunk that has no response yet.
func (t *restore) fail(e *apiError) {
	for !t.ended && len(t.current.reply) == 0 {
		if t.nextChunk() != nil {
			return
		}
	}
	t.responseTo(t.current).fail(e.withText("nothing is restored: %s", e.Description))
}

func (t *restore) run() (respond func()) {
	s := t.r.s
	defer t.endLoading()
	defer s.transfers.Delete(restoring(t.wanted.Name))
	err := t.load()
	if t.Audit(t.r.who, t.wanted.Name, err); err != nil {
		s.log.Warn("restore of a stream failed", "topic", t.wanted.Name, "err", err)
		if left, ok := t.Logs.Topic(t.wanted.Name); ok && isStaged(left) && left.Origin.Cluster == t.node() {
			_ = t.discard(left) // tendCopies tries again
		}
		if errors.Is(err, streamarchive.ErrForeign) {
			err = fmt.Errorf("%w; to move streams from nats-server, run `millstream mirror add NAME --from nats://HOST:PORT`", err)
		}
		return func() { t.fail(errorOf(err, errRestore)) }
	}
	for _, note := range t.notes {
		if note.Subject != "" {
			s.consumers.changed(note)
		} else {
			s.consumers.learn(note, true) // a pump may be left of a deleted stream with this name
		}
	}
	s.adviseOfStream(streamCreated, t.st)
	info, err := s.describe(t.r, t.st)
	if err != nil { // the stream is there, so the client must not get an error
		info = s.streamInfo(t.r, t.st, &stream.Description{})
	}
	return func() { t.responseTo(t.current).reply(created{info, true}) }
}

func (t *restore) load() error {
	archive, err := streamarchive.NewReader(t)
	if err == nil {
		err = t.create(archive.Header)
	}
	var end record.Offset
	for indexed := false; err == nil; {
		var e streamarchive.Entry
		if e, err = archive.Next(); err == nil {
			err = t.allowed()
		}
		if err == nil && e.Frame == nil && !indexed {
			indexed = true
			_, err = t.awaitIndex()
		}
		switch {
		case err != nil:
		case e.Frame != nil:
			if end, err = e.To, t.admit(e, archive.Scatter()); err == nil {
				err = t.copyRecords(e)
			}
		case e.Consumer != nil:
			err = t.copyConsumer(e.Consumer)
		default:
			_, err = t.align(stream.Align{Due: e.Due})
		}
	}
	if !errors.Is(err, io.EOF) {
		return err
	}
	// The stream must have indexed the archive before the promotion, or it would republish it.
	d, err := t.awaitIndex()
	if err == nil {
		err = t.checkInterest()
	}
	if err == nil && d.First > 0 {
		err = t.Logs.Trim(t.ctx, t.topic.Partition(0), d.First)
	}
	if err = cmp.Or(err, t.allowed()); err != nil {
		return err
	}
	return t.Logs.Promote(t.ctx, t.topic, mirror.Promotion{Cut: []record.Offset{end}})
}

// admit waits until the produce quota allows the records. The archive is compressed, so they have more bytes than the client has sent.
func (t *restore) admit(e streamarchive.Entry, scatter int64) error {
	s := t.r.s
	if most := fitted(s.responses, scatterBytes, maxScatter); scatter > most {
		return fmt.Errorf("its messages lie so far apart that their index takes over %d MiB by sequence %d; restore it through a node "+
			"with more memory", most*scatterBytes>>20, e.To)
	}
	owed := max(len(e.Frame)-t.paid, 0)
	if t.paid += owed - len(e.Frame); owed > 0 && s.metered() {
		rest := func() time.Duration { return s.quotas.Charge(t.r.who, listener.Use{}) }
		listener.Throttle(t.ctx.Done(), nil, s.quotas.Charge(t.r.who, listener.Use{Produced: owed}), rest)
	}
	return context.Cause(t.ctx)
}

func (t *restore) align(a stream.Align) (stream.Removed, error) {
	return call(t.r, t.st, t.r.s.unguarded.RemoveRecord, stream.Remove{Offset: -1, Align: &a})
}

// checkInterest rejects an archive of which interest retention would remove messages at once.
func (t *restore) checkInterest() error {
	unneeded, err := stream.KeepAll(t.align)
	if err == nil && unneeded.Records > 0 {
		return fmt.Errorf("the archive has no consumer for %d of its messages, from sequence %d on, so interest retention would remove them; "+
			`restore it with --config and "retention": "limits", create the consumers, and then change the retention`,
			unneeded.Records, sequenceOf(unneeded.First))
	}
	return err
}

func (t *restore) awaitIndex() (stream.Description, error) {
	const tries = 30
	for try := 1; ; try++ {
		d, err := call(t.r, t.st, t.r.s.unguarded.DescribeStream, stream.Describe{})
		if fault.CodeOf(err) != fault.RequestTimedOut || try == tries || t.ctx.Err() != nil {
			return d, err
		}
	}
}

func (t *restore) create(h streamarchive.Header) error {
	w := t.wanted
	if h.Name != w.Name {
		return fmt.Errorf("the archive is that of stream %.255q, and the settings are those of %s", h.Name, w.Name)
	}
	w.noSubjects, w.noWindow = h.NoSubjects, h.NoWindow // settings that omit what the original had get the defaults
	if err := w.settle(); err != nil {
		return err
	}
	var owner config.Owner
	if p := t.r.who.Principal; p != nil {
		owner = config.Owner{Name: p.Name, Host: p.Host, Life: p.Life, Super: p.Super}
	}
	settings := w.settingsOfCopy(origin{prefix: h.Prefix, created: h.Created.UTC(), ownTopic: h.OwnTopic}, owner)
	for key, value := range h.Topic {
		if _, decided := settings[key]; !decided || key == config.KeyMaxMessageBytes {
			settings[key] = &value
		}
	}
	topic := mirror.NewTopic{
		Name: w.Name, Partitions: 1, Settings: map[string]string{}, Origin: mirror.Origin{Mirror: placement.StreamRestore, Cluster: t.node()},
	}
	_, _ = rand.Read(topic.Origin.Topic[:]) // it never fails
	if w.Replicas > 1 {
		topic.Replicas = w.Replicas
	}
	for key, value := range settings {
		if value != nil {
			topic.Settings[key] = *value
		}
	}
	if err := t.validate(settings); err != nil {
		return err
	}
	if err := t.Logs.Create(t.ctx, []mirror.NewTopic{topic})[0]; err != nil {
		return err
	}
	all := t.r.s.unguarded.Topics(caller.Local("nats"))
	t.topic, _ = t.Logs.Topic(w.Name)
	i := slices.IndexFunc(all, func(b broker.Topic) bool { return b.ID == t.topic.ID })
	if i < 0 || t.topic.Origin != topic.Origin {
		return errors.New("its topic has been deleted")
	}
	t.st = newView(all[i])
	return nil
}

// copyRecords outlasts a change of leader: the end of the log tells whether an append without a response has happened.
func (t *restore) copyRecords(e streamarchive.Entry) error {
	p, wait := t.topic.Partition(0), backoff.Policy{Min: 10 * time.Millisecond, Max: 500 * time.Millisecond}
	for try, began := 0, time.Now(); ; try++ {
		c := mirror.Copy{Partition: p, End: e.From, Frame: bytes.Clone(e.Frame)}
		if first, _, err := record.Next(e.Frame[mirror.FrameRoom:]); err == nil && e.From == 0 {
			c.Start = first.BaseOffset()
		}
		err := t.Logs.Copy(t.ctx, []mirror.Copy{c})[0]
		if family := fault.CodeOf(err).Family(); family != fault.FamilyPlace && family != fault.FamilyWait && !errors.Is(err, mirror.ErrMoved) {
			return err
		}
		if r := t.Logs.Attach(t.ctx, []mirror.Partition{p})[0]; r.Err == nil && r.End == e.To {
			return nil
		}
		if time.Since(began) > brokerTimeout || wait.Wait(t.ctx, try) != nil {
			return err
		}
	}
}

func (t *restore) copyConsumer(saved *streamarchive.Consumer) error {
	s, c := t.r.s, &saved.Config
	if err := settleCopied(c, t.st); err != nil {
		return fmt.Errorf("consumer %.255q: %v", c.Name, err) //nolint:errorlint // errorOf would drop the name
	}
	inboxOf, err := s.consumers.authorizeDelivery(t.r, c.DeliverSubject, nil)
	if err != nil {
		return err
	}
	put := stream.PutQueue{Name: c.Name, Config: queueConfigFor(c, inboxOf), Copy: saved.Progress()}
	put.Config.Transient = false
	done, err := call(t.r, t.st, s.port.PutQueue, put)
	if err == nil && done.Objection != stream.NoObjection {
		err = fmt.Errorf("consumer %s: %s", c.Name, done.Why)
	}
	if err == nil {
		t.notes = append(t.notes, consumerOf(t.st, &done.Queue).note())
	}
	return err
}

// tendCopies deletes the topics of this node's restores that have ended without doing so. It also looks for push consumers when a stream
// has been promoted, since its mirror does not announce them.
func (s *Service) tendCopies() {
	tick := time.NewTicker(tendInterval)
	defer tick.Stop()
	var version uint64
	var mirrored map[record.TopicID]bool
	for again := true; ; {
		select {
		case <-tick.C:
		case <-s.closing:
			return
		}
		if newest := s.port.MetadataVersion(); newest != version || again {
			version, again = newest, false
		} else {
			continue
		}
		was, promoted := mirrored, false
		mirrored = map[record.TopicID]bool{}
		for _, t := range s.unguarded.Topics(caller.Local("nats")) {
			if t.Mirror == placement.StreamRestore {
				again = s.discardLeft(t.Name) || again
			} else if t.Mirror != "" {
				mirrored[t.ID] = true
			} else if was[t.ID] && t.Config.Stream != nil {
				promoted = true
			}
		}
		if promoted {
			s.consumers.discover()
		}
	}
}

// discardLeft reports whether the topic of a restore is this node's, and may have to be looked at again.
func (s *Service) discardLeft(name string) bool {
	t, ok := s.restores.Logs.Topic(name)
	if !ok || !isStaged(t) || t.Origin.Cluster != s.restores.node() {
		return false
	}
	if _, running := s.transfers.Load(restoring(name)); !running && s.restores.discard(t) == nil {
		s.log.Warn("topic of an interrupted restore deleted", "topic", name)
	}
	return true
}
