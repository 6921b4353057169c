package kafka

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/connectors/messages"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// Source returns the plugin kafka-source, which mirrors topics of another cluster that speaks Kafka's protocol.
func Source() connect.Plugin {
	return connect.Plugin{
		Name: "kafka-source", Doc: "Mirrors topics of another cluster that speaks Kafka's protocol.", Guarantee: connect.ExactlyOnce,
		KeyConverter: "bytes", ValueConverter: "bytes",
		Keys: keys(
			connect.Key{Name: "source.topics", Type: connect.List, Doc: "the topics there"},
			connect.Key{Name: "source.topics.regex", Doc: "a regular expression for entire topic names in the other cluster"},
			connect.Key{Name: "source.topics.exclude", Default: `_.*|connect-.*-positions|.*[.-]internal`, Doc: "topics to exclude"},
			connect.Key{Name: "topic.prefix", Doc: "the prefix of topic names in this cluster"},
			connect.Key{Name: "sync.topic.configs.enabled", Type: connect.Bool, Default: "true", Doc: "copy retention and compaction settings"},
			connect.Key{Name: "groups.regex", Doc: "a regular expression for the consumer groups whose offsets are copied; none if not set"},
			connect.Key{Name: "groups.exclude", Default: `connect-.*|console-consumer-.*|_.*`, Doc: "groups to exclude from that expression"},
			connect.Key{
				Name: "refresh.interval.ms", Type: connect.Duration, Default: "10000", Min: 50,
				Doc: "how often topics, partitions, settings and groups are refreshed",
			},
		),
		Validate: func(c connect.Config) []connect.Problem {
			_, problems := newSelection(c)
			return append(problems, validateConnection(c)...)
		},
		Check: checkSource,
		Tasks: func(_ connect.Config, limit int) int { return limit },
		Writes: func(c connect.Config) []string {
			topics := c.List("source.topics")
			for i := range topics {
				topics[i] = c["topic.prefix"] + topics[i]
			}
			return topics
		},
		Source: func(t connect.Task) connect.Source {
			return &source{task: t, topics: map[string]*topic{}, partitions: map[string]*partition{}, denied: map[string]time.Time{}}
		},
	}
}

func checkSource(ctx context.Context, t connect.Task) []connect.Problem {
	return check(ctx, t, func(c *connection) []connect.Problem {
		if problems := ontoItself(c, t); problems != nil {
			return problems
		}
		listed := t.Config.List("source.topics")
		found, err := listTopics(ctx, kadm.NewClient(c.client), listed)
		if err != nil {
			return connect.Problemf("source.topics", "the other cluster does not describe them: %v", err)
		}
		for _, name := range listed {
			if err := found[name].Err; err != nil {
				return connect.Problemf("source.topics", "%s cannot be read in the other cluster: %v", name, err)
			}
		}
		return nil
	})
}

func ontoItself(c *connection, t connect.Task) []connect.Problem {
	if c.isOwn(t) && t.Config["topic.prefix"] == "" {
		return connect.Problemf("topic.prefix", "is needed: bootstrap.servers is this very cluster, so topics would be copied into themselves")
	}
	return nil
}

type source struct {
	connection
	task   connect.Task
	admin  *kadm.Client
	chosen selection
	from   connect.Resume
	logs   messages.Logs
	via    record.Header

	topics     map[string]*topic     // the topics of which this task has a partition, by their names in the other cluster
	partitions map[string]*partition // by source partition
	refreshed  time.Time

	warnings, previousWarnings map[string]string    // warnings of the last metadata refresh and of the one before, by subject
	denied                     map[string]time.Time // topics whose fetch was denied, and since when they are retried; zero: they are paused
	losses                     messages.Losses

	fetched          []*kgo.Record
	missed, returned int64
}

type topic struct {
	here       string // its name in this cluster
	id         kadm.TopicID
	settings   string // as they were last copied
	partitions map[int32]*partition
}

// partition is a partition that is being read. Its source offset is {generation, offset, hash of the topic's ID}, with part of
// moved as the note.
type partition struct {
	here      connect.Partition
	position  connect.Position
	begun     bool // source offset is that of a record
	next, end int64
	moved     translation
}

func (s *source) Open(ctx context.Context, from connect.Resume) error {
	var problems []connect.Problem
	if s.chosen, problems = newSelection(s.task.Config); problems != nil {
		return connect.Fatal(problems[0])
	}
	// Transaction markers are kept because they advance the source offset. An out-of-range offset is handled here, not by the
	// client.
	err := s.open(ctx, s.task, kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords(),
		kgo.ConsumeResetOffset(kgo.NoResetOffset()), kgo.FetchMaxBytes(8<<20), kgo.FetchMaxWait(500*time.Millisecond))
	if err != nil {
		return err
	}
	if problems = ontoItself(&s.connection, s.task); problems != nil {
		return connect.Fatal(problems[0])
	}
	s.admin, s.from, s.logs = kadm.NewClient(s.client), from, messages.NewLogs(from)
	s.via = record.Header{Key: viaHeader, Value: []byte(s.clusterID)}
	return s.refresh(ctx)
}

func (s *source) Read(ctx context.Context) ([]connect.Record, error) {
	if s.task.Now().Sub(s.refreshed) >= s.task.Config.Duration("refresh.interval.ms") {
		if err := s.refresh(ctx); err != nil {
			return nil, err
		}
		if notes := s.notes(); notes != nil {
			return notes, nil
		}
	}
	if len(s.fetched) == 0 {
		if err := s.fetch(ctx); err != nil {
			return nil, err
		}
	}
	records := make([]connect.Record, 0, min(len(s.fetched), 4096))
	for size := 0; len(s.fetched) > 0 && size < messages.ReadBytes; s.fetched = s.fetched[1:] {
		r := s.fetched[0]
		records, size = append(records, s.record(r)), size+len(r.Key)+len(r.Value)+100
	}
	return records, nil
}

func (s *source) fetch(ctx context.Context) error {
	wait, cancel := context.WithTimeout(ctx, messages.ReadWait)
	defer cancel()
	fetches := s.client.PollFetches(wait)
	for _, e := range fetches.Errors() {
		if errors.Is(e.Err, kerr.TopicAuthorizationFailed) && s.topics[e.Topic] != nil {
			s.deny(e.Topic)
		} else if e.Topic != "" || !errors.Is(e.Err, context.DeadlineExceeded) {
			return fmt.Errorf("read %s/%d of the other cluster: %w", e.Topic, e.Partition, e.Err)
		}
	}
	fetches.EachPartition(func(f kgo.FetchTopicPartition) {
		if len(f.Records) > 0 {
			if !s.denied[f.Topic].IsZero() {
				delete(s.denied, f.Topic)
			}
			p := s.topics[f.Topic].partitions[f.Partition]
			p.end = max(p.end, f.LastStableOffset, f.Records[len(f.Records)-1].Offset+1)
			s.miss(p, min(f.LogStartOffset, f.Records[0].Offset))
		}
	})
	s.fetched = fetches.Records()
	return ctx.Err()
}

// miss continues at start, if that is after what has been read.
func (s *source) miss(p *partition, start int64) {
	if start > p.next {
		s.task.Logger.Warn("the other cluster has deleted records before they were mirrored",
			"topic", p.here.Topic, "partition", p.here.Number, "offset", p.next, "records", start-p.next)
		s.missed, p.next = s.missed+start-p.next, start
		s.losses.Add(s.task.Now(), "missed "+p.position.Where, fmt.Sprintf("the other cluster has deleted records of %s before offset %d "+
			"that were not mirrored yet: let it keep them longer", p.position.Where, start))
	}
}

func (s *source) record(r *kgo.Record) connect.Record {
	p := s.topics[r.Topic].partitions[r.Partition]
	p.position.At[1], p.next, p.begun = uint64(r.Offset), r.Offset+1, true
	if r.Attrs.IsControl() {
		return connect.Record{Position: p.position}
	}
	headers := make([]record.Header, 0, len(r.Headers)+1)
	for _, h := range r.Headers {
		headers = append(headers, record.Header(h))
	}
	if s.task.Config.Bool("drop.returning") && hasLeft(headers, s.task.ClusterID) {
		s.returned++
		return connect.Record{Position: p.position}
	}
	out := connect.Record{
		Topic: p.here.Topic, Key: data.Bytes(r.Key), Value: data.Bytes(r.Value), Headers: append(headers, s.via),
		Position: p.position, Place: connect.Place{Partition: p.here}, Pinned: true,
	}
	if r.Timestamp.UnixMilli() >= 0 {
		out.Time = r.Timestamp
	}
	return out
}

// Stored ignores a record that a transform has routed elsewhere, where it may be mixed with records of other partitions.
func (s *source) Stored(at connect.Position, place connect.Place) {
	if p := s.partitions[at.Where]; p != nil && place.Partition == p.here {
		p.moved.add(int64(at.At[1]), int64(place.Offset))
	}
}

// notes stores the offset translation in the source offsets, for the next task attempt.
func (s *source) notes() []connect.Record {
	var records []connect.Record
	for _, p := range s.partitions {
		if note := p.moved.note(); p.begun && note != p.position.Note {
			p.position.Note = note
			records = append(records, connect.Record{Position: p.position})
		}
	}
	return records
}

func (s *source) Acked(context.Context, []connect.Position) error { return nil }

func (s *source) Figures() map[string]int64 {
	var lag int64
	for _, p := range s.partitions {
		lag += max(0, p.end-p.next)
	}
	return map[string]int64{"lag_records": lag, "missed_records": s.missed, "returned_records": s.returned}
}
