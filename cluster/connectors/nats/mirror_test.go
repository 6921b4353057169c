package nats

import (
	"context"
	"encoding/json"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	natsgo "github.com/nats-io/nats.go"

	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

// randomStream returns the offsets of a stream whose density changes, and its end.
func randomStream(random *rand.Rand, longestGap int) (offsets []record.Offset, end record.Offset) {
	for range random.IntN(6) {
		gap := []int{1, 1, 3, 100, longestGap}[random.IntN(5)]
		for range random.IntN(400) {
			end += record.Offset(random.IntN(gap))
			offsets, end = append(offsets, end), end+1
		}
	}
	return offsets, end + record.Offset(random.IntN(3))
}

// Goal: pages have each message once, within their budget, and gaps cost few requests. Method: seeded streams, and a source that now and
// then finds its responses too large.
func TestPagesHaveEachMessage(t *testing.T) {
	var messages, requests int
	for seed := range uint64(100) {
		random := rand.New(rand.NewPCG(seed, 0))
		want, end := randomStream(random, 1<<40)
		p := pager{budget: []int{5, pageBytes}[seed%2]}
		p.next = func(_ context.Context, offsets []record.Offset) (found []*message, _ error) {
			if len(offsets) > 1 && random.IntN(50) == 0 {
				return nil, errTooMuch
			}
			for _, o := range offsets {
				at, _ := slices.BinarySearch(want, o)
				found, requests = append(found, &message{Subject: "a", Sequence: uint64(append(want, end)[at]) + 1}), requests+1
			}
			return found, nil
		}
		var got []record.Offset
		for from := record.Offset(0); from < end; {
			page, err := p.read(t.Context(), from, end)
			if err != nil || page.to <= from || page.to > end || page.bytes > p.budget {
				t.Fatalf("seed %d: from %d: %+v, %v", seed, from, page, err)
			}
			for _, m := range page.messages {
				got = append(got, m.offset())
			}
			from = page.to
		}
		if messages += len(want); !slices.Equal(got, want) {
			t.Fatalf("seed %d: got %d messages of %d", seed, len(got), len(want))
		}
	}
	if requests > 6*messages {
		t.Errorf("%d requests for %d messages", requests, messages)
	}
}

// alignedStream is the copy of a stream, and lists at most three lacking offsets at a time.
type alignedStream struct {
	mirror.Streams
	has map[record.Offset]bool
}

func (s alignedStream) Align(_ context.Context, _ mirror.Topic, a stream.Align) (stream.Removed, error) {
	kept, lacking := map[record.Offset]bool{}, &stream.Lacking{}
	for _, span := range a.Kept {
		for o := span.From; o < span.To; o++ {
			if kept[o] = true; !s.has[o] {
				lacking.Records, lacking.Offsets = lacking.Records+1, append(lacking.Offsets, o)[:min(lacking.Records+1, 3)]
			}
		}
	}
	for o := range s.has {
		if o >= a.From && o < a.To && !kept[o] {
			delete(s.has, o)
		}
	}
	return stream.Removed{Lacking: lacking}, nil
}

// Goal: the copy keeps only what the original has, and all that it lacks is named. Method: seeded streams, of which the
// copy has every offset but a few. A wrong count is the control.
func TestKeepsWhatTheOriginalHas(t *testing.T) {
	for seed := range uint64(20) {
		random := rand.New(rand.NewPCG(seed, 1))
		offsets, end := randomStream(random, 2)
		if len(offsets) == 0 {
			continue
		}
		o, here := &original{}, alignedStream{has: map[record.Offset]bool{}}
		o.State.FirstSeq, o.State.LastSeq, o.State.Msgs = uint64(offsets[0])+1, uint64(end), uint64(len(offsets))
		var lacks, named []record.Offset
		for at := range end {
			_, there := slices.BinarySearch(offsets, at)
			if !there && at > offsets[0] {
				o.State.Deleted = append(o.State.Deleted, uint64(at)+1)
			}
			if there && random.IntN(50) == 0 {
				lacks = append(lacks, at)
			} else {
				here.has[at] = true
			}
		}
		kept, ok := keptSpans(o, end)
		c := streamCopy{site: &site{target: mirror.Target{Streams: here}}}
		err := c.keep(t.Context(), stream.Align{Span: stream.Span{To: end}, Kept: kept}, func(some []record.Offset) error {
			named = append(named, some...)
			return nil
		})
		if !ok || err != nil || !slices.Equal(named, lacks) || len(here.has) != len(offsets)-len(lacks) {
			t.Fatalf("seed %d: %t, %v; it has %d of %d, and lacks %v, not %v", seed, ok, err, len(here.has), len(offsets), lacks, named)
		}
		o.State.Msgs++
		if _, ok := keptSpans(o, end); ok {
			t.Fatalf("seed %d: a wrong count is accepted", seed)
		}
	}
}

// Goal: a message is copied, and counts as equal, only if nats.go shows the same headers on both sides. Method: blocks with blanks and
// other bytes that a block here cannot hold.
func TestHeadersAsClientsSeeThem(t *testing.T) {
	for line, copied := range map[string]bool{
		"A:1": true, "A:  \t1": true, "A: 1  ": true, "A:": true, ": 1": true, "A: ä%20": true, "A B: 1": false, "Ä: 1": false, "A: 1\r2": false,
	} {
		m := &message{Subject: "a", Header: []byte("NATS/1.0\r\n" + line + "\r\nZ: z\r\n\r\n")}
		stored := record.Record{Key: []byte("a"), TimestampMs: m.Time.UnixMilli()}
		stored.Headers, _ = nats.ParseHeader(m.Header, nil)
		there, _ := natsgo.DecodeHeadersMsg(m.Header)
		here, _ := natsgo.DecodeHeadersMsg(nats.AppendHeader(nil, stored.Headers))
		_, err := recordOf(m, "", false)
		if (err == nil) != copied || same(m, &stored, "") != copied || reflect.DeepEqual(there, here) != copied {
			t.Errorf("%q is %q here, and equal is %t: %v", there, here, same(m, &stored, ""), err)
		}
	}
}

// Goal: whatever the source responds, a message that is copied comes back the same, and no other is taken for it.
func FuzzSourceResponses(f *testing.F) {
	f.Add([]byte(`{"message":{"subject":"a.%41","seq":3,"hdrs":"TkFUUy8xLjANCkE6IDENCg0K","data":"eA==","time":"2020-01-01T00:00:00Z"}}`))
	f.Add([]byte(`{"config":{"name":"s","mirror":{"name":"m"},"x":1},"state":{"messages":2,"first_seq":1,"last_seq":3,"deleted":[2]}}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		if o := new(original); json.Unmarshal(body, o) == nil && o.read("s") == nil {
			keptSpans(o, o.end())
		}
		m, _ := readMessage(body, 0)
		if m == nil {
			return
		}
		if r, err := recordOf(m, "a.", true); err == nil {
			equal := same(m, &r, "a.")
			if r.Value = append(r.Value, 0); !equal || same(m, &r, "a.") {
				t.Fatalf("%+v is stored as %+v", m, r)
			}
		}
	})
}
