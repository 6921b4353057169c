package broker_test

import (
	"encoding/binary"
	"hash/crc32"
	"sync"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// The places in a batch that the tests write to.
const (
	atAttributes = 21
	atLastDelta  = 23
	atMaxStamp   = 35
	atProducer   = 43
	atSequence   = 53
	atCount      = 57
)

// forged is a batch of two records that its producer has made wrongly: change writes into it, and then its
// checksum is made right.
func forged(codec record.Codec, change func(b []byte)) []byte {
	now := time.Now().UnixMilli()
	r := record.Record{TimestampMs: now, Key: []byte("key"), Value: make([]byte, 500)}
	f := frameOf(codec, r, r)
	b := f[state.FrameRoom:]
	change(b)
	binary.BigEndian.PutUint32(b[17:], crc32.Checksum(b[atAttributes:], crc32.MakeTable(crc32.Castagnoli)))
	return f
}

// Goal: nothing gets into a log that stops its readers, whatever the topic, and the error tells the client not to send it again;
// the partition takes good batches after it. Method: one batch for each kind of damage, with a right checksum, under every codec;
// then one whose checksum is wrong, which is worth another try.
func TestBrokenBatches(t *testing.T) {
	m := start(t, 1, nil)
	m.create("compacted", 1, config.KeyCleanupPolicy, "compact")
	m.create("own", 1, config.KeyTimestampType, "LogAppendTime")
	put32 := func(at int, v int32) func([]byte) {
		return func(b []byte) { binary.BigEndian.PutUint32(b[at:], uint32(v)) }
	}
	attribute := func(bits byte) func([]byte) { return func(b []byte) { b[atAttributes+1] |= bits } }
	garbage := func(b []byte) { copy(b[record.HeaderSize:], "no records at all, whatever the codec") }
	cases := map[string]struct {
		change func([]byte)
		code   fault.Code
	}{
		"garbage":           {garbage, fault.InvalidRecord},
		"more than counted": {func(b []byte) { put32(atCount, 1)(b); put32(atLastDelta, 0)(b) }, fault.InvalidRecord},
		"less than counted": {func(b []byte) { put32(atCount, 3)(b); put32(atLastDelta, 2)(b) }, fault.InvalidRecord},
		"no count":          {put32(atCount, 0), fault.InvalidRecord},
		"more than offsets": {put32(atCount, 3), fault.InvalidRecord},
		"gaps":              {put32(atLastDelta, 5), fault.InvalidRecord},
		"codec 7":           {attribute(7), fault.UnsupportedCompression},
		"control":           {attribute(0x20), fault.InvalidRecord},
		"transactional":     {attribute(0x10), fault.InvalidRecord},
		"no sequence":       {func(b []byte) { b[atProducer] = 0; put32(atSequence, -1)(b) }, fault.InvalidRecord},
	}
	for name, c := range cases {
		for codec := record.CodecNone; codec <= record.CodecZstd; codec++ {
			for _, topic := range []string{"t", "compacted", "own"} {
				a := m.send1(topic, forged(codec, c.change))
				wantCode(t, topic+", "+codec.String()+", "+name, a.Err, c.code)
				if fault.CodeOf(a.Err).Retryable() {
					t.Errorf("%s, %s: %v asks the client to try again", name, codec, a.Err)
				}
			}
		}
	}
	torn := forged(record.CodecNone, func([]byte) {})
	torn[len(torn)-1]++
	wantCode(t, "torn", m.send1("t", torn).Err, fault.CorruptRecord)
	if a := m.send1("t", forged(record.CodecLZ4, func([]byte) {})); a.Err != nil || a.Base != 0 {
		t.Errorf("after the refusals: %+v", a)
	}
}

// Goal: what a batch decompresses to is bounded, and large ones are taken all the same, several at a time.
// Method: a frame that claims a gigabyte; batches of 16 MB of zeros at once.
func TestBombs(t *testing.T) {
	m := start(t, 1, nil)
	claim := forged(record.CodecZstd, func(b []byte) {
		copy(b[record.HeaderSize:], []byte{0x28, 0xb5, 0x2f, 0xfd, 0xe0, 0, 0, 0, 0x40, 0, 0, 0, 0})
	})
	wantCode(t, "a claim", m.send1("t", claim).Err, fault.RecordTooLarge)
	zeros := record.Record{TimestampMs: time.Now().UnixMilli(), Value: make([]byte, 16<<20)}
	var all sync.WaitGroup
	for codec := record.CodecGzip; codec <= record.CodecZstd; codec++ {
		f := frameOf(codec, zeros)
		all.Go(func() { wantCode(t, codec.String(), m.send1("t", f).Err, fault.None) })
	}
	all.Wait()
}

// Goal: a header that is wrong about timestamps is put right and not rejected, as with Kafka: sarama leaves the highest one out.
// Searches by time, and readers, see what the records say. Method: batches that name none, a low and a high one, and the broker's
// time, which is not theirs to give.
func TestHeadersPutRight(t *testing.T) {
	m := start(t, 1, nil)
	at := time.Now().UnixMilli() - 1000
	for i, change := range []func(b []byte){
		func(b []byte) { binary.BigEndian.PutUint64(b[atMaxStamp:], 1<<64-1) },
		func(b []byte) { binary.BigEndian.PutUint64(b[atMaxStamp:], 5) },
		func(b []byte) { binary.BigEndian.PutUint64(b[atMaxStamp:], 1<<60) },
		func(b []byte) { b[atAttributes+1] |= 0x08 },
	} {
		if a := m.send1("t", forged(record.CodecNone, change)); a.Err != nil || a.AppendTimeMs != -1 {
			t.Fatalf("batch %d: %+v", i, a)
		}
	}
	fetched, _ := m.fetch(fetching(1, time.Minute, 0))
	a := <-fetched
	n := 0
	for _, raw := range a.Partitions[0].Batches {
		for len(raw) > 0 {
			b, rest, err := record.Next(raw)
			if err == nil {
				err = b.Check()
			}
			newest := b.MaxTimestampMs()
			if err != nil || b.LogAppendTime() || newest != b.BaseTimestampMs() || newest < at {
				t.Errorf("%s up to %d: %v", b, newest, err)
			}
			n, raw = n+1, rest
		}
	}
	if n != 4 {
		t.Errorf("%d batches", n)
	}
	q := []broker.OffsetQuery{{Topic: "t", TimestampMs: at, Epoch: record.NoEpoch}}
	l := <-once(t, func(done func([]broker.OffsetAnswer)) { m.broker.ListOffsets(broker.Who{}, q, soon(), done) })
	if l[0].Err != nil || l[0].Offset != 0 {
		t.Errorf("the search by time gives %+v", l[0])
	}
}
