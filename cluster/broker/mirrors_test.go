package broker_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// mirrored is a node with one partition of the mirrored topic t.
type mirrored struct {
	*member
	log record.TopicPartition
}

func startMirrored(t *testing.T, set func(*member), settings ...string) mirrored {
	m := start(t, 0, set)
	n := meta.NewTopic{
		Name: "t", Origin: placement.Origin{Mirror: "old"}, Wanted: placement.Wanted{Partitions: 1, Replicas: 1}, Settings: map[string]*string{},
	}
	for i := 0; i < len(settings); i += 2 {
		n.Settings[settings[i]] = &settings[i+1]
	}
	if err := (<-once(t, func(done func([]error)) { m.broker.CreateMirrored([]meta.NewTopic{n}, soon(), done) }))[0]; err != nil {
		t.Fatal(err)
	}
	id := m.table.Load().Topics["t"].ID
	m.awaitUp(id, 1)
	return mirrored{m, record.TopicPartition{Topic: id}}
}

func (m mirrored) copy(end record.Offset, batches ...[]byte) error {
	c := broker.Copy{Partition: m.log, End: end, Frame: append(make([]byte, broker.FrameRoom), slices.Concat(batches...)...), Deadline: soon()}
	return (<-once(m.t, func(done func(broker.Produced)) { m.broker.Copy(c, done) })).Err
}

func (m mirrored) trimCopy(start record.Offset) error {
	q := broker.TrimCopy{Partition: m.log, Start: start, Deadline: soon()}
	return (<-once(m.t, func(done func(broker.Produced)) { m.broker.TrimCopy(q, done) })).Err
}

func (m mirrored) change(c meta.MirrorChange) {
	m.t.Helper()
	changes := []meta.TopicChange{{Topic: "t", AsMirror: m.log.Topic, Mirror: &c}}
	wantCode(m.t, "the change", (<-once(m.t, func(done func([]error)) { m.broker.AlterMirrored(changes, soon(), done) }))[0], fault.None)
}

func (m mirrored) fetchFrom(offset record.Offset) broker.FetchedPartition {
	return m.fetchAs(caller.Local("task"), offset)
}

func (m mirrored) fetchAs(who broker.Who, offset record.Offset) broker.FetchedPartition {
	f := fetching(0, 0, offset)
	f.Who = who
	answer, _ := m.fetch(f)
	return (<-answer).Partitions[0]
}

// compacted is a batch of ten offsets, of which 2 and 7 have records, without keys and with timestamps of the year 2100.
func compacted(t *testing.T, base record.Offset, codec record.Codec, valueBytes int) record.Batch {
	var b record.Builder
	for i := range int64(10) {
		if err := b.Append(&record.Record{TimestampMs: 4_102_444_800_000 + i, Value: make([]byte, valueBytes)}); err != nil {
			t.Fatal(err)
		}
	}
	whole, err := b.Build(0, codec)
	if err != nil {
		t.Fatal(err)
	}
	left, _, err := new(record.Filter).Append(nil, whole, 0, func(r record.Record) bool { return r.Offset%5 == 2 })
	if err != nil {
		t.Fatal(err)
	}
	record.Batch(left).SetBaseOffset(base)
	return left
}

// Goal: copies are held to what readers and the node need, and not to the settings for producers. Method: batches with gaps in every
// codec that break those settings, and one for each fault.
func TestAdmitCopy(t *testing.T) {
	m := startMirrored(t, func(m *member) { m.decompressed = 5 << 20 }, "max.message.bytes", "1024", "cleanup.policy", "compact")
	end := record.Offset(0)
	for _, codec := range []record.Codec{record.CodecNone, record.CodecGzip, record.CodecSnappy, record.CodecLZ4, record.CodecZstd} {
		b := compacted(t, end+5, codec, 2000)
		wantCode(t, codec.String(), m.copy(end, b), fault.None)
		if got := m.fetchFrom(end); got.Err != nil || !bytes.Equal(got.Batches[0][16:], b[16:]) || !equal(offsets(t, got), end+5) {
			t.Errorf("%s: the batch has changed (%v)", codec, got.Err)
		}
		end += 15
	}
	flipped, unreadable, old := compacted(t, end, 0, 9), compacted(t, end, 0, 9), compacted(t, end, 0, 9)
	flipped[70] ^= 1
	unreadable[record.HeaderSize] += 2 // the length of the first record
	binary.BigEndian.PutUint32(unreadable[17:], crc32.Checksum(unreadable[21:], crc32.MakeTable(crc32.Castagnoli)))
	old[16] = 1
	for code, b := range map[fault.Code]record.Batch{
		fault.CorruptRecord: flipped, fault.InvalidRecord: unreadable, fault.UnsupportedFormat: old,
		fault.RecordTooLarge: compacted(t, end, record.CodecZstd, 3<<20), fault.RecordListTooLarge: compacted(t, end, 0, 5<<20),
	} {
		err := m.copy(end, b)
		if wantCode(t, "a bad batch", err, code); code != fault.RecordListTooLarge && !strings.Contains(fmt.Sprint(err), fmt.Sprint(end)) {
			t.Errorf("%v does not name the offset", err)
		}
	}
	wantCode(t, "no batch", m.copy(end), fault.InvalidRecord)
	m.full.Store(true)
	wantCode(t, "a full disk", m.copy(end, compacted(t, end, 0, 1)), fault.DiskFull)
	m.full.Store(false)

	understated := compacted(t, end, 0, 1)
	understated.StampCreateTime(-1)
	wantCode(t, "a header without a time", m.copy(end, understated), fault.None)
	if got := record.Batch(m.fetchFrom(end).Batches[0]).MaxTimestampMs(); got != 4_102_444_800_007 {
		t.Errorf("its header says %d", got)
	}
	wantCode(t, "a trim of a compacted topic", m.trimCopy(15), fault.None)
	m.log.Topic = m.create("ordinary", 1)
	wantCode(t, "an ordinary topic", m.copy(0, compacted(t, 0, 0, 1)), fault.InvalidTopic)
	wantCode(t, "its trim", m.trimCopy(0), fault.InvalidTopic)
}

// Goal: a leader whose table lags neither takes copies after a promotion's fence, nor makes producers give up. Method: requests of both
// between the fence and the change of the table, for a promotion that is given up and for one that ends.
func TestBetweenFenceAndPromotion(t *testing.T) {
	m := startMirrored(t, nil)
	produce := func() error { return (<-m.send(broker.Produce{Topic: "t", Acks: -1, Frame: frame(1)})).Err }
	commit := broker.Mark{PartitionName: broker.PartitionName{Topic: "t"}, Marker: record.Marker{Producer: 7, Commit: true}, Deadline: soon()}
	mark := func() error { return <-once(t, func(done func(error)) { m.broker.Mark(commit, done) }) }
	wantCode(t, "a producer", produce(), fault.PolicyViolation)
	wantCode(t, "a marker", mark(), fault.None)
	wantCode(t, "a task's fence", m.fence("t", 7, 1).Err, fault.PolicyViolation)
	wantCode(t, "a fence of a later epoch", m.fence("t", partition.MirrorProducer, 2).Err, fault.LeaderNotAvailable)
	for epoch := range record.ProducerEpoch(2) {
		end := 10 * record.Offset(epoch+1)
		wantCode(t, "a copy", m.copy(end-10, compacted(t, end-10, 0, 1)), fault.None)
		if a := m.fence("t", partition.MirrorProducer, epoch+1); a.Err != nil || a.End != end {
			t.Fatalf("%+v", a)
		}
		wantCode(t, "a fenced copy", m.copy(end, compacted(t, end, 0, 1)), fault.ProducerFenced)
		wantCode(t, "a fenced trim", m.trimCopy(end), fault.ProducerFenced)
		wantCode(t, "a producer after the fence", produce(), fault.LeaderNotAvailable)
		wantCode(t, "a marker after the fence", mark(), fault.LeaderNotAvailable)
		if epoch == 0 {
			m.change(meta.MirrorChange{Resume: true})
			wantCode(t, "a producer after it was given up", produce(), fault.PolicyViolation)
		}
	}
	lagging := m.table.Load()
	m.change(meta.MirrorChange{Epoch: 1, Promote: &placement.Promotion{Cut: []record.Offset{20}}})
	if at := m.put(0, 1); at != 20 {
		t.Errorf("the first local record has offset %d", at)
	}
	wantCode(t, "a copy after the promotion", m.copy(21, compacted(t, 21, 0, 1)), fault.InvalidTopic)
	m.table.Store(lagging)
	wantCode(t, "a copy with the right end and an old table", m.copy(21, compacted(t, 21, 0, 1)), fault.ProducerFenced)
}

// Goal: a task at offset 0 is led to the first copied offset, and told of any real loss; a client is always told. Method: fetches after the
// first trim, and after a later one.
func TestStepToFirstCopied(t *testing.T) {
	const first = 1 << 33
	m := startMirrored(t, nil)
	m.change(meta.MirrorChange{Firsts: map[record.Partition]record.Offset{0: first}})
	wantCode(t, "the copy", m.copy(0, compacted(t, first, 0, 1)), fault.None)
	wantCode(t, "the first trim", m.trimCopy(first), fault.None)
	got := m.fetchFrom(0)
	if !equal(offsets(t, got), first-1) {
		t.Fatalf("%+v", got)
	}
	if b := record.Batch(got.Batches[0]); b.Check() != nil || b.Count() != 0 || b.LastOffset() != first-1 || got.LogStart != first {
		t.Errorf("%s, %v", b, b.Check())
	}
	wantCode(t, "a client", m.fetchAs(broker.Who{Remote: "127.0.0.1:5000"}, 0).Err, fault.OffsetOutOfRange)
	wantCode(t, "an offset from the other cluster", m.fetchFrom(5).Err, fault.OffsetOutOfRange)
	wantCode(t, "a later trim", m.trimCopy(first+3), fault.None)
	wantCode(t, "offset 0 then", m.fetchFrom(0).Err, fault.OffsetOutOfRange)
}
