package relay

import (
	"bytes"
	"reflect"
	"testing"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/query"
)

var noon = time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)

func at() time.Time { return noon }

// messages are one of each that has a codec of its own, with everything in it.
func messages() []any {
	who := broker.Who{ClientID: "c", Remote: "10.0.0.1:1"}
	itemError := fault.New(fault.NotLeader, "replica 2 does not lead").WithHint("retry")
	frame := append(make([]byte, broker.FrameRoom), "records"...)
	get := query.Get{
		Target: query.Target{App: "a", Store: "s", Kind: plan.StoreWindow, KeyFormat: "string", ValueFormat: "json"},
		Row:    []byte("row\xff"), Owner: []byte("key"), Partition: query.AnyPartition,
	}
	return append(streamMessages(), []any{
		produce{broker.Produce{
			Who: who, Topic: "t", TopicID: record.TopicID{1, 15: 2}, Partition: 3, Acks: -1, Frame: frame, Deadline: noon.Add(time.Second),
		}},
		produceWithin{produce{broker.Produce{Who: who, Topic: "t", Frame: frame, Deadline: noon, TransactionalID: "txn", Enlist: true}}},
		copyBatches{broker.Copy{
			Who: who, Partition: record.TopicPartition{Topic: record.TopicID{1}, Partition: 3}, End: 1 << 40, Frame: frame, Deadline: noon,
		}},
		trimCopy{broker.TrimCopy{Who: who, Partition: record.TopicPartition{Topic: record.TopicID{1}, Partition: 3}, Start: 1 << 40}},
		fetch{call{2, 1}, broker.Fetch{Deadline: noon, ReadCommitted: true, ListAborted: true}},
		broker.Fetched{Partitions: []broker.FetchedPartition{
			{}, {Batches: [][]byte{[]byte("one")}, Aborted: []record.Aborted{{Producer: 7, First: 1, Last: 1 << 40}, {First: 2, Last: 3}}},
		}},
		broker.Fetched{Partitions: []broker.FetchedPartition{{Pending: true}, {}, {HighWatermark: 9, Pending: true, Err: itemError}}},
		broker.Produced{Base: 1 << 40, LogStart: 7, AppendTimeMs: -1},
		broker.Produced{Base: -1, LogStart: -1, AppendTimeMs: -1, Err: itemError, Records: []broker.BadRecord{{Index: 4, Message: "no key"}}},
		fetch{call{2, 1 << 63}, broker.Fetch{
			Who: who, MinBytes: 1, MaxBytes: 1 << 20, Deadline: noon.Add(-time.Second), ReadCommitted: true,
			Partitions: []broker.FetchPartition{
				{Topic: "t", TopicID: record.TopicID{5}, Partition: 1, From: 1 << 33, Epoch: record.NoEpoch, LastEpoch: 3, MaxBytes: 9}, {},
			},
		}},
		broker.Fetched{Partitions: []broker.FetchedPartition{
			{HighWatermark: 10, LastStable: 9, LogStart: 1, Batches: [][]byte{[]byte("one"), []byte("two!")}},
			{HighWatermark: -1, LastStable: -1, LogStart: -1, Err: itemError},
			{Diverging: &broker.EpochEnd{Epoch: 2, End: 5}},
			{Batches: [][]byte{[]byte("three")}},
		}},
		heartbeat{who, "g", noon.Add(time.Minute), group.Heartbeat{Who: group.Identity{ID: "m", Instance: "i"}, Generation: 8}},
		queryRow{who, get, noon.Add(time.Second)},
		queryRows{who, []query.Get{get, {Target: get.Target, Row: []byte{}, Owner: []byte("other"), Partition: 3}}, noon},
		rowAnswers{[]query.Answer{{Got: query.Got{Value: []byte("value"), Found: true}}, {Index: 1, Err: itemError}}},
		query.Got{Value: []byte("value"), Found: true, Partition: 2, Window: time.Hour},
		query.Got{Partition: 1},
	}...)
}

// codecOf finds the codec of a message, and what it writes without the room in front.
func codecOf(t testing.TB, m any) (actors.Codec, []byte) {
	for _, c := range Codecs(at) {
		if reflect.TypeOf(c.Type) == reflect.TypeOf(m) {
			b, err := c.Encode(m)
			if err != nil {
				t.Fatalf("encode %T: %v", m, err)
			}
			if c.Bulk {
				b = b[actors.LetterRoom:]
			}
			return c, b
		}
	}
	t.Fatalf("%T has no codec", m)
	return actors.Codec{}, nil
}

// Goal: the messages that nodes exchange often arrive as they were, and what is cut short is rejected. Method: one of each, whole
// and at every shorter length.
func TestCodecs(t *testing.T) {
	for _, m := range messages() {
		c, b := codecOf(t, m)
		got, err := c.Decode(bytes.Clone(b))
		if f, ok := got.(broker.Fetched); ok {
			f.Release()
			f.Release = nil
			got = f
		}
		if err != nil || !reflect.DeepEqual(got, m) {
			t.Errorf("%T: got %+v, %v, want %+v", m, got, err, m)
		}
		whole := b
		switch m := m.(type) {
		case produce, produceWithin, produceIf, copyBatches, trimCopy:
			continue // neither its records nor a Protobuf message have a length of their own
		case broker.Fetched: // without its aborted transactions it is the message of earlier builds
			for i := range m.Partitions {
				m.Partitions[i].Aborted = nil
			}
			_, whole = codecOf(t, m)
		}
		for n := range b {
			if _, err := c.Decode(bytes.Clone(b[:n])); err == nil && n != len(whole) {
				t.Errorf("%T: %d of %d bytes were read", m, n, len(b))
			}
		}
	}
}

// Goal: records are copied once on each side. Method: the allocations for a large produce and a large response, and whose memory
// the records are in after reading them.
func TestCopies(t *testing.T) {
	const size = 1 << 20
	for _, m := range []any{
		produce{broker.Produce{Topic: "t", Frame: make([]byte, size)}},
		broker.Fetched{Partitions: []broker.FetchedPartition{{Batches: [][]byte{make([]byte, size/2), make([]byte, size/2)}}}},
	} {
		c, b := codecOf(t, m)
		n := testing.AllocsPerRun(10, func() {
			if _, err := c.Encode(m); err != nil {
				t.Fatal(err)
			}
		})
		if n > 2 || cap(b) > size*5/4 { // the message, and what holds it
			t.Errorf("encode %T: %v allocations, the last of %d bytes for %d", m, n, cap(b), size)
		}
		got, err := c.Decode(b)
		if err != nil {
			t.Fatal(err)
		}
		first := func() []byte {
			if p, ok := got.(produce); ok {
				return p.Frame
			}
			return got.(broker.Fetched).Partitions[0].Batches[0]
		}()
		b[len(b)-size]++
		if first[0] != 1 {
			t.Errorf("decode %T: the records were copied", m)
		}
	}
}

// Goal: no bytes of another node bring this one down. Method: messages as they are made here, changed by the fuzzer, to the
// codecs with an encoding of their own and to those of plain structs.
func FuzzDecode(f *testing.F) {
	codecs := Codecs(at)
	for _, m := range messages() {
		c, b := codecOf(f, m)
		f.Add(c.Number, b)
	}
	for _, c := range codecs[5:] {
		b, err := c.Encode(c.Type)
		if err != nil {
			f.Fatal(err)
		}
		if c.Bulk {
			b = b[actors.LetterRoom:]
		}
		f.Add(c.Number, b)
	}
	f.Fuzz(func(t *testing.T, number uint32, b []byte) {
		for _, c := range codecs {
			if c.Number != number {
				continue
			}
			m, err := c.Decode(bytes.Clone(b))
			if err != nil {
				continue
			}
			if _, err := c.Encode(m); err != nil {
				t.Errorf("%T was read and cannot be written: %v", m, err)
			}
		}
	})
}
