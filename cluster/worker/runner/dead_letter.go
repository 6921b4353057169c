package runner

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
	"github.com/millstream-io/millstream/topology/connect/origin"
	"github.com/millstream-io/millstream/topology/plan"
)

// HeaderCut marks a sink's dead letter that holds only the beginning of its record, which stays in its topic. The value is the
// full size in bytes.
const HeaderCut = "millstream-cut"

// HeaderRefusedBy is on a dead letter of a dead letter, once for each connector that has rejected the record before.
const HeaderRefusedBy = "millstream-refused-by"

const (
	errorHeaders   = "__connect.errors." // Kafka Connect's
	maxReasonBytes = 2000
)

// The stages at which a record may fail, as Kafka Connect names them.
const (
	stagePoll      = "TASK_POLL"
	stageTransform = "TRANSFORMATION"
	stageKey       = "KEY_CONVERTER"
	stageValue     = "VALUE_CONVERTER"
	stageProduce   = "KAFKA_PRODUCE"
	stagePut       = "TASK_PUT"
)

// recordError is the error of one record, with the stage at which it occurred. There is no error if err is nil.
type recordError struct {
	stage string
	err   error
}

// taskError returns the error that ends the attempt if the record is not at fault.
func (f recordError) taskError() error {
	switch {
	case errors.Is(f.err, serde.ErrUnavailable):
		return f.err
	case errors.Is(f.err, serde.ErrUnusable):
		return connect.Fatal(f.err)
	}
	return nil
}

// verdict returns the error that ends the attempt, or nil if the record becomes a dead letter. A change event, and a record that
// is only too large for its topic, become dead letters only if the user has set errors.tolerance.
func (s *taskEnv) verdict(f recordError, isChange bool, what func() string) error {
	needed := !s.Errors.Written && (isChange || errors.Is(f.err, ErrTooLarge))
	if err := f.taskError(); err != nil || !s.Errors.Fatal && !needed {
		return err
	}
	if needed && f.stage == stagePut { // the external system may be repaired, so retry
		return fmt.Errorf("%s %w: %w (errors.tolerance=all would make it a dead letter)", what(), errWaits, f.err)
	}
	return connect.Fatal(fmt.Errorf("%s fails at %s: %w (errors.tolerance=all would make it a dead letter)", what(), f.stage, f.err))
}

func (s *taskEnv) verdictOf(r *fetched, f recordError) error {
	if errors.Is(f.err, errSkipped) {
		return nil
	}
	err := s.verdict(f, r.isChange(), func() string {
		return fmt.Sprintf("the record at offset %d of %s/%d", r.Offset, r.part.topic.Name, r.part.number)
	})
	if err == nil || errors.Is(err, serde.ErrUnavailable) {
		return err
	}
	return stuckError{fmt.Errorf("%w; or %s", err, s.skipAdvice(r.part, r.Offset)), connect.Place{Partition: r.part.name(), Offset: r.Offset}}
}

// tooLarge returns the error for a record of that size, with advice.
func tooLarge(t *placement.Topic, size int) error {
	remedy := fmt.Sprintf("millstream topic alter %s --config max.message.bytes=%d", t.Name, config.MaxMaxMessageBytes)
	if size > config.MaxMaxMessageBytes {
		remedy = "no topic takes more than " + strconv.Itoa(config.MaxMaxMessageBytes) + ", so leave out its large field with " +
			"column.exclude.list or the transform ReplaceField"
	}
	return fmt.Errorf("%w: it has %d bytes, and topic %s has max.message.bytes=%d: %s",
		ErrTooLarge, size, t.Name, t.Config.MaxMessageBytes, remedy)
}

// deadLetterRead adds the dead letter of a record that was to go to a topic.
func (e *encoder) deadLetterRead(ctx context.Context, r *connect.Record, at *connect.Position, f recordError) error {
	stamp := e.stamper.Stamp(at)
	if err := e.verdict(f, e.Plugin.Changes, func() string {
		return fmt.Sprintf("the record from %s for topic %s", clip(string(stamp), maxReasonBytes), clip(r.Topic, maxReasonBytes))
	}); err != nil {
		return err
	}
	letter := record.Record{Key: asText(r.Key), Value: asText(r.Value), Headers: r.Headers}
	return e.addDeadLetter(ctx, letter, f, at.Where, true, []record.Header{
		{Key: origin.Header, Value: stamp}, textHeader(errorHeaders+"topic", clip(r.Topic, maxReasonBytes)),
	})
}

// deadLetterFetched adds the dead letter of a record that a sink has read, with the bytes that it has in its topic.
func (e *encoder) deadLetterFetched(ctx context.Context, r *fetched, f recordError) error {
	name, p := r.part.topic.Name, r.part.number
	if err := e.verdictOf(r, f); err != nil {
		return err
	}
	if e.Progress.hasLetter(e.letterOf(r)) {
		r.part.dropDeadLetter(e.Task.Now(), r.Offset)
		return nil
	}
	letter := r.Record
	if last := lastRefuser(letter.Headers); last != "" && last != e.name {
		mine := func(h record.Header) bool { return h.Key == HeaderRefusedBy && string(h.Value) == e.name }
		if slices.ContainsFunc(letter.Headers, mine) {
			return nil // the record has looped back from this connector's own dead letters
		}
		letter.Headers = append(slices.Clip(letter.Headers), textHeader(HeaderRefusedBy, last))
	}
	err := e.addDeadLetter(ctx, letter, f, name+"/"+strconv.Itoa(p), false, []record.Header{
		textHeader(errorHeaders+"topic", name), textHeader(errorHeaders+"partition", strconv.Itoa(p)),
		textHeader(errorHeaders+"offset", strconv.FormatInt(int64(r.Offset), 10)),
	})
	if err == nil {
		e.unsent = append(e.unsent, e.letterOf(r))
		r.part.dropDeadLetter(e.Task.Now(), r.Offset)
	}
	return err
}

// lastRefuser is the connector whose dead letter a record is; "" for any other record.
func lastRefuser(headers []record.Header) string {
	for _, h := range headers {
		if h.Key == errorHeaders+"connector.name" {
			return string(h.Value)
		}
	}
	return ""
}

// addDeadLetter adds a dead letter. ours are the headers that say where it is from; they replace those of the record. A dead
// letter that is the only copy of its record is never truncated.
func (e *encoder) addDeadLetter(
	ctx context.Context, r record.Record, f recordError, where string, onlyCopy bool, ours []record.Header,
) error {
	to, err := e.target(ctx, e.Errors.Topic, Creation{Partitions: 1, Replicas: e.Creation.Replicas})
	if err != nil {
		return fmt.Errorf("write a dead letter: %w", err)
	}
	if to.rejection != nil {
		return connect.Fatal(fmt.Errorf("write a dead letter: %w", to.rejection))
	}
	t := to.topic
	reason := f.err.Error()
	if e.Scrub != nil {
		reason = e.Scrub(reason)
	}
	reason = clip(reason, min(maxReasonBytes, t.Config.MaxMessageBytes/8))
	ours = append(ours, textHeader(errorHeaders+"connector.name", e.name), textHeader(errorHeaders+"task.id", strconv.Itoa(e.Task.Number)),
		textHeader(errorHeaders+"stage", f.stage), textHeader(errorHeaders+"exception.message", reason), textHeader(plan.HeaderError, reason))
	r.TimestampMs, r.Headers = e.nowMs, append(without(r.Headers, ours), ours...)
	if t.Config.Compact && r.Key == nil {
		r.Key = []byte{}
	}
	room := t.Config.MaxMessageBytes - record.HeaderSize
	if whole := record.RecordSize(&r); whole > room && onlyCopy {
		return connect.Fatal(fmt.Errorf("a dead letter cannot be written (%s): %w", reason, tooLarge(t, record.HeaderSize+whole)))
	} else if whole > room && !truncate(&r, append(ours, textHeader(HeaderCut, strconv.Itoa(whole))), room) {
		return fmt.Errorf("topic %s is too small for a dead letter: raise its max.message.bytes", t.Name)
	}
	if _, err := e.batchSet.add(t, e.partition(r.Key, where, len(t.Partitions)), &r, record.RecordSize(&r)); err != nil {
		return err
	}
	e.deadLetters++
	e.batchSet.counts.dead++
	e.batchSet.counts.lastDead = reason
	return nil
}

// without returns the headers that a dead letter keeps beside ours.
func without(headers, ours []record.Header) (kept []record.Header) {
	for _, h := range headers {
		same := func(o record.Header) bool { return o.Key == h.Key }
		if !strings.HasPrefix(h.Key, errorHeaders) && !slices.ContainsFunc(ours, same) {
			kept = append(kept, h)
		}
	}
	return kept
}

// truncate gives a record these headers, and cuts its key and value to the remaining room.
func truncate(r *record.Record, headers []record.Header, room int) bool {
	const lengths = 16 // room for the length fields of key and value
	room -= record.RecordSize(&record.Record{Headers: headers}) + lengths
	if room < 0 {
		return false
	}
	r.Headers, r.Key = headers, r.Key[:min(len(r.Key), room/4)]
	r.Value = r.Value[:min(len(r.Value), room-len(r.Key))]
	return true
}

func asText(v data.Value) []byte {
	if v.Tree == nil {
		return nil
	}
	return data.AppendText([]byte{}, v)
}

func textHeader(key, value string) record.Header {
	return record.Header{Key: key, Value: []byte(value)}
}

func clip(s string, size int) string {
	if len(s) <= size {
		return s
	}
	return strings.ToValidUTF8(s[:size], "") + "…"
}
