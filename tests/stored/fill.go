package stored

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/record"
)

// Began is the time of the first record.
var Began = time.Date(2026, time.December, 1, 0, 0, 0, 0, time.UTC)

// Written is what a data directory holds.
type Written struct {
	Topics    []Topic
	Positions []client.GroupOffset // of the group Group
	Words     map[string]int64     // rows of PerWord; all words are of one hour

	Transacted *Transacted // nil: there was no transaction
	Streamed   *Streamed   // nil: there was no stream
	Marked     *Marked     // nil: no stream wrote subject delete markers
	Thinned    []Thinned
	Permitted  *Permitted // nil: there was no user, ACL or quota
	Registered []byte     // what the schema registry has listed, in JSON; nil: there was none

	Files map[string][]byte // those of connectors, by name

	// Only the archives of releases from 0.3.0 on have these.
	Captured *Captured
	Journals map[string]*Journal // by application
	Consumed *Consumed           // by a consumer group (KIP-848)
	Shared   *Consumed           // by a share group (KIP-932)
	Tiered   string              // the one of Topics whose older records are only in the object store
}

// Consumed is a group that has not finished its topic.
type Consumed struct {
	Group, Topic string
	Remaining    []string // the values after its committed offsets, or those that it has not acknowledged
}

// Permitted is users, ACLs and quotas: the lists of package proto/access in JSON, and the passwords by user.
type Permitted struct {
	Users, Rules, Quotas []byte
	Passwords            map[string]string
}

// Streamed is a stream and its queue, as a NATS client sees them. Each record has its value as its message id.
type Streamed struct {
	Stream, Queue string
	Subject       string            // one of the stream's
	Values        map[uint64]string // of the records that it has, by sequence
	Removed       map[uint64]string // of the records that were removed
	Floor         uint64            // of the queue
	Open          map[uint64]uint64 // the queue's unacknowledged records, by sequence: how often each was delivered
}

// Transacted is what transactions have written: each the same value to all partitions of Topic, and an offset of Group.
type Transacted struct {
	Topic, Group   string
	All, Committed []string      // values, in the order of the log
	Position       record.Offset // of the last one that was committed
	Open           string        // the transactional id whose transaction is open

	Compacted string // a topic whose only record is "new", and whose commit markers may go; or none
}

// Topic is one topic with its settings and what was acknowledged. Records are in the order in which they were sent.
type Topic struct {
	client.NewTopic
	Codec   record.Codec
	Start   record.Offset // of each partition
	Records []client.Record
}

// Group is a consumer group that has committed an offset in each partition of the first topic.
const Group = "readers"

// ObjectsDir is the folder in an archive that is its object store.
const ObjectsDir = "objects"

// BackupsDir is the folder in the archive of a release that has a backup of it.
const BackupsDir = "backups"

// Partitions is how many each topic has.
const Partitions = 2

// topics are one for each codec, with the cleanup and flush policies spread over them. Nothing ages out.
func topics() []Topic {
	all := []Topic{
		{Codec: record.CodecNone, NewTopic: client.NewTopic{Name: "plain", Configs: map[string]string{}}},
		{Codec: record.CodecGzip, NewTopic: client.NewTopic{Name: "relaxed", Configs: map[string]string{"flush.policy": "interval"}}},
		{Codec: record.CodecSnappy, NewTopic: client.NewTopic{Name: "compacted", Configs: map[string]string{"cleanup.policy": "compact"}}},
		{Codec: record.CodecLZ4, NewTopic: client.NewTopic{Name: "both", Configs: map[string]string{"cleanup.policy": "compact,delete"}}},
		{Codec: record.CodecZstd, NewTopic: client.NewTopic{Name: "trimmed", Configs: map[string]string{}}, Start: 10},
	}
	for i := range all {
		all[i].Partitions = Partitions
		all[i].Configs["retention.ms"] = "-1"
	}
	return all
}

// Fill writes everything into an empty node and returns what was acknowledged.
func Fill(ctx context.Context, m *cluster.Member) (w Written, err error) {
	for _, t := range topics() {
		if err := t.fill(ctx, m); err != nil {
			return w, fmt.Errorf("fill %s: %w", t.Name, err)
		}
		w.Topics = append(w.Topics, t)
	}
	c := m.Client()
	for p := range record.Partition(Partitions) {
		o := client.GroupOffset{Offset: record.Offset(5 + p), LeaderEpoch: record.NoEpoch, Metadata: "noted"}
		o.Topic, o.Partition = w.Topics[0].Name, p
		w.Positions = append(w.Positions, o)
	}
	if err := c.SetGroupOffsets(ctx, Group, w.Positions...); err != nil {
		return w, fmt.Errorf("commit positions: %w", err)
	}
	w.Words, err = count(ctx, m)
	return w, err
}

// fill makes the topic and writes to it: batches of several records, with every kind of key, value and header. One value is long,
// and in the topic that does not compress several are, so that the log spans several buckets.
func (t *Topic) fill(ctx context.Context, m *cluster.Member) error {
	c := m.NewClient(client.WithCompression(t.Codec), client.WithPartitioner(client.Explicit))
	defer c.Close()
	if _, err := c.CreateTopic(ctx, t.NewTopic); err != nil {
		return err
	}
	const records = 40
	var sent []*client.Future
	for i := range records {
		r := client.Record{
			Topic: t.Name, Partition: record.Partition(i % Partitions), TimestampMs: Began.UnixMilli() + int64(i),
			Key: fmt.Appendf(nil, "key %d", i%(records-8)), Value: fmt.Appendf(nil, "%s %d", t.Name, i),
			Headers: []record.Header{{Key: "n", Value: []byte{byte(i)}}, {Key: "n"}, {Key: "", Value: []byte{}}},
		}
		switch {
		case i == 1:
			r.Value, r.Headers = []byte{}, nil
		case i == 2, i%8 == 2 && t.Codec == record.CodecNone:
			r.Value = []byte(strings.Repeat("long ", 150_000))
		case i == 3 && t.Configs["cleanup.policy"] == "": // a compacted topic takes no null keys
			r.Key, r.Value = nil, nil
		}
		sent = append(sent, c.ProduceFuture(ctx, r))
		t.Records = append(t.Records, r)
	}
	for i, f := range sent {
		offset, err := f.Wait(ctx)
		if err != nil {
			return err
		}
		t.Records[i].Offset = offset
	}
	if t.Start == 0 {
		return nil
	}
	for p := range record.Partition(Partitions) {
		if _, err := c.DeleteRecords(ctx, t.Name, p, t.Start); err != nil {
			return err
		}
	}
	return nil
}

// count runs the application until it has counted some words, and ends it cleanly.
func count(ctx context.Context, m *cluster.Member) (map[string]int64, error) {
	c := m.Client()
	for _, name := range []string{Words.Name, Marks.Name, Counts.Name, Meetings.Name} {
		t := client.NewTopic{Name: name, Partitions: Partitions, Configs: map[string]string{"retention.ms": "-1"}}
		if _, err := c.CreateTopic(ctx, t); err != nil {
			return nil, err
		}
	}
	counted := make(map[string]int64)
	text := strings.Fields("the cat and the dog and the end")
	for i, word := range text {
		r, err := client.Encode(Words, word, word)
		if err != nil {
			return nil, err
		}
		r.TimestampMs = Began.UnixMilli() + int64(i)
		if _, err := c.Produce(ctx, r); err != nil {
			return nil, err
		}
		counted[word]++
	}
	running, stop, err := Run(ctx, m)
	if err != nil {
		return nil, err
	}
	if _, err = Read(running, c, Counts.Name, len(text)); err != nil {
		err = errors.Join(err, context.Cause(running))
	}
	return counted, errors.Join(err, stop())
}

// Read returns the records of a topic from its start on, n of them or more, as soon as they are there.
func Read(ctx context.Context, c *client.Client, topic string, n int) ([]client.Record, error) {
	k := c.Consumer()
	defer k.Close()
	if err := k.Assign(ctx, topic, client.FromEarliest()); err != nil {
		return nil, err
	}
	var all []client.Record
	for len(all) < n {
		got, err := k.Poll(ctx)
		if err != nil {
			return all, fmt.Errorf("%d of %d records of %s: %w", len(all), n, topic, err)
		}
		for _, r := range got {
			all = append(all, r.Clone())
		}
	}
	return all, nil
}

// FirstValue reads the oldest record of a topic with one partition.
func FirstValue(ctx context.Context, c *client.Client, topic string) (string, error) {
	k := c.Consumer()
	defer k.Close()
	err := k.Assign(ctx, topic, client.FromEarliest())
	for err == nil {
		records, failed := k.Poll(ctx)
		if err = failed; len(records) > 0 {
			return string(records[0].Value), err
		}
	}
	return "", err
}
