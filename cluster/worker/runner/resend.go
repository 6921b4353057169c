package runner

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
	"github.com/millstream-io/millstream/topology/connect/origin"
	"github.com/millstream-io/millstream/topology/plan"
)

// Why a dead letter is not sent again.
var (
	errOtherConnector = errors.New("it is not a dead letter of this connector")
	errTruncated      = errors.New("it has only the beginning of its record")
	errStaleChange    = errors.New("it is a row change, and would overwrite later ones; take a snapshot of its table instead")
	errCompacted      = errors.New("its topic is compacted, so it could replace a newer value of its key; write the current value instead")
	errNotRead        = errors.New("the connector no longer reads its topic")
	errUnparsed       = errors.New("the source could not read it; repair it in the external system")
	errAmbiguous      = errors.New("it does not tell whether its key or value was text, or a number or boolean")
	errFiltered       = errors.New("the transforms now drop it")
)

// byKey is the partition of a Restored that goes where its key belongs.
const byKey record.Partition = -1

// Restored is the record that a dead letter stands for. It owns its bytes.
type Restored struct {
	Topic string
	// Identity is the same for duplicates of a sink's dead letter, and empty for a source's.
	Identity string

	partition record.Partition
	record    record.Record
}

// Bytes returns its size in a batch.
func (r *Restored) Bytes() int { return record.RecordSize(&r.record) }

// Resender turns a connector's dead letters back into records, and writes them. It reads no producer and no epoch of its Attempt.
// One goroutine only.
type Resender struct{ e *encoder }

// NewResender returns a Resender without records.
func NewResender(l Attempt) *Resender {
	e := newEncoder(newTaskEnv(l), nil)
	e.restart()
	return &Resender{e}
}

// Bounds returns the start and end offsets of a partition.
func (s *Resender) Bounds(ctx context.Context, t *placement.Topic, p int) (start, end record.Offset, err error) {
	bounds, err := s.e.look(ctx, t, p)
	return bounds.Start, bounds.End, err
}

// Scan visits the records in [from, to) of a partition until see returns false. to must not be beyond the end offset.
func (s *Resender) Scan(ctx context.Context, t *placement.Topic, p int, from, to record.Offset, see func(*record.Record) bool) error {
	_, err := s.e.scan(ctx, t, p, from, func(record.Offset) record.Offset { return to }, func(b record.Batch) error {
		return fetchResult{part: &part{topic: t, number: p}, from: from, batches: [][]byte{b}}.walk(func(f *fetched) error {
			if f.Offset >= to || !see(&f.Record) {
				return errEnough
			}
			return nil
		})
	})
	if errors.Is(err, errEnough) {
		return nil
	}
	return err
}

// Restore writes nothing. Its error says why this dead letter cannot be sent again, and may quote a transform or a converter.
func (s *Resender) Restore(letter *record.Record) (r Restored, err error) {
	_, captured := origin.Captured(letter.Headers)
	switch {
	case lastRefuser(letter.Headers) != s.e.name:
		return r, errOtherConnector
	case headerText(letter, HeaderCut) != "":
		return r, errTruncated
	case captured || s.e.Plugin.Changes:
		return r, errStaleChange
	}
	r = Restored{Topic: headerText(letter, errorHeaders+"topic"), partition: byKey}
	r.record = record.Record{TimestampMs: s.e.nowMs, Key: bytes.Clone(letter.Key), Value: bytes.Clone(letter.Value)}
	// An old source offset must not return to a topic, from which its source reads back how far it has come.
	for _, h := range without(letter.Headers, []record.Header{{Key: plan.HeaderError}, {Key: origin.Header}}) {
		r.record.Headers = append(r.record.Headers, record.Header{Key: strings.Clone(h.Key), Value: bytes.Clone(h.Value)})
	}
	restore := s.restoreRead
	if s.e.Plugin.IsSink() {
		restore = s.restoreFetched
	}
	if err := s.e.guarded(func() error { return restore(letter, &r) }); err != nil {
		return r, err
	}
	return r, s.checkTarget(&r)
}

// restoreFetched returns a sink's record to its partition, with the bytes that it had there.
func (s *Resender) restoreFetched(letter *record.Record, r *Restored) error {
	_, exists := s.e.Port.Table().Topic(r.Topic)
	if reads := slices.Contains(s.e.Topics, r.Topic) || s.e.Pattern != nil && s.e.Pattern.MatchString(r.Topic); !reads || !exists {
		return errNotRead
	}
	p, err := strconv.ParseUint(headerText(letter, errorHeaders+"partition"), 10, 31)
	if err != nil {
		return errOtherConnector
	}
	if letter.Value != nil { // an external Debezium sets no header of ours
		if v, err := s.e.Value.Decode(r.Topic, letter.Value); err == nil {
			if _, isChange := change.Of(v); isChange {
				return errStaleChange
			}
		}
	}
	r.partition = record.Partition(p)
	r.Identity = fmt.Sprint(r.Topic, p, " ", headerText(letter, errorHeaders+"offset"), sha256.Sum256(letter.Key), sha256.Sum256(letter.Value))
	return nil
}

// restoreRead takes a source's record through the stages that it has not passed yet.
func (s *Resender) restoreRead(letter *record.Record, r *Restored) error {
	stage := headerText(letter, errorHeaders+"stage")
	if stage == stagePoll {
		return errUnparsed
	}
	// The dead letter has key and value as text, where 42 may have been a number. That is harmless if both give the same record.
	other := *r
	other.record.Headers = slices.Clone(r.record.Headers)
	if err := s.process(r, stage == stageTransform, false); err != nil {
		return err
	}
	if !isScalar(letter.Key) && !isScalar(letter.Value) {
		return nil
	}
	if s.process(&other, stage == stageTransform, true) != nil || other.Topic != r.Topic ||
		!bytes.Equal(other.record.Key, r.record.Key) || !bytes.Equal(other.record.Value, r.record.Value) {
		return errAmbiguous
	}
	return nil
}

// process replaces the text in r by what the transforms and converters make of it.
func (s *Resender) process(r *Restored, transform, scalars bool) error {
	in := connect.Record{
		Topic: r.Topic, Key: fromText(r.record.Key, scalars), Value: fromText(r.record.Value, scalars), Headers: r.record.Headers,
		Time: time.UnixMilli(s.e.nowMs),
	}
	if transform && s.e.Transform != nil {
		if keep, err := s.e.Transform(&in); err != nil {
			return fmt.Errorf("it still fails: %w", err)
		} else if !keep {
			return errFiltered
		}
	}
	var out record.Record
	if f := s.e.convert(&in, &out); f.err != nil {
		return fmt.Errorf("it cannot be converted: %w", f.err)
	}
	if in.Pinned {
		r.partition = in.Place.Number
	}
	r.Topic = in.Topic
	r.record = record.Record{TimestampMs: in.Time.UnixMilli(), Key: bytes.Clone(out.Key), Value: bytes.Clone(out.Value), Headers: in.Headers}
	return nil
}

// fromText reverses asText. It reads a number or a boolean as such only with scalars.
func fromText(text []byte, scalars bool) data.Value {
	switch {
	case text == nil:
		return data.Value{}
	case !utf8.Valid(text):
		return data.Bytes(text)
	}
	tree, err := data.ParseJSON(text)
	if v := (data.Value{Tree: tree}); err == nil && bytes.Equal(asText(v), text) && (scalars || !isScalar(text)) {
		return v
	}
	return data.Text(string(text))
}

func isScalar(text []byte) bool {
	return len(text) > 0 && !strings.ContainsRune(`{["`, rune(text[0])) && json.Valid(text)
}

func (s *Resender) checkTarget(r *Restored) error {
	if err := s.e.badName(r.Topic); err != nil {
		return err
	}
	t, exists := s.e.Port.Table().Topic(r.Topic)
	switch {
	case !exists:
		return nil
	case t.Config.Compact:
		return errCompacted
	}
	return s.e.rejection(t, max(r.partition, 0), &r.record, r.Bytes())
}

// Add keeps a record for Flush, and creates its topic if that is missing.
func (s *Resender) Add(ctx context.Context, r *Restored) error {
	to, err := s.e.target(ctx, r.Topic, s.e.Creation)
	if err = cmp.Or(err, to.rejection); err != nil {
		return err
	}
	p := r.partition
	if p == byKey {
		p = s.e.partition(r.record.Key, "", len(to.topic.Partitions))
	}
	if err := s.e.rejection(to.topic, p, &r.record, r.Bytes()); err != nil {
		return err
	}
	_, err = s.e.batchSet.add(to.topic, p, &r.record, r.Bytes())
	return err
}

// Flush writes the added records at least once. After an error, some of them may be written.
func (s *Resender) Flush(ctx context.Context) error { return s.e.flush(ctx) }

func headerText(r *record.Record, key string) string {
	if i := slices.IndexFunc(r.Headers, func(h record.Header) bool { return h.Key == key }); i >= 0 {
		return string(r.Headers[i].Value)
	}
	return ""
}
