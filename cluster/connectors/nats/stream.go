package nats

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/millstream-io/millstream/cluster/connectors/messages"
	"github.com/millstream-io/millstream/topology/connect"
)

// After quietLimit without a message, the source checks that the consumer still exists.
const quietLimit = 5 * time.Second

// streamSource reads a stream in its order. A source offset is {generation, sequence, time of the message in nanoseconds}.
type streamSource struct {
	connection
	task  connect.Task
	inbox *messages.Inbox[stored]

	stream   jetstream.Stream
	consumer jetstream.Consumer

	start       messages.Start
	lastHeard   time.Time
	read, sent  uint64 // messages read so far, and sent by the server as of the last check
	lag, missed int64
	expected    uint64 // the next sequence; 0 before the first message
	dense       bool   // a gap in the sequences is a loss
	losses      messages.Losses
}

type stored struct {
	jetstream.RawStreamMsg
	pending uint64
}

// findStream's error is a connect.Problem.
func findStream(ctx context.Context, c *connection, name string) (jetstream.Stream, error) {
	js, err := jetstream.New(c.client, jetstream.WithDefaultTimeout(messages.Timeout))
	var stream jetstream.Stream
	if err == nil {
		stream, err = js.Stream(ctx, name)
	}
	switch {
	case errors.Is(err, jetstream.ErrStreamNotFound):
		return nil, connect.Problem{Key: "stream", Message: fmt.Sprintf("the server has no stream %s", name)}
	case err != nil:
		return nil, connect.Problem{Key: "stream", Message: fmt.Sprintf("JetStream does not describe %s: is it turned on? %v", name, err)}
	case stream.CachedInfo().Config.Retention != jetstream.LimitsPolicy:
		return nil, connect.Problem{Key: "stream", Message: name + " deletes what has been read, so nothing could be read again " +
			"after a crash: name a stream with the retention limits, which may have this one as its source"}
	}
	return stream, nil
}

// another reports whether a stream differs from the one that had the message at m. The creation time is not enough, since a
// stream that is restored from a backup has a new one.
func another(info *jetstream.StreamInfo, m connect.Mark) bool {
	then := time.Unix(0, int64(m[2]))
	if info.State.LastSeq < m[1] {
		return info.Created.After(then)
	}
	return info.Created.After(then) && (info.State.Msgs == 0 || info.State.FirstTime.After(then))
}

func (s *streamSource) Open(ctx context.Context, from connect.Resume) (err error) {
	name := s.task.Config["stream"]
	if err := s.open(ctx, s.task, s.inbox.Fail); err != nil {
		return err
	}
	if s.stream, err = findStream(ctx, &s.connection, name); err != nil {
		return err
	}
	info := s.stream.CachedInfo()
	s.start = messages.NewLogs(from).Start(name, func(m connect.Mark) bool { return another(info, m) })
	switch first := info.State.FirstSeq; {
	case s.start.Anew:
		s.task.Logger.Warn("the stream has been recreated, and is read from its beginning", "stream", name)
		s.losses.Add(s.task.Now(), "anew", fmt.Sprintf("stream %s has been recreated, and is read from its beginning: "+
			"what the old one had after the last message that was read is lost", name))
	case s.start.Next > info.State.LastSeq+1:
		return fmt.Errorf("stream %s ends at %d, but has been read up to %d: if it has lost messages for good, delete the connector's offsets",
			name, info.State.LastSeq, s.start.Next-1)
	case s.start.Next > 0 && first > s.start.Next:
		s.miss(first - s.start.Next)
	}
	s.dense = len(s.task.Config.List("subjects")) == 0 && info.Config.MaxMsgsPerSubject <= 0 && !info.Config.AllowRollup
	s.start.Next = max(s.start.Next, 1)
	if s.task.Preview {
		return nil
	}
	if err := s.consume(ctx, info.Created); err != nil {
		return fmt.Errorf("read stream %s: %w", name, err)
	}
	return nil
}

// miss counts the lost messages of all subjects, since the server does not report their subjects.
func (s *streamSource) miss(count uint64) {
	name := s.task.Config["stream"]
	s.missed += int64(count)
	s.task.Logger.Warn("messages left the stream before they were read", "stream", name, "records", count)
	s.losses.Add(s.task.Now(), "missed", fmt.Sprintf("up to %d messages left stream %s before they were read: raise its limits",
		s.missed, name))
}

// consume does not use the client's ordered consumer, which would silently continue in a recreated stream.
func (s *streamSource) consume(ctx context.Context, created time.Time) (err error) {
	config := jetstream.ConsumerConfig{
		DeliverPolicy: jetstream.DeliverByStartSequencePolicy, OptStartSeq: s.start.Next, AckPolicy: jetstream.AckNonePolicy,
		InactiveThreshold: time.Minute, MemoryStorage: true, Replicas: 1, FilterSubjects: s.task.Config.List("subjects"),
	}
	if len(config.FilterSubjects) == 1 { // older servers know only this
		config.FilterSubject, config.FilterSubjects = config.FilterSubjects[0], nil
	}
	if s.consumer, err = s.stream.CreateConsumer(ctx, config); err != nil {
		return err
	}
	s.lastHeard, s.lag = s.task.Now(), int64(s.consumer.CachedInfo().NumPending)
	if info, err := s.stream.Info(ctx); err != nil {
		return err
	} else if !info.Created.Equal(created) {
		return errors.New("it has just been recreated")
	}
	return startPulling(s.client, s.consumer.CachedInfo(), s.inbox)
}

func (s *streamSource) Read(ctx context.Context) ([]connect.Record, error) {
	if s.task.Preview {
		return s.peek(ctx)
	}
	records, err := s.inbox.Read(ctx, s.record)
	if now := s.task.Now(); len(records) > 0 {
		s.lastHeard = now
	} else if err == nil && now.Sub(s.lastHeard) > quietLimit {
		s.lastHeard = now
		info, err := s.consumer.Info(ctx)
		if err != nil {
			return nil, fmt.Errorf("read stream %s: %w", s.task.Config["stream"], err)
		}
		// Only a later message shows that one was lost in transit. If none follows, the server's count shows it by still being
		// ahead at the next check.
		if s.read < s.sent {
			return nil, errors.New("the last messages of the stream got lost on their way, and have to be asked for again")
		}
		s.sent = info.Delivered.Consumer
	}
	return records, err
}

// peek requests the next message without a consumer.
func (s *streamSource) peek(ctx context.Context) ([]connect.Record, error) {
	subjects := s.task.Config.List("subjects")
	if len(subjects) == 0 {
		subjects = []string{">"}
	}
	var first *jetstream.RawStreamMsg
	for _, subject := range subjects {
		m, err := s.stream.GetMsg(ctx, s.start.Next, jetstream.WithGetMsgSubject(subject))
		switch {
		case errors.Is(err, jetstream.ErrMsgNotFound):
		case err != nil:
			return nil, fmt.Errorf("read stream %s: %w", s.task.Config["stream"], err)
		case first == nil || m.Sequence < first.Sequence:
			first = m
		}
	}
	if first == nil {
		return nil, io.EOF
	}
	s.start.Next = first.Sequence + 1
	r, _ := s.record(stored{RawStreamMsg: *first})
	return []connect.Record{r}, nil
}

func (s *streamSource) record(m stored) (connect.Record, int) {
	r, size := newRecord(s.task.Config, m.Subject, m.Header, m.Data)
	if s.dense && s.expected > 0 && m.Sequence > s.expected {
		s.miss(m.Sequence - s.expected)
	}
	s.read, s.expected = s.read+1, m.Sequence+1
	r.Time, s.lag = m.Time, int64(m.pending)
	r.Position = connect.Position{Where: s.task.Config["stream"], At: connect.Mark{s.start.Generation, m.Sequence, uint64(m.Time.UnixNano())}}
	return r, size
}

func (s *streamSource) Acked(context.Context, []connect.Position) error { return nil }

func (s *streamSource) Figures() map[string]int64 {
	return map[string]int64{"lag_records": s.lag, "missed_records": s.missed}
}

// ReportTo implements history.Reporter.
func (s *streamSource) ReportTo(keep func(subject, warning string)) { s.losses.Keep = keep }

func (s *streamSource) Warnings() []string { return s.losses.Warnings(s.task.Now()) }

// Close deletes the consumer, since a stream may allow only a few. It does not wait long, because the consumer also expires.
func (s *streamSource) Close() error {
	s.inbox.Fail(net.ErrClosed)
	if s.consumer != nil {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_ = s.stream.DeleteConsumer(ctx, s.consumer.CachedInfo().Name)
	}
	s.close()
	return nil
}
