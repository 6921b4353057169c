package streams

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

// headerBytes is added to the source topic's max.message.bytes when a dead letter topic is created, to leave room for headers.
const headerBytes = 8 << 10

// headerNames are the keys of the headers that say where a dead letter comes from.
type headerNames struct{ topic, partition, offset, owner, deliveries, reason string }

var queueHeaders = headerNames{
	topic: record.HeaderDeadTopic, partition: record.HeaderDeadPartition, offset: record.HeaderDeadOffset,
	owner: record.HeaderDeadQueue, deliveries: record.HeaderDeadDeliveries, reason: record.HeaderDeadReason,
}

// deadLetterWriter writes the dead letters of one stream.Bury, as many at a time as one read returns. After an error some may
// have been written, and are written again. One goroutine uses it at a time.
type deadLetterWriter struct {
	c        *Config
	from     broker.LocalReplica
	bury     stream.Bury // with the dead letters that are left
	deadline time.Time
	done     func(error)
}

// begin creates the topic if it is missing and the node may create topics.
func (b *deadLetterWriter) begin() {
	if b.bury.ShareGroup != "" {
		b.beginShare()
		return
	}
	table := b.c.Table()
	if table.Topics[b.bury.Topic] != nil {
		b.next()
		return
	}
	if !b.c.CreateTopics {
		b.end(fault.New(fault.UnknownTopicOrPartition, "it is missing, and with Config.OnlyKnownTopics the node creates no topics: create it"))
		return
	}
	size := b.from.Topic().Config.MaxMessageBytes
	if t := table.ByID[b.from.Partition().Topic]; t != nil {
		size = t.Config.MaxMessageBytes
	}
	most := strconv.Itoa(min(size+headerBytes, config.MaxMaxMessageBytes))
	topic := broker.NewTopic{Name: b.bury.Topic, Partitions: 1, Replicas: -1, Configs: map[string]*string{config.KeyMaxMessageBytes: &most}}
	b.c.Cluster.CreateTopics(broker.Who{}, []broker.NewTopic{topic}, false, b.deadline, func(made []broker.CreatedTopic) {
		if err := made[0].Err; err != nil && fault.CodeOf(err) != fault.TopicAlreadyExists {
			b.end(err)
			return
		}
		b.next()
	})
}

func (b *deadLetterWriter) end(err error) {
	if err != nil {
		err = fault.New(fault.CodeOf(err), "write dead letters to topic %q: %w", b.bury.Topic, err)
	}
	b.done(err)
}

// next reads some records and writes their dead letters.
func (b *deadLetterWriter) next() {
	if len(b.bury.Letters) == 0 {
		b.end(nil)
		return
	}
	offsets := make([]record.Offset, len(b.bury.Letters))
	for i, l := range b.bury.Letters {
		offsets[i] = l.Offset
	}
	b.c.Broker.ReadRecords(b.from.Partition(), offsets, func(records []record.Record, left int, err error) {
		to := b.c.Table().Topics[b.bury.Topic]
		if to == nil {
			b.end(fault.New(fault.LeaderNotAvailable, "this node does not know the topic yet"))
			return
		}
		read := b.bury.Letters[:len(offsets)-left]
		var letters []record.Record
		for _, l := range read {
			if len(records) > 0 && records[0].Offset == l.Offset {
				letters, records = append(letters, b.letter(to, l, records[0], "")), records[1:]
			} else if b.bury.ShareGroup != "" {
				letters = append(letters, b.letter(to, l, record.Record{}, "it is no longer in the log"))
			}
		}
		b.bury.Letters = b.bury.Letters[len(read):]
		if fault.CodeOf(err) == fault.CorruptRecord { // it will never be read
			letters = append(letters, b.letter(to, b.bury.Letters[0], record.Record{}, "it is damaged"))
			b.bury.Letters, err = b.bury.Letters[1:], nil
		}
		if err != nil {
			b.end(err)
			return
		}
		b.write(to, letters)
	})
}

// letter copies a record. If the topic would always reject the copy, the dead letter only says where the record was and why it is
// left out: one record must not block its queue for ever.
func (b *deadLetterWriter) letter(to *placement.Topic, l stream.Letter, r record.Record, leftOut string) record.Record {
	reason, names, owner := l.Reason, queueHeaders, b.bury.Queue
	if b.bury.ShareGroup != "" {
		reason, names, owner = cmp.Or(shareMessages[reason], reason), shareHeaders, b.bury.ShareGroup
	}
	if leftOut != "" {
		reason = strings.TrimSpace(fmt.Sprintf("%s (the record is left out: %s)", reason, leftOut))
		r = record.Record{Value: []byte{}}
		b.c.Logger.Warn("dead letter without its record", "topic", b.from.Topic().Name, "partition", b.from.Partition().Partition,
			"offset", l.Offset, "queue", b.bury.Queue, "err", leftOut)
	}
	out := record.Record{TimestampMs: b.c.wall().UnixMilli(), Key: r.Key, Value: r.Value}
	if out.Key == nil && to.Config.Compact {
		out.Key = fmt.Appendf(nil, "%s/%d", b.from.Name(), l.Offset)
		if out.Value == nil && b.bury.ShareGroup != "" {
			out.Value = []byte{} // compaction would remove a tombstone
		}
	}
	out.Headers = append(slices.DeleteFunc(slices.Clone(r.Headers), isSourceOnly),
		record.Header{Key: names.topic, Value: []byte(b.from.Topic().Name)},
		record.Header{Key: names.partition, Value: strconv.AppendInt(nil, int64(b.from.Partition().Partition), 10)},
		record.Header{Key: names.offset, Value: strconv.AppendInt(nil, int64(l.Offset), 10)},
		record.Header{Key: names.owner, Value: []byte(owner)},
		record.Header{Key: names.deliveries, Value: strconv.AppendInt(nil, int64(l.Deliveries), 10)},
		record.Header{Key: names.reason, Value: []byte(reason)})
	if n := record.HeaderSize + record.RecordSize(&out); n > to.Config.MaxMessageBytes && leftOut == "" {
		return b.letter(to, l, r, fmt.Sprintf("its %d bytes are over max.message.bytes=%d", n, to.Config.MaxMessageBytes))
	}
	return out
}

// isSourceOnly reports whether a header applies to the source topic only, and would do harm in another.
func isSourceOnly(h record.Header) bool {
	switch h.Key {
	case record.HeaderDelay, record.HeaderTTL, nats.HeaderTTL, nats.HeaderMsgID, nats.HeaderRollup:
		return true
	}
	return strings.HasPrefix(h.Key, "Nats-Expected-") || strings.HasPrefix(h.Key, "Millstream-Dead-") ||
		strings.HasPrefix(h.Key, "__dlq.errors.")
}

// write produces dead letters, each to the partition of its key, and continues when all are acknowledged.
func (b *deadLetterWriter) write(to *placement.Topic, letters []record.Record) {
	produces, err := b.batches(to, letters)
	if err != nil {
		b.end(err)
		return
	}
	var mu sync.Mutex
	left := len(produces) + 1
	answered := func(a broker.Produced) {
		mu.Lock()
		left, err = left-1, cmp.Or(err, a.Err)
		last, err := left == 0, err
		mu.Unlock()
		if last && err != nil {
			b.end(err)
		} else if last {
			b.next()
		}
	}
	for _, p := range produces {
		b.c.Cluster.Produce(p, answered)
	}
	answered(broker.Produced{})
}

// batches packs dead letters into batches that fit their topic. Those without a key stay together.
func (b *deadLetterWriter) batches(to *placement.Topic, letters []record.Record) (out []broker.Produce, err error) {
	shares := map[record.Partition][]*record.Record{}
	for i := range letters {
		p := b.from.Partition().Partition % record.Partition(len(to.Partitions))
		if key := letters[i].Key; key != nil {
			p = record.PartitionFor(key, len(to.Partitions))
		}
		shares[p] = append(shares[p], &letters[i])
	}
	var batch record.Builder
	for _, p := range slices.Sorted(maps.Keys(shares)) {
		for i, r := range shares[p] {
			if err := batch.Append(r); err != nil {
				return nil, err
			}
			if rest := shares[p][i+1:]; len(rest) > 0 && batch.Size()+record.RecordSize(rest[0]) <= to.Config.MaxMessageBytes {
				continue
			}
			frame, err := batch.Build(broker.FrameRoom, record.CodecNone)
			if err != nil {
				return nil, err
			}
			out = append(out, broker.Produce{TopicID: to.ID, Partition: p, Acks: -1, Frame: frame, Deadline: b.deadline})
			batch.Reset()
		}
	}
	return out, nil
}
