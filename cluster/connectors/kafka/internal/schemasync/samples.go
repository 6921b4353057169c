package schemasync

// A copy of the registry does not show that it is the one that the records use. So records are sampled, and their IDs are looked up
// in a snapshot that is read afterwards. To decompress every record would cost more than the rest of the mirror.
//
// Binary data can begin with a zero too. So the values of a batch count only if all look like Confluent's wire format, and so do its
// keys. What could as well be numbers, windows or hashes is doubtful, and counts only if a registry bears it out; see review.go.

import (
	"cmp"
	"context"
	"encoding/binary"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/schema"
)

const (
	sampleBytes = 64 << 10
	// tailOffsets reaches back over the transaction markers at the end of a partition.
	tailOffsets = 8
	// mostSightings bounds the IDs that are remembered of one topic.
	mostSightings = 256

	// A refresh and a promotion sample the copies. Records may be waiting meanwhile.
	partitionsInTurn = 64
	turnTime         = time.Second
	copySamplers     = 8 // of a promotion

	// A dry run samples the other cluster.
	sourceSamplers = 4
	sourceTime     = 20 * time.Second
)

// byGUID stands for any schema that a header names by its GUID, as Confluent's serializers can since 8.0.
const byGUID schema.ID = -1

// prefixBytes is the length of the zero and the ID with which Confluent's wire format begins.
const prefixBytes = 5

// numberBytes is the length of a long or a time, which begins with zeros.
const numberBytes = 8

// evidence says how far a sample shows that some bytes are an ID. The zero value is sure.
type evidence uint8

const (
	sure evidence = iota
	doubtfulKey
	doubtfulValue
)

// sampledID is an ID with its evidence.
type sampledID struct {
	id schema.ID
	evidence
}

// schemaID returns the ID with which a key or a value seems to begin.
func schemaID(b []byte) (schema.ID, bool) {
	if len(b) < prefixBytes || b[0] != 0 {
		return 0, false
	}
	id := binary.BigEndian.Uint32(b[1:])
	return schema.ID(id), 0 < id && id <= math.MaxInt32
}

// mayBeNumbers reports whether a key looks like a row of ints, longs and times, of which a later one begins with a zero too.
func mayBeNumbers(key []byte) bool {
	const intBytes = 4
	for i := intBytes; i < len(key) && len(key)%intBytes == 0; i += intBytes {
		if key[i] == 0 {
			return true
		}
	}
	return len(key) == numberBytes
}

// idCounts follows the keys or the values of a batch.
type idCounts struct {
	records map[schema.ID]int
	clear   map[schema.ID]bool // a record with the ID does not look like numbers
	first   map[schema.ID]payload
	ofKeys  bool
	other   bool // one is not in the wire format
}

func newIDCounts(ofKeys bool) idCounts {
	return idCounts{records: map[schema.ID]int{}, clear: map[schema.ID]bool{}, first: map[schema.ID]payload{}, ofKeys: ofKeys}
}

func (c *idCounts) add(b []byte, numbers bool) {
	switch id, ok := schemaID(b); {
	case b == nil:
	case !ok && len(b) == numberBytes && b[0] == 0: // a small number
	case !ok:
		c.other, c.records = true, nil
	case !c.other && (len(c.records) < mostSightings || c.records[id] > 0):
		if c.records[id]++; c.records[id] == 1 {
			c.first[id] = payloadOf(b, c.ofKeys)
		}
		c.clear[id] = c.clear[id] || !numbers
	}
}

// largeID exceeds the IDs of registries, which count from 1 or 100,001. Random bytes rarely give so little.
const largeID = 1 << 24

// addTo doubts a large ID that only one record has.
func (c *idCounts) addTo(ids map[sampledID]payload, doubt evidence) {
	for id, records := range c.records {
		if c.clear[id] && (id <= largeID || records > 1) {
			ids[sampledID{id, sure}] = c.first[id]
		} else {
			ids[sampledID{id, doubt}] = c.first[id]
		}
	}
}

func namesGUID(h record.Header) bool {
	const guidVersion = 1
	return (h.Key == "__key_schema_id" || h.Key == "__value_schema_id") && len(h.Value) > 0 && h.Value[0] == guidVersion
}

// idsOf returns the IDs that the records of a batch name, each with a payload. A batch that cannot be read has none; the copier reports it.
func idsOf(b record.Batch) map[sampledID]payload {
	var reader record.Reader
	if reader.Open(b, maxBatchBytes) != nil {
		return nil
	}
	keys, values := newIDCounts(true), newIDCounts(false)
	for r := new(record.Record); reader.Next(r); {
		if slices.ContainsFunc(r.Headers, namesGUID) {
			return map[sampledID]payload{{byGUID, sure}: {}}
		}
		keys.add(r.Key, mayBeNumbers(r.Key))
		values.add(r.Value, len(r.Value) == numberBytes)
	}
	ids := map[sampledID]payload{}
	values.addTo(ids, doubtfulValue)
	keys.addTo(ids, doubtfulKey)
	return ids
}

// sighting is where an ID was last seen.
type sighting struct {
	partition record.Partition
	offset    record.Offset
	payload   payload // until it is decoded
	dropped   bool    // there was no room for it
	misfit    bool    // the last record that was decoded does not fit the schema
}

// topicSample has the IDs of a topic that are not known to be in order.
type topicSample struct {
	id   record.TopicID
	ids  map[sampledID]sighting
	ends map[record.Partition]record.Offset // when each partition was last sampled
	room *payloadRoom
	// undecoded means that room or time was lacking for a payload. Its partition is then sampled again.
	undecoded bool
}

func (s *samples) newTopic(id record.TopicID) *topicSample {
	if s.room == nil {
		s.room = new(payloadRoom)
	}
	return &topicSample{id: id, ids: map[sampledID]sighting{}, ends: map[record.Partition]record.Offset{}, room: s.room}
}

// note keeps half of the room for sure IDs, which a topic of numbers would crowd out.
func (t *topicSample) note(id sampledID, at sighting) {
	room := mostSightings
	if id.evidence != sure {
		room /= 2
	}
	before, seen := t.ids[id]
	if !seen && len(t.ids) >= room {
		return
	}
	if at.misfit = before.misfit; !t.room.exchange(before.payload, at.payload) {
		at.payload, at.dropped = before.payload, before.payload.bytes == nil
	}
	t.ids[id] = at
}

// take reads the newest records of a partition if it has grown, and the first time its oldest too. It reports whether that worked.
func (t *topicSample) take(n record.Partition, has mirror.Range, read func(from record.Offset) mirror.Records) bool {
	if has.Err != nil {
		return false
	}
	maps.DeleteFunc(t.ids, func(_ sampledID, s sighting) bool { return s.partition == n && s.offset < has.Start })
	end, sampled := t.ends[n]
	if has.Start >= has.End || end == has.End {
		return true
	}
	starts := []record.Offset{max(has.Start, has.End-tailOffsets)}
	if !sampled && starts[0] > has.Start {
		starts = []record.Offset{has.Start, starts[0]}
	}
	for _, from := range starts {
		got := read(from)
		if got.Err != nil {
			return false
		}
		for _, b := range got.Batches {
			for id, p := range idsOf(b) {
				t.note(id, sighting{partition: n, offset: b.LastOffset(), payload: p})
			}
		}
	}
	t.ends[n] = has.End
	return true
}

// samples has a sample of each topic that is checked. The zero value is empty.
type samples struct {
	topics map[string]*topicSample
	room   *payloadRoom
	next   int // the partition whose turn it is
}

// keepChecked keeps a sample of only those topics that are mirrored and checked, and returns their partitions, the first of each first.
func (s *samples) keepChecked(env *site.Env, topics []mirror.Topic) []mirror.Partition {
	checks, kept := checkedTopics(env), map[string]*topicSample{}
	var all []mirror.Partition
	for _, t := range topics {
		if !t.Mirrored() || !checks(t.Name) {
			continue
		}
		if kept[t.Name] = s.topics[t.Name]; kept[t.Name] == nil || kept[t.Name].id != t.ID {
			kept[t.Name] = s.newTopic(t.ID)
		}
		for n := range t.Partitions {
			all = append(all, t.Partition(n))
		}
	}
	s.topics = kept
	slices.SortStableFunc(all, func(a, b mirror.Partition) int { return cmp.Compare(a.Number, b.Number) })
	return all
}

// takeCopies samples the next partitions of some topics.
func (s *samples) takeCopies(ctx context.Context, env *site.Env, topics []mirror.Topic) {
	all := s.keepChecked(env, topics)
	if len(all) == 0 {
		return
	}
	s.next %= len(all)
	parts := slices.Concat(all[s.next:], all[:s.next])[:min(len(all), partitionsInTurn)]
	ctx, cancel := context.WithTimeout(ctx, turnTime)
	defer cancel()
	for i, has := range env.Target.Logs.Ranges(ctx, parts) {
		s.takeCopy(ctx, env, parts[i], has)
		if s.next++; ctx.Err() != nil {
			return
		}
	}
}

func (s *samples) takeCopy(ctx context.Context, env *site.Env, p mirror.Partition, has mirror.Range) bool {
	return s.topics[p.Topic].take(p.Number, has, func(from record.Offset) mirror.Records {
		return env.Target.Logs.Read(ctx, []mirror.Read{{Partition: p, From: from, MaxBytes: sampleBytes}}, sampleBytes, 0)[0]
	})
}

// sampleSource samples the longest partition of each topic in the other cluster. It also returns the topics that it could not read.
func sampleSource(ctx context.Context, env *site.Env, topics []mirror.PlannedTopic) (s samples, unread []string) {
	ctx, cancel := context.WithTimeout(ctx, sourceTime)
	defer cancel()
	checks := checkedTopics(env)
	var parts []mirror.Partition
	for _, t := range topics {
		for n := 0; n < t.Partitions && checks(t.Name); n++ {
			parts = append(parts, mirror.Partition{Topic: t.Name, Number: record.Partition(n)})
		}
	}
	offsets, longest := site.ListOffsets(ctx, env.Source, parts), map[string]int{}
	length := func(i int) record.Offset { return offsets[i].Stable - offsets[i].Start }
	s.topics = map[string]*topicSample{}
	for i, p := range parts {
		if best, known := longest[p.Topic]; !known || offsets[i].Err == nil && length(i) > length(best) {
			longest[p.Topic], s.topics[p.Topic] = i, s.newTopic(record.TopicID{})
		}
	}
	names := slices.Sorted(maps.Keys(longest))
	taken := make([]bool, len(names))
	site.Each(len(names), sourceSamplers, func(i int) {
		p, o := parts[longest[names[i]]], offsets[longest[names[i]]]
		reader := site.NewReader(env.Source, p.Topic)
		taken[i] = s.topics[p.Topic].take(p.Number, mirror.Range{Start: o.Start, End: o.Stable, Err: o.Err},
			func(from record.Offset) mirror.Records { return reader.Read(ctx, p.Number, from, sampleBytes) })
	})
	for i, name := range names {
		if !taken[i] {
			unread = append(unread, name)
		}
	}
	return s, unread
}
