package s3

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/millstream-io/millstream/cluster/connectors/messages"
	"github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// maxChains bounds the folders that are remembered, since a transform may keep creating new ones.
const maxChains = 50_000

// Sink returns the plugin s3-sink, which writes records as lines in the objects of an S3-compatible store.
func Sink() connect.Plugin {
	return connect.Plugin{
		Name: "s3-sink", Doc: "Writes records as objects of lines to a store that speaks S3's protocol.", Guarantee: connect.ExactlyOnce,
		KeyConverter: "bytes", ValueConverter: "bytes",
		Aliases: []string{confluentClass}, Foreign: foreign(), Adapt: adapt, Warn: warn,
		Keys: keys(
			connect.Key{Name: "format", Default: "records", Choices: []string{"records", "values"}, Doc: "a line is a JSON record, or the value"},
			connect.Key{Name: keyFormatClass, Doc: "instead of format: JsonFormat or ByteArrayFormat of Confluent's sink, with its names"},
			connect.Key{Name: "behavior.on.null.values", Choices: []string{"ignore", "fail"}, Doc: "a tombstone is skipped, or rejected"},
			connect.Key{Name: "s3.compression.type", Default: "none", Choices: []string{"none", "gzip"}, Doc: "the compression of objects"},
			connect.Key{Name: "flush.size", Type: connect.Int, Default: "100000", Min: 1, Doc: "an object ends at this many records"},
			connect.Key{
				Name: "flush.bytes", Type: connect.Int, Default: "16777216", Min: 1, Max: 1 << 30, Doc: "or at this many bytes, before compression",
			},
			connect.Key{Name: "rotate.interval.ms", Type: connect.Duration, Min: 1, Doc: "or before a record this much newer than its first"},
			connect.Key{
				Name: "rotate.schedule.interval.ms", Type: connect.Duration, Default: "60000", Min: 1, Doc: "or when it has been open this long",
			},
			connect.Key{
				Name: "buffer.bytes", Type: connect.Int, Default: "67108864", Min: 1, Max: 1<<31 - 1,
				Doc: "the buffer of a task for all its partitions; above it the largest object ends",
			},
			connect.Key{Name: "s3.conditional.writes", Type: connect.Bool, Default: "true", Doc: "write an object only if its name is free"},
		),
		Validate: validateSink,
		Check:    check,
		Sink:     func(t connect.Task) connect.Sink { return &sink{task: t, chains: map[route]*chain{}} },
	}
}

type sink struct {
	history.Branches
	bucket
	task     connect.Task
	chains   map[route]*chain
	topicIDs map[string]string // as of Open, since a topic may be recreated while its records are in flight
	line     []byte
	gathered int // bytes of all chains
	most     int // of gathered; see bufferLimit
	objects  int64
}

// route is a partition, and the topic that transforms have given its records.
type route struct {
	from connect.Partition
	to   string
}

// folder includes the partition's own topic if it differs from the routed topic, since offsets of two topics would collide in one
// name.
func (r route) folder() string {
	if r.to == r.from.Topic {
		return fmt.Sprintf("%s/%d/", namePart(r.to), r.from.Number)
	}
	return fmt.Sprintf("%s/%s-%d/", namePart(r.to), namePart(r.from.Topic), r.from.Number)
}

func namePart(s string) string {
	if strings.Trim(s, ".") == "" {
		return messages.Escape(s, ".") // dots could be taken for path segments
	}
	return messages.Escape(s, `/\%`)
}

func (s *sink) Open(_ context.Context, partitions []connect.Partition) error {
	s.topicIDs = map[string]string{}
	for _, p := range partitions {
		if s.task.Topic != nil {
			topic, _ := s.task.Topic(p.Topic)
			s.topicIDs[p.Topic] = topic.ID
		}
	}
	return s.open(s.task)
}

func (s *sink) Write(ctx context.Context, records []connect.Record) error {
	s.most = s.bufferLimit()
	defer s.bufferLimit() // to report what is gathered then
	var refused connect.Refused
	values, onNull, class := s.task.Config["format"] == "values", s.task.Config["behavior.on.null.values"], formatClass(s.task.Config)
	for i := range records {
		r := &records[i]
		var err error
		switch {
		case r.Value.Tree == nil && onNull == "fail":
			err = errors.New("it is a tombstone, and behavior.on.null.values is fail")
		case r.Value.Tree == nil && (onNull == "ignore" || class != ""):
			continue
		case class != "":
			s.line = appendClassLine(s.line[:0], class, r.Value)
		case values:
			s.line, err = appendValue(s.line[:0], r)
		default:
			s.line = appendRecord(s.line[:0], r)
		}
		if err != nil {
			refused = append(refused, connect.Refusal{Index: i, Err: err})
		} else if err = s.add(ctx, r); errors.Is(err, errNameTooLong) {
			refused = append(refused, connect.Refusal{Index: i, Err: err})
		} else if err != nil {
			return err
		}
	}
	return messages.Refusals(refused)
}

// Remembered implements connect.Skipper.
func (s *sink) Remembered(ctx context.Context, records []connect.Record) (history.Ends, error) {
	ends := history.Ends{}
	for i := range records {
		r, p := &records[i], records[i].Place.Partition
		if i > 0 && r.Topic == records[i-1].Topic && p == records[i-1].Place.Partition {
			continue
		}
		if c, err := s.chain(ctx, r); err == nil {
			ends[p] = max(ends[p], min(c.last+1, c.foreign))
		} else if !errors.Is(err, errNameTooLong) { // Write rejects that record
			return nil, err
		}
	}
	return ends, nil
}

// Routes implements connect.Skipper.
func (s *sink) Routes() bool { return true }

// minBufferBytes keeps objects from getting tiny on a node that is short of memory.
const minBufferBytes = 1 << 20

// bufferLimit tells the node what is gathered, and returns how much may be. The default of buffer.bytes shrinks to what the node allows.
func (s *sink) bufferLimit() int {
	limit := s.task.Config.Int("buffer.bytes")
	if s.task.Hold == nil {
		return limit
	}
	if most := s.task.Hold(int64(s.gathered)); !s.task.Has("buffer.bytes") {
		return int(min(int64(limit), max(most, minBufferBytes)))
	}
	return limit
}

var errNameTooLong = errors.New("the name of its topic is too long for that of an object")

// add appends s.line to its chain, unless the chain has the record already.
func (s *sink) add(ctx context.Context, r *connect.Record) error {
	if len(s.line) == 0 {
		return nil
	}
	c, err := s.chain(ctx, r)
	if err != nil {
		return err
	}
	config, ms := s.task.Config, r.Time.UnixMilli()
	if r.Place.Offset <= c.last {
		if r.Place.Offset >= c.foreign {
			return connect.Fatal(fmt.Errorf("%q has objects up to offset %d, but the topic was recreated, restored or recovered, and has other "+
				"records from %d on: set another topics.dir with `millstream connect create FILE --replace`", c.folder, c.last, c.foreign))
		}
		if ms > c.newest {
			return connect.Fatal(fmt.Errorf("%q has objects up to offset %d, but not this topic's %d, which is newer than all in them: "+
				"the topic has been recreated, or the folder is another's; set another topics.dir", c.folder, c.last, r.Place.Offset))
		}
		return nil
	}
	if span := config.Duration("rotate.interval.ms"); c.count > 0 && span > 0 && r.Time.Sub(c.begun) >= span {
		if err := s.flush(ctx, c); err != nil {
			return err
		}
	}
	if c.count == 0 {
		c.first, c.begun, c.since = r.Place.Offset, r.Time, s.task.Now()
	}
	c.lines, c.count, c.last, c.newest = append(c.lines, s.line...), c.count+1, r.Place.Offset, max(c.newest, ms)
	s.gathered += len(s.line)
	if c.count >= config.Int("flush.size") || len(c.lines) >= config.Int("flush.bytes") {
		return s.flush(ctx, c)
	}
	if s.gathered > s.most {
		for _, other := range s.chains {
			if len(other.lines) > len(c.lines) {
				c = other
			}
		}
		return s.flush(ctx, c)
	}
	return nil
}

func (s *sink) chain(ctx context.Context, r *connect.Record) (*chain, error) {
	way := route{r.Place.Partition, r.Topic}
	if c := s.chains[way]; c != nil {
		return c, nil
	}
	if len(s.chains) >= maxChains {
		for _, c := range s.chains {
			if err := s.flush(ctx, c); err != nil {
				return nil, err
			}
		}
		clear(s.chains)
	}
	c := &chain{folder: folder(s.task.Config) + way.folder(), partition: way.from, branch: s.Branch(way.from)}
	c.topicID = s.topicIDs[way.from.Topic]
	if formatClass(s.task.Config) != "" {
		c.classNames(folder(s.task.Config), way)
	}
	if len(c.folder+c.stem)+20+len(suffixRecords+suffixGzip) > maxNameBytes {
		return nil, errNameTooLong
	}
	if err := s.findEnd(ctx, c, r.Place.Offset); err != nil {
		return nil, err
	}
	s.chains[way] = c
	return c, nil
}

func (s *sink) flush(ctx context.Context, c *chain) error {
	if c.count == 0 {
		return nil
	}
	if err := s.put(ctx, c, s.task.Config); err != nil {
		return err
	}
	s.gathered, s.objects = s.gathered-len(c.lines), s.objects+1
	c.lines, c.count = nil, 0
	return nil
}

func (s *sink) Held(ctx context.Context) (map[connect.Partition]record.Offset, error) {
	defer s.bufferLimit() // to report what is left
	held := map[connect.Partition]record.Offset{}
	due := s.task.Now().Add(-s.task.Config.Duration("rotate.schedule.interval.ms"))
	for _, c := range s.chains {
		if !c.since.After(due) {
			if err := s.flush(ctx, c); err != nil {
				return nil, err
			}
		}
		if first, ok := held[c.partition]; c.count > 0 && (!ok || c.first < first) {
			held[c.partition] = c.first
		}
	}
	return held, nil
}

func (s *sink) Figures() map[string]int64 {
	return map[string]int64{"gathered_bytes": int64(s.gathered), "written_objects": s.objects}
}
