package restproxy

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/schema"
)

const (
	// deliveryTimeout is when an unwritten record fails. It is shorter than the request's timeout.
	deliveryTimeout = router.DefaultTimeout - time.Second
	// maxBufferedBytes bounds the records of one request that are in flight.
	maxBufferedBytes = router.MaxBodyBytes
	// maxEncodedBytes bounds the keys and values of one v2 request. A schema's defaults may expand a small body a lot.
	maxEncodedBytes = 2 * router.MaxBodyBytes
)

type v2Batch struct {
	KeySchema     string                `json:"key_schema"`
	KeySchemaID   schema.ID             `json:"key_schema_id"`
	ValueSchema   string                `json:"value_schema"`
	ValueSchemaID schema.ID             `json:"value_schema_id"`
	Records       router.List[v2Record] `json:"records"`
}

type v2Record struct {
	Key       json.RawMessage   `json:"key"`
	Value     json.RawMessage   `json:"value"`
	Partition *record.Partition `json:"partition"`
}

type v2Delivery struct {
	Partition *record.Partition `json:"partition"`
	Offset    *record.Offset    `json:"offset"`
	Code      *code             `json:"error_code"`
	Error     *string           `json:"error"`
}

func (c *call) v2Produce() error {
	topic := c.PathValue("topic")
	f, err := c.sentFormat()
	if err != nil {
		return err
	}
	if err := c.mayWrite(topic); err != nil {
		return err
	}
	if err := c.Throttle(router.Produce); err != nil {
		return err
	}
	var b v2Batch
	if err := c.DecodeLoosely(&b, `{"records":[{"key":"a2V5","value":"dmFsdWU="}]}`); err != nil {
		return err
	}
	if len(b.Records) == 0 {
		return refuse(unprocessable, `the body has no records; send one like {"records":[{"value":…}]}`)
	}
	keys, values, err := c.writersOf(f, topic, b)
	if err != nil {
		return err
	}
	records, err := encode(topic, b.Records, keys, values)
	if err == nil {
		err = c.pin(records, b.Records)
	}
	if err != nil {
		return err
	}
	offsets, err := c.deliver(records)
	if err != nil {
		return err
	}
	return c.okV2(object{"offsets": offsets, "key_schema_id": orNull(keys.id), "value_schema_id": orNull(values.id)})
}

func (c *call) sentFormat() (format, error) {
	sent := c.Header.Get("Content-Type")
	named := formatsIn(sent)
	switch {
	case len(named) == 1 && languageOf[named[0]] != "":
		return named[0], c.p.needRegistry(unknownMediaType)
	case len(named) == 1:
		return named[0], nil
	case strings.HasPrefix(sent, v2Type):
		return formatBinary, nil
	}
	return "", refuse(unknownMediaType, "the Content-Type %.80q names no format; send %s, or the same with another of %v",
		sent, formatJSON.mediaType(), v2Formats)
}

// mayWrite returns an error if the caller cannot produce to a topic.
func (c *call) mayWrite(topic string) error {
	err := c.Port.Authorize(c.Who, access.Write, topicResource(topic))
	if err == nil && !c.Port.AutoCreate() {
		_, err = c.topicNamed(topic)
	}
	return err
}

// target finds the topic to produce to, and creates it if the node auto-creates topics.
func (c *call) target(topic string) (broker.Topic, error) {
	t, err := c.topicNamed(topic)
	if fault.CodeOf(err) != fault.UnknownTopicOrPartition || !c.Port.AutoCreate() {
		return t, err
	}
	_, err = c.create(broker.NewTopic{Name: topic, Partitions: -1, Replicas: -1}, false)
	if err != nil && fault.CodeOf(err) != fault.TopicAlreadyExists {
		return t, err
	}
	return c.topicNamed(topic)
}

// pin gives records the partition of the path, or else the one that each names.
func (c *call) pin(records []client.Record, sent []v2Record) error {
	t, err := c.target(c.PathValue("topic"))
	if err != nil {
		return err
	}
	for i := range records {
		number := c.PathValue("partition")
		if number == "" && sent[i].Partition != nil {
			number = strconv.Itoa(int(*sent[i].Partition))
		}
		if number == "" {
			continue
		}
		p, err := partitionIn(t.Name, len(t.Partitions), number, unknownPartition)
		if err != nil {
			return err
		}
		records[i] = records[i].At(p)
	}
	return nil
}

func (c *call) writersOf(f format, topic string, b v2Batch) (keys, values writer, err error) {
	keys, values = writer{format: f}, writer{format: f}
	if languageOf[f] == "" {
		return keys, values, nil
	}
	keyed, valued := b.KeySchema != "" || b.KeySchemaID != 0, b.ValueSchema != "" || b.ValueSchemaID != 0
	switch {
	case !keyed && slices.ContainsFunc(b.Records, func(r v2Record) bool { return !isNull(r.Key) }):
		return keys, values, refuse(keySchemaMissing, "the records have keys, and no schema for them; send key_schema or key_schema_id")
	case !valued && slices.ContainsFunc(b.Records, func(r v2Record) bool { return !isNull(r.Value) }):
		return keys, values, refuse(valueSchemaMissing, "the records have values, and no schema for them; send value_schema or value_schema_id")
	}
	s := c.schemas()
	if keyed {
		if keys, err = s.writer(c.Context(), choice{format: f, id: b.KeySchemaID, text: b.KeySchema, subject: topic + "-key"}); err != nil {
			return keys, values, about(err, "the schema of the keys")
		}
	}
	if valued {
		values, err = s.writer(c.Context(), choice{format: f, id: b.ValueSchemaID, text: b.ValueSchema, subject: topic + "-value"})
	}
	return keys, values, about(err, "the schema of the values")
}

func encode(topic string, sent []v2Record, keys, values writer) (records []client.Record, err error) {
	size := 0
	for i, s := range sent {
		r := client.Record{Topic: topic}
		if r.Key, err = keys.bytes(s.Key); err != nil {
			return nil, about(err, "the key of records[%d]", i)
		}
		if r.Value, err = values.bytes(s.Value); err != nil {
			return nil, about(err, "the value of records[%d]", i)
		}
		size += len(r.Key) + len(r.Value)
		if size > maxEncodedBytes {
			return nil, refuse(tooLarge, "the records come to more than %d bytes; send fewer at a time", maxEncodedBytes)
		}
		records = append(records, r)
	}
	return records, nil
}

// deliver produces records, and returns the result of each. If none was written, the whole request fails: many clients check only
// the status.
func (c *call) deliver(records []client.Record) ([]v2Delivery, error) {
	all := make([]client.Delivery, len(records))
	var answered sync.WaitGroup
	answered.Add(len(records))
	for i, r := range records {
		c.client().ProduceAsync(c.Context(), r, func(d client.Delivery) {
			all[i] = d
			answered.Done()
		})
	}
	answered.Wait() // for deliveryTimeout at most
	if !slices.ContainsFunc(all, func(d client.Delivery) bool { return d.Err == nil }) {
		return nil, all[0].Err
	}
	return each(all, func(d client.Delivery) v2Delivery {
		switch {
		case d.Err == nil:
			return v2Delivery{Partition: &d.Partition, Offset: &d.Offset}
		case fault.CodeOf(d.Err).Retryable():
			return v2Delivery{Code: new(failedForNow), Error: new(d.Err.Error())}
		}
		return v2Delivery{Code: new(failed), Error: new(d.Err.Error())}
	}), nil
}
