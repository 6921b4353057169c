package api

import (
	"cmp"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

// The kinds of streams. A bucket is a stream whose name and subjects follow the conventions of NATS clients.
const (
	plainStream  = "stream"
	kvBucket     = "kv"
	objectBucket = "object"
)

// listedStream is a topic that is bound to NATS subjects. Sequences are offsets + 1, as in JetStream.
type listedStream struct {
	Name          string   `json:"name"`
	Kind          string   `json:"kind"`
	Bucket        string   `json:"bucket,omitempty"`
	Subjects      []string `json:"subjects"`
	Messages      int64    `json:"messages"`
	Bytes         int64    `json:"bytes"`
	SubjectCount  int      `json:"subject_count"`
	Consumers     int      `json:"consumers"`
	FirstSequence int64    `json:"first_sequence"`
	LastSequence  int64    `json:"last_sequence"`
	LastMs        int64    `json:"last_ms"`
	Error         string   `json:"error,omitempty"` // why the numbers are unknown
}

// streamSettings are what JetStream shows to a caller who may describe the stream. A limit of 0 is no limit.
type streamSettings struct {
	Description   string `json:"description"`
	Retention     string `json:"retention"`
	Replicas      int    `json:"replicas"`
	MaxAgeMs      int64  `json:"max_age_ms"`
	MaxMessages   int64  `json:"max_messages"`
	MaxBytes      int64  `json:"max_bytes"`
	MaxPerSubject int64  `json:"max_per_subject"`
	DiscardNew    bool   `json:"discard_new"`
	Sealed        bool   `json:"sealed"`
	DenyPurge     bool   `json:"deny_purge"`
}

type shownConsumer struct {
	Name        string        `json:"name"`
	Filters     []string      `json:"filters"`
	Durable     bool          `json:"durable"`
	Push        bool          `json:"push"`
	Backlog     int64         `json:"backlog"`
	InFlight    int           `json:"in_flight"`
	Redelivered int           `json:"redelivered"`
	AckFloor    record.Offset `json:"ack_floor"`
	Hold        queue.Hold    `json:"hold"`
}

// streamKind returns no kind for a topic without subjects.
func streamKind(t broker.Topic) (kind, bucket string) {
	if t.Config.Stream == nil {
		return "", ""
	}
	if name, ok := strings.CutPrefix(t.Name, "KV_"); ok && slices.Contains(t.Config.Stream.Subjects, keyPrefix(name)+">") {
		return kvBucket, name
	}
	if name, ok := strings.CutPrefix(t.Name, "OBJ_"); ok && slices.Contains(t.Config.Stream.Subjects, objectInfoPrefix(name)+">") {
		return objectBucket, name
	}
	return plainStream, ""
}

// natsStream is one incarnation of a stream, in a request.
type natsStream struct {
	c     call
	topic broker.Topic
}

func (c call) openStream(name string) (natsStream, error) {
	t, err := c.topic(name)
	if err == nil && t.Config.Stream == nil {
		err = fault.New(fault.ResourceNotFound, "topic %q is bound to no NATS subjects", name).WithHint("list the streams")
	}
	return natsStream{c, t}, err
}

func (s natsStream) at(deadline time.Time) broker.At {
	return broker.At{Who: s.c.Who, Topic: s.topic.Name, TopicID: s.topic.ID, Deadline: deadline}
}

func (s natsStream) describe(q stream.Describe, deadline time.Time) (stream.Description, error) {
	return awaitResult(s.c.Context(), func(done func(stream.Description, error)) { s.c.Port.DescribeStream(s.at(deadline), q, done) })
}

func (s natsStream) summary(deadline time.Time) listedStream {
	l := listedStream{Name: s.topic.Name, Subjects: listed(s.topic.Config.Stream.Subjects)}
	l.Kind, l.Bucket = streamKind(s.topic)
	d, err := s.describe(stream.Describe{}, deadline)
	if err != nil {
		l.Error, d = err.Error(), stream.Description{Records: -1, Bytes: -1, Subjects: -1, Queues: -1, First: -1, End: -1}
	}
	l.Messages, l.Bytes, l.SubjectCount, l.Consumers = d.Records, d.Bytes, d.Subjects, d.Queues
	l.FirstSequence, l.LastSequence, l.LastMs = int64(d.First), int64(d.End), unixMs(d.LastTime)
	if d.End > 0 {
		l.FirstSequence++
	}
	return l
}

func (c call) listStreams() error { return c.listStreamsOf("streams", plainStream) }
func (c call) listBuckets() error { return c.listStreamsOf("buckets", kvBucket, objectBucket) }

func (c call) listStreamsOf(key string, kinds ...string) error {
	var all []natsStream
	for _, t := range c.Port.Topics(c.Who) {
		if kind, _ := streamKind(t); slices.Contains(kinds, kind) {
			all = append(all, natsStream{c, t})
		}
	}
	deadline := c.soon()
	text := func(s natsStream) string {
		return s.topic.Name + " " + strings.Join(s.topic.Config.Stream.Subjects, " ")
	}
	return respondWithPage(c, key, all, text, func(s natsStream) listedStream { return s.summary(deadline) })
}

func (c call) showStream() error {
	s, err := c.openStream(c.PathValue("stream"))
	if err != nil {
		return err
	}
	config := s.topic.Config.Stream
	return c.JSON(http.StatusOK, struct {
		listedStream
		Settings streamSettings `json:"settings"`
	}{s.summary(c.soon()), streamSettings{
		Description: natsSettingsOf(config.Client).Description, Retention: cmp.Or(string(config.Retention), "limits"),
		Replicas: len(s.topic.Partitions[0].Replicas), MaxAgeMs: max(s.topic.Config.RetentionMs, 0), MaxMessages: config.MaxRecords,
		MaxBytes: config.MaxBytes, MaxPerSubject: config.MaxPerSubject, DiscardNew: config.DiscardNew, Sealed: config.Sealed,
		DenyPurge: config.DenyPurge,
	}})
}

// natsSettings is a part of what the NATS gateway stores with a stream or a consumer.
type natsSettings struct {
	Description    string `json:"description"`
	Ephemeral      bool   `json:"ephemeral"`
	DeliverSubject string `json:"deliver_subject"`
}

func natsSettingsOf(stored json.RawMessage) (s natsSettings) {
	_ = json.Unmarshal(stored, &s) // as in that gateway, what cannot be parsed counts as not set
	return s
}

// listConsumers includes transient consumers, which the list of queues lacks.
func (c call) listConsumers() error {
	s, err := c.openStream(c.PathValue("stream"))
	var all []queue.Description
	for more := true; err == nil && more; {
		var page stream.Queues
		page, err = awaitResult(c.Context(), func(done func(stream.Queues, error)) {
			c.Port.DescribeQueues(s.at(c.soon()), stream.DescribeQueues{Skip: len(all), Limit: maxPageItems}, done)
		})
		all = append(all, page.Queues...)
		more = len(page.Queues) > 0 && len(all) < page.Total
	}
	if err != nil {
		return err
	}
	return respondWithPage(c, "consumers", all, func(d queue.Description) string { return d.Name }, func(d queue.Description) shownConsumer {
		settings := natsSettingsOf(d.Config.Client)
		return shownConsumer{
			Name: d.Name, Filters: listed(d.Config.Filters), Durable: !settings.Ephemeral, Push: settings.DeliverSubject != "",
			Backlog: d.Pending, InFlight: d.Out, Redelivered: d.Redelivered, AckFloor: d.Floor.Next, Hold: d.Hold,
		}
	})
}

func (c call) purgeStream() error {
	var body struct {
		Pattern string `json:"pattern"`
		Keep    uint32 `json:"keep"`
	}
	if err := c.Decode(&body, `{"pattern":"orders.eu.>","keep":0}`); err != nil {
		return err
	}
	s, err := c.openStream(c.PathValue("stream"))
	if err = cmp.Or(err, checkPattern(body.Pattern)); err != nil {
		return err
	}
	removed, err := awaitResult(c.Context(), func(done func(stream.Removed, error)) {
		c.Port.PurgeStream(s.at(c.by()), stream.Purge{Filter: body.Pattern, Keep: int64(body.Keep)}, done)
	})
	if err != nil {
		return err
	}
	return c.JSON(http.StatusOK, map[string]any{"purged": removed.Records})
}

// checkPattern accepts a subject with wildcards, or nothing.
func checkPattern(pattern string) error {
	if pattern != "" && (len(pattern) > nats.MaxLineBytes || !nats.ValidFilter(pattern)) {
		return invalid("pattern=%.100q is not a NATS subject", pattern).WithHint("tokens with dots between them, * for one token, > for the rest")
	}
	return nil
}
