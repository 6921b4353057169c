package nats

// A copy is one stream and its topic. Tasks, verifications and promotions all begin by proving that the two are still the same stream,
// and nothing that was read from the source is used before a later description has shown the same stream again.

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	// examinedOffsets is how many of a copy's last offsets are compared, to find a source that has lost its end and has grown again.
	examinedOffsets = 256
	// maxMessageBytes leaves room in an append for the encoding of a record, and for its batch.
	maxMessageBytes = mirror.MaxBatchBytes - 1<<20
)

// The causes of a mirror.Stop.
const (
	causeRecreated = "recreated"
	causeTruncated = "truncated"
	causeDiverged  = "diverged"
)

// stop is an error that lasts until a user acts. One with a cause lasts as long as the topic.
type stop mirror.Stop

// Error implements error.
func (s stop) Error() string { return s.Reason }

func stopped(format string, args ...any) error { return stop{Reason: fmt.Sprintf(format, args...)} }

// identity is the mirror.Origin.Topic of a stream, which has no ID but its creation time. It is never zero.
func identity(created time.Time) (id record.TopicID) {
	binary.BigEndian.PutUint64(id[copy(id[:], "created:"):], uint64(created.UnixNano()))
	return id
}

// streamCopy is for one goroutine at a time.
type streamCopy struct {
	*site
	topic  mirror.Topic
	prefix string
	pager  pager

	end      record.Offset // of the copy, as far as it is compared
	original *original     // the newest description
	proven   record.TopicID
}

func (s *site) newCopy(t mirror.Topic) *streamCopy {
	next := func(ctx context.Context, offsets []record.Offset) ([]*message, error) {
		return s.source.next(ctx, t.Name, offsets)
	}
	return &streamCopy{site: s, topic: t, prefix: s.target.Streams.Prefix(t), pager: pager{next: next, budget: pageBytes}}
}

func (c *streamCopy) lost(cause, format string, args ...any) error {
	return stop{Cause: cause, Offset: c.end, Reason: fmt.Sprintf(format, args...) + fmt.Sprintf(
		"; to copy it anew, run `millstream topic delete %s` here, or keep this copy with `millstream mirror promote %s %[1]s --force`",
		c.topic.Name, c.task.Connector)}
}

// examine proves that the source has the stream of which the offsets below end are a copy. A stream that was restored from a backup, or on
// some servers restarted, has another creation time. It counts as the same if a message is equal.
func (c *streamCopy) examine(ctx context.Context, end record.Offset) (err error) {
	c.end, c.proven = end, record.TopicID{}
	if c.original, err = c.source.describe(ctx, c.topic.Name, false); err != nil {
		return err
	}
	id, first := identity(c.original.Created), c.original.first()
	isOther := id != c.topic.Origin.Topic && end > 0
	const recreated = "the stream has been recreated at the source"
	if isOther && c.original.end() < end {
		return c.lost(causeRecreated, recreated)
	}
	c.proven = id
	var found comparison
	if err = c.checkOriginal(); err == nil {
		err = c.compare(ctx, max(first, end-examinedOffsets), end, &found)
	}
	if err == nil && found.equal == 0 {
		err = c.compare(ctx, first, min(first+examinedOffsets, end), &found)
	}
	switch {
	case err != nil:
	case isOther && (found.equal == 0 || found.differing > 0):
		err = c.lost(causeRecreated, recreated)
	case found.differing > 0:
		err = c.lost(causeDiverged, "the source has another message at sequence %d than it had, so it has lost some", found.offsets[0]+1)
	}
	if err != nil {
		c.proven = record.TopicID{}
	}
	return err
}

var errOtherCreation = errors.New("the stream has got another creation time at the source")

// look describes the original again.
func (c *streamCopy) look(ctx context.Context, deleted bool) error {
	o, err := c.source.describe(ctx, c.topic.Name, deleted)
	if err != nil {
		return err
	}
	c.original = o
	return c.checkOriginal()
}

func (c *streamCopy) checkOriginal() error {
	switch {
	case identity(c.original.Created) != c.proven:
		return errOtherCreation
	case c.original.end() < c.end:
		return c.lost(causeTruncated, "the stream ends at sequence %d at the source, which has lost what was copied up to %d",
			c.original.end(), c.end)
	}
	return nil
}

// read returns a page of the proven stream. It joins small pages, which then share a description and an append.
func (c *streamCopy) read(ctx context.Context, from, end record.Offset) (page, error) {
	const smallBytes, smallMessages = 256 << 10, 2048 // with the largest message, that still fits into an append
	all := page{to: from}
	for all.to < end && all.bytes < min(smallBytes, c.pager.budget) && len(all.messages) < smallMessages {
		p, err := c.pager.read(ctx, all.to, end)
		if err != nil {
			return all, err
		}
		all = page{append(all.messages, p.messages...), p.to, all.bytes + p.bytes}
	}
	return all, c.look(ctx, false)
}

// recordOf returns the record that a publish of the message would store, and rejects a message that would not come back as it is.
func recordOf(m *message, prefix string, compacted bool) (r record.Record, _ error) {
	headers, ok := nats.ParseHeader(m.Header, nil)
	problem := ""
	switch {
	case !nats.ValidSubject(m.Subject):
		problem = "a subject with a wildcard or an empty token"
	case !ok:
		problem = "malformed headers"
	case hasStatus(m.Header):
		problem = "a status in place of the first line of its headers"
	case !sameHeaders(headers, headers):
		problem = "a blank or a non-ASCII character in a header's name, or a carriage return in its value"
	case m.size() > maxMessageBytes:
		problem = fmt.Sprintf("%d bytes, which is over %d", m.size(), maxMessageBytes)
	default:
		r = record.Record{Offset: m.offset(), TimestampMs: m.Time.UnixMilli(), Key: nats.KeyOf(prefix, []byte(m.Subject)), Headers: headers}
		if r.Key == nil && compacted {
			problem = "a subject that stands for no key, which a compacted topic needs"
		}
	}
	if problem != "" {
		return r, stopped("message %d has %s; delete it at the source with `nats stream rmm`, or exclude the stream", m.Sequence, problem)
	}
	if op := string(nats.HeaderValue(headers, nats.HeaderKVOperation)); len(m.Payload) > 0 {
		r.Value = m.Payload
	} else if op != "DEL" && op != "PURGE" && nats.HeaderValue(headers, nats.HeaderMarkerReason) == nil { // those are tombstones
		r.Value = []byte{}
	}
	return r, nil
}

func hasStatus(header []byte) bool {
	first, _, _ := bytes.Cut(header, []byte("\n"))
	return len(bytes.Fields(first)) > 1
}

// same compares as NATS clients see it, and the time in milliseconds.
func same(m *message, r *record.Record, prefix string) bool {
	headers, ok := nats.ParseHeader(m.Header, nil)
	return ok && m.Time.UnixMilli() == r.TimestampMs && m.Subject == string(nats.AppendSubject(nil, prefix, r.Key)) &&
		bytes.Equal(m.Payload, r.Value) && sameHeaders(headers, r.Headers)
}

// sameHeaders reports whether a client gets the headers of the source from stored ones, in which the gateway escapes some bytes. Clients
// drop the blanks in front of a value, as nats.ParseHeader does.
func sameHeaders(there, stored []record.Header) bool {
	here, _ := nats.ParseHeader(nats.AppendHeader(nil, stored), nil)
	return slices.EqualFunc(there, here, func(a, b record.Header) bool { return a.Key == b.Key && bytes.Equal(a.Value, b.Value) })
}

// comparison counts messages.
type comparison struct {
	equal, differing int64
	offsets          []record.Offset // of the first that differ
	onlyHere         int64
	runsOnlyHere     [][2]record.Offset // the first and last offset of the first runs

	// Each is optional, and may end the comparison with an error.
	onlyThere func([]record.Offset) error
	fetched   func(bytes int) error
}

// compare reads both sides between two offsets.
func (c *streamCopy) compare(ctx context.Context, from, end record.Offset, sum *comparison) error {
	var here []record.Record
	for localNext := from; from < end; {
		p, err := c.read(ctx, from, end)
		if err != nil {
			return err
		}
		var lacking []record.Offset
		for there := p.messages; ; {
			if len(here) == 0 && localNext < p.to {
				if here, err = c.target.Streams.Read(ctx, c.topic, localNext, 4*maxLanes); err != nil {
					return err
				}
				if localNext = end; len(here) > 0 {
					localNext = here[len(here)-1].Offset + 1
				}
			}
			if isLocal := len(here) > 0 && here[0].Offset < p.to; isLocal && (len(there) == 0 || here[0].Offset < there[0].offset()) {
				sum.countOnlyHere(here[0].Offset)
				here = here[1:]
			} else if len(there) == 0 {
				break
			} else if !isLocal || there[0].offset() < here[0].Offset {
				lacking, there = append(lacking, there[0].offset()), there[1:]
			} else {
				sum.count(here[0].Offset, same(there[0], &here[0], c.prefix))
				here, there = here[1:], there[1:]
			}
		}
		if sum.onlyThere != nil && len(lacking) > 0 {
			err = sum.onlyThere(lacking)
		}
		if sum.fetched != nil && err == nil {
			err = sum.fetched(p.bytes)
		}
		if from = p.to; err != nil {
			return err
		}
	}
	return nil
}

func (c *comparison) count(o record.Offset, equal bool) {
	const named = 5
	if equal {
		c.equal++
	} else if c.differing++; len(c.offsets) < named {
		c.offsets = append(c.offsets, o)
	}
}

func (c *comparison) countOnlyHere(o record.Offset) {
	const named = 100
	c.onlyHere++
	if last := len(c.runsOnlyHere) - 1; last >= 0 && c.runsOnlyHere[last][1]+1 == o {
		c.runsOnlyHere[last][1] = o
	} else if len(c.runsOnlyHere) < named {
		c.runsOnlyHere = append(c.runsOnlyHere, [2]record.Offset{o, o})
	}
}

// copySettings gives the topic those of the newest description.
func (c *streamCopy) copySettings(ctx context.Context) error {
	t, ok := c.target.Logs.Topic(c.topic.Name)
	if !ok || t.ID != c.topic.ID {
		return mirror.ErrNotMirrored
	}
	c.topic = t
	changes, err := c.target.Streams.Settings(c.original.config, c.original.Created, t)
	if err != nil {
		return stopped("%s", rejection(err))
	}
	if len(changes) > 0 {
		if err = c.target.Logs.Reshape(ctx, t, 1, changes); err != nil {
			return fmt.Errorf("copy the stream's settings: %w", err)
		}
	}
	return nil
}

func rejection(err error) string {
	return fmt.Sprintf("this cluster rejects its settings: %v; change that, or exclude the stream", err)
}

// droppedWarning is "" if all settings are carried over.
func (o *original) droppedWarning() string {
	if len(o.dropped) == 0 {
		return ""
	}
	return "its messages are copied, but not the setting " + strings.Join(o.dropped, " nor ")
}
