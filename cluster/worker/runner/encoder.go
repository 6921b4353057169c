package runner

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
	"github.com/millstream-io/millstream/topology/connect/origin"
)

// maxTargets limits the topics that an encoder caches between batch sets.
const maxTargets = 4096

// encoder passes records through transforms and converters into a batchSet.
type encoder struct {
	*taskEnv
	batchSet *batchSet
	step     connect.Step
	written  *origin.Written // records that an earlier attempt wrote, to skip; may be nil
	follow   bool
	capture  capturestate.Source // may be nil
	mirrors  bool                // the plugin is a capturestate.Mirror
	// uncounted is set for records that a sink emits. A sink's output counter covers only the records that it writes to its
	// target.
	uncounted   bool
	counts      counts
	deadLetters int64      // that it has ever added
	unsent      []letterID // of a sink, in the batchSet

	nowMs int64
	any   int // chooses the partition of records that have neither key nor source offset

	table   *placement.Table
	targets map[string]target
	last    target

	stamper         origin.Stamper
	record          connect.Record
	key, value      []byte
	headers         []record.Header
	where           []byte
	stickyPartition stickyPartition

	placedFrom string // with placedIn, the last call of capture.Placed
	placedIn   *placement.Topic
}

// target is a topic that the owner may write to, or the reason why no topic can have that name.
type target struct {
	name      string
	topic     *placement.Topic
	rejection error
}

// stickyPartition is the partition for the keyless records of one source partition (Where), for a given partition count.
type stickyPartition struct {
	where      string
	partitions int
	partition  record.Partition
}

func newEncoder(s *taskEnv, step connect.Step) *encoder {
	return &encoder{
		taskEnv: s, batchSet: &batchSet{}, step: step, targets: map[string]target{}, stamper: origin.Stamper{Connector: s.name},
		key: []byte{}, value: []byte{},
	}
}

// stale reports whether forget is due. The batchSet must be empty for that, because it can hold only one version of a topic.
func (e *encoder) stale() bool {
	if table := e.Port.Table(); table != e.table {
		for name, was := range e.targets {
			if now, _ := table.Topic(name); now != was.topic || was.rejection != nil {
				return true
			}
		}
		e.table = table
	}
	return len(e.targets) > maxTargets
}

func (e *encoder) forget() {
	clear(e.targets)
	e.last = target{}
}

// begin must precede the records of each call.
func (e *encoder) begin() {
	e.nowMs = e.Task.Now().UnixMilli()
	if e.batchSet.empty() {
		e.any = int(rand.Int32())
	}
	if cap(e.key)+cap(e.value) > 2*batchSetBytes {
		e.key, e.value = []byte{}, []byte{}
	}
}

// put adds a record or its dead letter, or skips it. An error ends the attempt.
func (e *encoder) put(ctx context.Context, in *connect.Record) error {
	e.counts.in++
	if !e.written.Empty() && e.written.Has(&in.Position) {
		e.counts.leftOut++
		return nil
	}
	if in.Bad != nil {
		return e.deadLetterRead(ctx, in, &in.Position, recordError{stagePoll, in.Bad})
	}
	r := in
	if e.step != nil {
		e.record, r = *in, &e.record
		if r.Time.IsZero() { // TimestampRouter needs the time that it will have
			r.Time = time.UnixMilli(e.nowMs)
		}
		switch keep, err := e.step(r); {
		case err != nil:
			return e.deadLetterRead(ctx, in, &in.Position, recordError{stageTransform, err})
		case !keep:
			if e.batchSet.counts.filtered++; e.capture != nil && !e.Chain.DroppedCleanup() {
				e.capture.Observe(in, nil)
			}
			return nil
		case e.capture != nil:
			e.capture.Observe(in, r)
		}
	}
	f, err := e.place(ctx, in.Topic, r, &in.Position)
	if err == nil && f.err != nil {
		return e.deadLetterRead(ctx, r, &in.Position, f) // in its current form, so that masked fields stay masked
	}
	if err == nil && e.capture != nil && (in.Topic != e.placedFrom || e.last.topic != e.placedIn) {
		e.placedFrom, e.placedIn = in.Topic, e.last.topic
		e.capture.Placed(in.Topic, e.last.name, e.last.topic.ID)
	}
	return err
}

// place adds a record that has passed the transforms. from is its topic before them.
func (e *encoder) place(ctx context.Context, from string, r *connect.Record, at *connect.Position) (recordError, error) {
	if e.last.topic == nil || r.Topic != e.last.name {
		var err error
		if e.last, err = e.target(ctx, r.Topic, e.Creation); err != nil || e.last.rejection != nil {
			return recordError{stageProduce, e.last.rejection}, err
		}
	}
	if e.step != nil && e.Routed != nil {
		if err := e.Routed(ctx, from, r.Topic); err != nil {
			return recordError{}, err
		}
	}
	t := e.last.topic
	out := record.Record{TimestampMs: e.nowMs}
	if !r.Time.IsZero() {
		out.TimestampMs = r.Time.UnixMilli()
	}
	if f := e.convert(r, &out); f.err != nil {
		return f, nil
	}
	e.headers = e.headers[:0]
	for _, h := range r.Headers {
		if h.Key != origin.Header {
			e.headers = append(e.headers, h)
		}
	}
	truncatesForSnapshot := r.Pinned && (e.mirrors || e.capture != nil && at.Where == "") && isTruncation(r) // transforms pin records too
	if truncatesForSnapshot && len(t.Partitions) > 1 {
		ends, err := e.topicEnds(ctx, t)
		if err != nil {
			return recordError{}, err
		}
		e.headers = append(e.headers, capturestate.EndsHeader(ends))
	}
	e.headers = append(e.headers, record.Header{Key: origin.Header, Value: e.stamper.Stamp(at)})
	out.Headers = e.headers

	among := func(n int) record.Partition {
		if r.Pinned {
			return r.Place.Number
		}
		return e.partition(out.Key, at.Where, n)
	}
	p, size := among(len(t.Partitions)), record.RecordSize(&out)
	if err := e.rejection(t, p, &out, size); err != nil {
		return recordError{stageProduce, err}, nil
	}
	if !e.written.Empty() && e.written.Covers(at, t.Name, among) {
		e.counts.leftOut++
		return recordError{}, nil
	}
	b, err := e.batchSet.add(t, p, &out, size)
	if e.follow && at.Where != "" {
		b.followed = append(b.followed, followed{*at, b.Count() - 1})
	}
	if !e.uncounted {
		e.batchSet.counts.out++
	}
	return recordError{}, err
}

// convert sets key and value of out, which are valid until the next call.
func (e *encoder) convert(r *connect.Record, out *record.Record) recordError {
	var err error
	if out.Key, err = encode(e.Key, &e.key, r.Topic, r.Key); err != nil {
		return recordError{stageKey, err}
	}
	out.Value, err = encode(e.Value, &e.value, r.Topic, r.Value)
	return recordError{stageValue, err}
}

func encode(c connect.Converter, buffer *[]byte, topic string, v data.Value) ([]byte, error) {
	if v.Tree == nil {
		return nil, nil
	}
	b, err := c.Append((*buffer)[:0], topic, v)
	if err != nil || b == nil {
		return nil, err
	}
	*buffer = b
	return b, nil
}

// partition is the one that Kafka's clients choose for a key. Records without a key stay in the order of their Where.
func (e *encoder) partition(key []byte, where string, n int) record.Partition {
	switch {
	case n == 1:
		return 0
	case key != nil:
		return record.PartitionFor(key, n)
	case where == "":
		return record.Partition(e.any % n)
	case where != e.stickyPartition.where || n != e.stickyPartition.partitions:
		e.where = append(e.where[:0], where...)
		e.stickyPartition = stickyPartition{where, n, record.PartitionFor(e.where, n)}
	}
	return e.stickyPartition.partition
}

// rejection detects a record that would make the topic reject its whole batch.
func (e *encoder) rejection(t *placement.Topic, p record.Partition, r *record.Record, size int) error {
	switch c, ahead := &t.Config, r.TimestampMs-e.nowMs; {
	case p < 0 || int(p) >= len(t.Partitions):
		return fmt.Errorf("topic %s has no partition %d, it has %d", t.Name, p, len(t.Partitions))
	case record.HeaderSize+size > c.MaxMessageBytes:
		return tooLarge(t, record.HeaderSize+size)
	case c.Compact && r.Key == nil && e.Plugin.Changes:
		return fmt.Errorf("the change has no key, and topic %s is compacted: set cleanup.policy=delete on it, or for a truncation "+
			"skipped.operations=t, or give its table a key", t.Name)
	case c.Compact && r.Key == nil:
		return fmt.Errorf("the record has no key, and topic %s is compacted: give it one, with the transform ValueToKey for example", t.Name)
	case c.LogAppendTime || r.TimestampMs == record.NoTimestamp:
	case ahead > c.TimestampAfterMs:
		return fmt.Errorf("the record's time is more than %s=%d of topic %s ahead", config.KeyTimestampAfter, c.TimestampAfterMs, t.Name)
	case -ahead > c.TimestampBeforeMs:
		return fmt.Errorf("the record's time is more than %s=%d of topic %s ago", config.KeyTimestampBefore, c.TimestampBeforeMs, t.Name)
	}
	return nil
}

// target finds a topic, or creates it.
func (e *encoder) target(ctx context.Context, name string, c Creation) (target, error) {
	if known, ok := e.targets[name]; ok {
		return known, nil
	}
	found := target{name: name, rejection: e.badName(name)}
	if found.rejection != nil {
		return found, nil
	}
	t, err := e.writable(ctx, name, c)
	switch {
	case fault.CodeOf(err) == fault.InvalidTopic: // it collides with another
		found.rejection = err
	case err != nil:
		return target{}, err
	}
	found.topic, e.table = t, nil
	e.targets[name] = found
	return found, nil
}

func (s *taskEnv) badName(topic string) error {
	if config.Reserved(topic) || topic == PositionsTopic(s.name) {
		return fmt.Errorf("topic %s is not for a connector's records", topic)
	}
	return config.CheckName(topic)
}

// deliver writes records without a producer, and returns when they are durable.
func (e *encoder) deliver(ctx context.Context, records []connect.Record) error {
	e.restart()
	for i := range records {
		if onlyMoves(&records[i]) {
			continue
		}
		if err := e.put(ctx, &records[i]); err != nil {
			return err
		}
		if e.batchSet.full() {
			if err := e.flush(ctx); err != nil {
				return err
			}
		}
	}
	return e.flush(ctx)
}

// restart is begin for callers that send the batch sets themselves.
func (e *encoder) restart() {
	e.unsent = nil
	if e.batchSet.reset(); e.stale() {
		e.forget()
	}
	e.begin()
}

// flush writes the batchSet without a producer. A batch whose response is lost is written twice.
func (e *encoder) flush(ctx context.Context) error {
	defer e.batchSet.reset()
	err := (&sender{taskEnv: e.taskEnv}).send(ctx, e.batchSet)
	if err == nil && len(e.unsent) > 0 {
		e.Progress.rememberLetters(e.unsent)
	}
	e.unsent = nil
	return err
}

func onlyMoves(r *connect.Record) bool {
	return r.Topic == "" && r.Position.Where != "" && r.Bad == nil
}

func isTruncation(r *connect.Record) bool {
	c, _ := change.Of(r.Value)
	return c.Op == change.OpTruncate
}
