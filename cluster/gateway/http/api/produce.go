package api

import (
	"bytes"
	"errors"
	"fmt"
	"mime"
	"net/http"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	// maxRecords bounds the lines of one body.
	maxRecords = 200_000
	// recordBytes is about what a line takes once it is decoded, beside its key and value.
	recordBytes = 128
	// maxRecordsBytes is larger than a body, because the key and the headers in the query count for each line.
	maxRecordsBytes = 4 * router.MaxBodyBytes
)

// linesTypes are the media types that clients use for newline-delimited JSON.
var linesTypes = []string{router.LinesType, "application/ndjson", "application/jsonl", "application/x-jsonlines", "application/jsonlines"}

// written is a record's partition and offset. Offset is -1 if the record was not acknowledged.
type written struct {
	Partition record.Partition `json:"partition"`
	Offset    record.Offset    `json:"offset"`
}

func (c call) produce() error {
	name := c.PathValue("topic")
	if err := c.Port.Authorize(c.Who, access.Write, topicNamed(name)); err != nil {
		return err
	}
	if err := c.Throttle(router.Produce); err != nil {
		return err
	}
	records, err := c.posted()
	if err != nil {
		return err
	}
	t, err := c.topic(name)
	if errors.Is(err, fault.UnknownTopicOrPartition) && c.Port.AutoCreate() {
		if err = c.create(broker.NewTopic{Name: name, Partitions: -1, Replicas: -1}); err == nil || errors.Is(err, fault.TopicAlreadyExists) {
			t, err = c.topic(name)
		}
	}
	if err == nil {
		err = c.place(t, records)
	}
	if err != nil {
		return err
	}
	places, acknowledged, err := c.write(t, records)
	if err == nil {
		return c.JSON(http.StatusOK, map[string]any{"records": places})
	}
	if acknowledged == 0 {
		return err
	}
	status, failure := router.StatusOf(err)
	failure.Message = fmt.Sprintf("%d of %d records were written: %s", acknowledged, len(records), failure.Message)
	return c.JSON(status, map[string]any{"error": failure, "records": places})
}

// posted reads the records of the request.
func (c call) posted() ([]outgoing, error) {
	n, err := c.number("partition", int(anyPartition))
	if err != nil {
		return nil, err
	}
	usual := outgoing{Record: record.Record{TimestampMs: c.Now().UnixMilli()}, partition: record.Partition(n)}
	if key := c.query.Get("key"); key != "" {
		usual.Key = []byte(key)
	}
	for _, h := range c.query["header"] {
		key, value, ok := strings.Cut(h, "=")
		if h == "" {
			continue
		} else if !ok {
			return nil, invalid("header=%.40q has no value", h).WithHint("header=NAME=VALUE")
		}
		usual.Headers = append(usual.Headers, record.Header{Key: key, Value: append([]byte{}, value...)})
	}
	body, err := c.Bytes()
	if err != nil {
		return nil, err
	}
	if kind, _, _ := mime.ParseMediaType(c.Header.Get("Content-Type")); slices.Contains(linesTypes, kind) {
		if err := c.HoldDecoded(recordBytes * min(bytes.Count(body, []byte("\n")), maxRecords)); err != nil {
			return nil, err
		}
		return readLines(body, usual)
	}
	usual.Value = listed(body)
	return []outgoing{usual}, nil
}

// place assigns each record its partition, and fails if the topic would reject any record. Records without a key go to one
// partition.
func (c call) place(t broker.Topic, records []outgoing) error {
	keyless, nowMs, size := record.Partition(c.producers.turn.Add(1)%uint32(len(t.Partitions))), c.Now().UnixMilli(), 0
	for i := range records {
		r := &records[i]
		switch {
		case r.partition != anyPartition:
		case r.Key != nil:
			r.partition = record.PartitionFor(r.Key, len(t.Partitions))
		default:
			r.partition = keyless
		}
		err := validate(t, r, nowMs)
		if wrong, ok := errors.AsType[*fault.Error](err); ok && r.line > 0 {
			return fault.New(wrong.Code, "line %d is rejected, and nothing was written: %s", r.line, wrong.Message).WithHint("%s", wrong.Hint)
		} else if err != nil {
			return err
		}
		size += record.RecordSize(&r.Record)
		if size > maxRecordsBytes {
			return fault.New(fault.RecordListTooLarge, "the records have more than %d bytes", maxRecordsBytes).WithHint("send fewer at a time")
		}
	}
	return nil
}

func validate(t broker.Topic, r *outgoing, nowMs int64) error {
	limits := t.Config
	timed := !limits.LogAppendTime && r.TimestampMs != record.NoTimestamp
	switch {
	case int(r.partition) >= len(t.Partitions):
		return noPartition(t, int(r.partition))
	case limits.Compact && r.Key == nil:
		return fault.New(fault.InvalidRecord, "topic %q is compacted, and the record has no key", t.Name).WithHint("give it one")
	case timed && r.TimestampMs-nowMs > limits.TimestampAfterMs:
		return fault.New(fault.InvalidTimestamp, "the time %d is more than %d ms ahead", r.TimestampMs, limits.TimestampAfterMs).
			WithHint("give milliseconds since 1970, or raise %s of the topic", config.KeyTimestampAfter)
	case timed && nowMs-r.TimestampMs > limits.TimestampBeforeMs:
		return fault.New(fault.InvalidTimestamp, "the time %d is more than %d ms ago", r.TimestampMs, limits.TimestampBeforeMs).
			WithHint("give milliseconds since 1970, or raise %s of the topic", config.KeyTimestampBefore)
	case record.HeaderSize+record.RecordSize(&r.Record) <= limits.MaxMessageBytes:
		return nil
	}
	var alone record.Builder // RecordSize is only an upper bound
	if alone.Append(&r.Record) == nil && alone.Size() <= limits.MaxMessageBytes {
		return nil
	}
	return fault.New(fault.RecordTooLarge, "the record is over max.message.bytes=%d of topic %q", limits.MaxMessageBytes, t.Name).
		WithHint("send a smaller one, or raise that setting")
}
