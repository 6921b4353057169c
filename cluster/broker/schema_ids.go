package broker

import (
	"fmt"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/validation"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/proto/unapplied"
)

// validatesSchemaIDs reports whether writes to a topic must pass the validator.
func (b *Broker) validatesSchemaIDs(t *placement.Topic) bool {
	return t.Config.Validation != nil || b.c.Validator.MayHoldWrites(t.ID)
}

func (b *Broker) validationOf(t *placement.Topic, who Who, deadline time.Time) validation.Write {
	return validation.Write{
		Writer: validation.Writer{ClientID: who.ClientID, Remote: who.Remote, Topic: t.ID},
		Topic:  t.Name, Rules: t.Config.Validation, Deadline: b.by(deadline),
	}
}

// produceValidated appends admitted batches, unless a record lacks a schema id of its subject.
func (b *Broker) produceValidated(t *placement.Topic, p Produce, done func(Produced)) {
	var rejection error
	w := b.validationOf(t, p.Who, p.Deadline)
	w.Inspect = func(c *validation.Check) { rejection = b.inspector.schemaIDs(t, p.Frame[FrameRoom:], c) }
	w.Done = func(err error) {
		if err == nil {
			err = rejection
		}
		if err != nil {
			done(Produced{Base: -1, LogStart: -1, AppendTimeMs: -1, Err: err, Records: badRecords(err)})
			return
		}
		current, r, err := b.route(t.Name, t.ID, p.Partition) // the replica may have changed while the batches waited
		if err != nil {
			done(Produced{Base: -1, LogStart: -1, AppendTimeMs: -1, Err: unapplied.Mark(err)})
			return
		}
		b.appendAdmitted(current, r, p, done)
	}
	b.c.Validator.Admit(w)
}

// schemaIDs returns an error that names the rejected records of the first batch that has any.
func (in *inspector) schemaIDs(t *placement.Topic, batches []byte, c *validation.Check) error {
	for len(batches) > 0 {
		batch, rest, err := record.Next(batches)
		if err != nil {
			return err
		}
		var (
			count int
			bad   []BadRecord
			hint  string
		)
		err = in.eachRecord(batch, (*record.Reader).OpenBare, func(index int32, r *record.Record) {
			v := c.Record(r)
			if v == nil {
				return
			}
			if count++; count == 1 {
				hint = v.Hint()
			}
			if count <= maxBadRecords {
				bad = append(bad, BadRecord{Index: index, Message: v.String()})
			}
		})
		if err != nil {
			return unreadable(t, err)
		}
		if count > 0 {
			more := ""
			if count > 1 {
				more = fmt.Sprintf(" (and %d more)", count-1)
			}
			f := fault.New(fault.InvalidRecord, "record %d of a batch for %q is rejected%s: %s", bad[0].Index, t.Name, more, bad[0].Message)
			return &badRecordsError{f.WithHint("%s", hint), bad}
		}
		batches = rest
	}
	return nil
}

// eachRecord decodes the records of a batch, within the same bounds on memory as contents. open decides whether they have headers.
func (in *inspector) eachRecord(
	batch record.Batch, open func(*record.Reader, record.Batch, int) error, visit func(index int32, r *record.Record),
) error {
	walk := func(limit int) error {
		var r record.Reader
		if err := open(&r, batch, limit); err != nil {
			return err
		}
		var rec record.Record
		for index := int32(0); r.Next(&rec); index++ {
			visit(index, &rec)
		}
		return r.Err()
	}
	if batch.Codec() == record.CodecNone {
		return walk(in.limit)
	}
	in.turns <- struct{}{}
	err := walk(maxPooledBytes)
	<-in.turns
	if fault.CodeOf(err) != fault.RecordTooLarge {
		return err
	}
	in.large.Lock()
	defer in.large.Unlock()
	return walk(in.limit)
}

// publishValidated publishes the records that have a schema id of their subject. The others are stream.Failed.
func (b *Broker) publishValidated(t *placement.Topic, at At, p stream.Publish, done func(stream.Published, error)) {
	valid, merge := p, func(a stream.Published) stream.Published { return a }
	w := b.validationOf(t, at.Who, at.Deadline)
	w.Inspect = func(c *validation.Check) {
		valid, merge = p.Sift(func(r *stream.Proposal) error {
			if v := c.Record(&r.Record); v != nil {
				return fault.New(fault.InvalidRecord, "a record for %q is rejected: %v", t.Name, v).WithHint("%s", v.Hint())
			}
			return nil
		})
	}
	w.Done = func(err error) {
		if err != nil {
			done(stream.Published{}, err)
			return
		}
		at.TopicID = t.ID
		s, err := b.stream(at) // the actor may have changed while the records waited
		if err != nil {
			done(stream.Published{}, unapplied.Mark(err))
			return
		}
		b.publishTo(s, at, valid, func(a stream.Published, err error) {
			if err == nil {
				a = merge(a)
			}
			done(a, err)
		})
	}
	b.c.Validator.Admit(w)
}
