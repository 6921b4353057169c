package reverse

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/sitetest"
	"github.com/millstream-io/millstream/cluster/connectors/messages"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// storedSamples returns the source offsets of a partition and of a group, as the first release with mirrors has stored them.
func storedSamples(t testing.TB) (ofLog, ofGroup connect.Position) {
	text, err := os.ReadFile("../../../../../tests/stored/testdata/mirror-reverse-1.txt")
	sitetest.Must(t, err)
	words := strings.Split(strings.ReplaceAll(string(text), " {", "\n{"), "\n")
	return connect.Position{Where: words[0], Note: words[1]}, connect.Position{Where: words[2], Note: words[3]}
}

var samplePartition = mirror.Partition{Topic: "orders", ID: record.TopicID{1}, Number: 3}

// Goal: stored source offsets keep their keys and their meaning. Method: written samples, in both directions.
func TestStoredFormat(t *testing.T) {
	ofLog, ofGroup := storedSamples(t)
	sum := addToSum(0, record.Record{Key: []byte("k"), Headers: []record.Header{{Key: "h", Value: []byte{}}}})
	want := ledger{
		Marks: []mark{{100, 100}, {105, 104}}, Next: 106, Epoch: 3, Intents: []intent{{mark{107, 105}, sum, 4}},
		Producer: &producer{ID: 9, Base: 100}, Stop: foreignWrite, Missed: 2, Unproven: 1, CompleteMs: 1_800_000_000_000, Tombstones: true,
	}
	p := partition{Partition: samplePartition, ledger: want, stored: connect.Position{At: connect.Mark{4}}}
	if got := p.position(); got != (connect.Position{Where: ofLog.Where, At: connect.Mark{5}, Note: ofLog.Note}) {
		t.Errorf("the ledger is stored as %+v", got)
	}
	if got, found, err := parseLedger(ofLog.Note, samplePartition); !found || !reflect.DeepEqual(got, want) {
		t.Errorf("the ledger is read as %+v, %v", got, err)
	}
	if _, found, err := parseLedger(ofLog.Note, mirror.Partition{ID: record.TopicID{2}}); found || err != nil {
		t.Errorf("the ledger of an earlier topic counts: %v", err)
	}
	copied := copiedOffset{mark{105, 104}, messages.Hash("m"), 1}
	if got := parseCopied(ofGroup.Note, samplePartition); got == nil || *got != copied {
		t.Errorf("the group is read as %+v", got)
	}
	got := nextVersion(groupKey(samplePartition, "a/b"), connect.Position{}, groupNote{samplePartition.ID.String(), copied})
	if got.Where != ofGroup.Where || got.Note != ofGroup.Note {
		t.Errorf("the group is stored as %+v", got)
	}
	if causes := fmt.Sprint([]stopCause{foreignWrite, lostHere, lostThere}); causes != "[foreign write lost here lost there]" {
		t.Errorf("the stops are stored as %s", causes)
	}
}

func checkParsed(t *testing.T, text string) {
	if c := parseCopied(text, samplePartition); c != nil && (c.There < 0 || c.There > c.Here) {
		t.Fatalf("%q is read as %+v", text, c)
	}
	l, found, _ := parseLedger(text, samplePartition)
	if !found {
		return
	}
	for _, in := range l.Intents {
		l.resume(in.There, nil)
	}
	p := partition{Partition: samplePartition, ledger: l}
	if again, found, err := parseLedger(p.position().Note, samplePartition); !found || again.last() != l.last() {
		t.Fatalf("%q leads to a ledger that cannot be read: %v", text, err)
	}
}

// Goal: a damaged note is rejected, or leads to a usable ledger. Method: seeded changes of a sample.
func TestDamagedNotes(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	sample, _ := storedSamples(t)
	for range 5000 {
		text := []byte(sample.Note)
		for range 1 + r.IntN(3) {
			text[r.IntN(len(text))] = "0159-,\"}"[r.IntN(8)]
		}
		checkParsed(t, string(text))
	}
}

func FuzzNotes(f *testing.F) {
	ofLog, ofGroup := storedSamples(f)
	f.Add(ofLog.Note)
	f.Add(ofGroup.Note)
	f.Fuzz(checkParsed)
}

// Goal: sequences wrap like Kafka's. Method: offsets around 2³¹ after the base.
func TestSequenceWraps(t *testing.T) {
	p := producer{Base: 1 << 40}
	if last, next := p.sequence(p.Base+math.MaxInt32), p.sequence(p.Base+1<<31); last != math.MaxInt32 || next != 0 {
		t.Errorf("the sequences are %d and %d", last, next)
	}
}

// Goal: a producer is given up after sequence errors only when no earlier batch can be waiting for replication.
// Method: they repeat, after a long outage.
func TestLastingSequenceErrors(t *testing.T) {
	p := newPartition(mirror.Topic{Promotion: new(mirror.Promotion)}, 0, connect.Position{}, time.Time{})
	p.failures, p.retryAt = 100, time.Unix(1, 0)
	var now time.Time
	for writes := []write{{}}; !p.renew && p.failures < 1000; {
		now = p.retryAt
		p.take(now, writes, outcome{err: kerr.OutOfOrderSequenceNumber})
	}
	if took := now.Sub(time.Unix(1, 0)); !p.renew || took < time.Minute {
		t.Errorf("after %v the producer is renewed: %v", took, p.renew)
	}
}

// Goal: a rewind here is followed, and progress there is kept. Method: a table.
func TestDecide(t *testing.T) {
	at := func(offset record.Offset) *copiedOffset { return &copiedOffset{mark: mark{offset + 1, offset}} }
	for _, c := range []struct {
		name      string
		last, now *copiedOffset
		there     committed
		want      action
	}{
		{"a new group", nil, at(5), committed{offset: noOffset}, commit},
		{"expired there", at(5), at(5), committed{offset: noOffset}, commit},
		{"moved here", nil, at(5), committed{offset: 3}, commit},
		{"a crash after the commit", at(3), at(5), committed{offset: 5}, remember},
		{"only other metadata", nil, at(5), committed{offset: 5, metadata: 1}, commit},
		{"rewound here", at(5), at(2), committed{offset: 5}, commit},
		{"moved back", at(5), at(5), committed{offset: 9}, leave},
		{"moved back, and rewound there", at(5), at(5), committed{offset: 1}, leave},
		{"both have moved, further here", at(5), at(9), committed{offset: 7}, commit},
		{"both have moved, further there", at(5), at(7), committed{offset: 9}, conflict},
		{"further there, without a history", nil, at(7), committed{offset: 9}, conflict},
	} {
		if got := decide(c.last, *c.now, c.there); got != c.want {
			t.Errorf("%s: action %d, want %d", c.name, got, c.want)
		}
	}
}

// Goal: a group that moves through a long span does not have it read each time, and retention at its start leaves translations exact.
// Method: one span of 2,000 transactions of 9 records, and a count of the offsets that are read.
func TestTranslationOfALongSpan(t *testing.T) {
	logs := sitetest.NewLogs(t)
	sitetest.Must(t, logs.Create(t.Context(), []mirror.NewTopic{{Name: "t", Partitions: 1}})[0])
	for range 2000 {
		logs.Append("t", 0, make([]record.Record, 9)...)
		logs.Skip("t", 0, 1)
	}
	topic, _ := logs.Topic("t")
	topic.Promotion = new(mirror.Promotion)
	p := newPartition(topic, 0, connect.Position{}, time.Time{})
	p.confirm(intent{mark: mark{19_999, 18_000}})
	counting := &countingLogs{Logs: logs}
	tr := translator{counting, map[mirror.Partition][]mark{}}
	for offset := record.Offset(5); offset < 19_999; offset += 200 {
		if got, err := tr.translate(t.Context(), p, offset); err != nil || got.low != offset-offset/10 || got.high != got.low {
			t.Fatalf("offset %d is translated to %v, %v", offset, got, err)
		}
	}
	if counting.offsets > 15*20_000 {
		t.Errorf("100 translations have read %d offsets of 20,000", counting.offsets)
	}
	logs.Expire("t", 0, 5000)
	clear(tr.hints)
	if got, err := tr.translate(t.Context(), p, 6005); err != nil || got != (bounds{5405, 5405}) {
		t.Errorf("after retention the translation is %v, %v", got, err)
	}
}

// countingLogs reads little at a time.
type countingLogs struct {
	mirror.Logs
	offsets record.Offset
}

func (c *countingLogs) Read(ctx context.Context, reads []mirror.Read, _ int, wait time.Duration) []mirror.Records {
	got := c.Logs.Read(ctx, reads, 1000, wait)
	c.offsets += got[0].Next - reads[0].From
	return got
}
