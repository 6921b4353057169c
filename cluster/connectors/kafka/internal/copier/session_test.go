package copier

import (
	"maps"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
)

// modelBroker keeps a session as Kafka does. It responds with the partitions that it has not named since they were added.
type modelBroker struct {
	grants    bool
	id, epoch int32
	offsets   map[int32]int64
	told      map[int32]bool
}

func (b *modelBroker) serve(req *kmsg.FetchRequest) *kmsg.FetchResponse {
	resp := &kmsg.FetchResponse{Version: 12, Topics: []kmsg.FetchResponseTopic{{Topic: "t"}}}
	if req.SessionEpoch <= 0 {
		b.id, b.epoch, b.offsets, b.told = b.id+1, 0, map[int32]int64{}, map[int32]bool{}
	} else if req.SessionID != b.id || req.SessionEpoch != b.epoch {
		resp.ErrorCode = kerr.FetchSessionIDNotFound.Code
		return resp
	}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			b.offsets[p.Partition] = p.FetchOffset
		}
	}
	for _, t := range req.ForgottenTopics {
		delete(b.offsets, t.Partitions[0])
		delete(b.told, t.Partitions[0])
	}
	for n, offset := range b.offsets {
		if !b.told[n] {
			b.told[n], resp.Topics[0].Partitions = true, append(resp.Topics[0].Partitions, fetchedPartition{Partition: n, HighWatermark: offset})
		}
	}
	if b.epoch++; b.grants && req.SessionEpoch >= 0 {
		resp.SessionID = b.id
	}
	return resp
}

func addSlot(s *session, n int32, from record.Offset) *slot {
	one := &slot{source: mirror.Partition{Topic: "t", Number: record.Partition(n)}, from: from}
	s.add(one)
	return one
}

// Goal: the broker always fetches exactly the wanted offsets, each slot is answered, and no response reaches a slot that has changed
// since its request. Method: random changes, also while a request is in flight, with lost responses and sessions.
func TestSessionAgainstTheModel(t *testing.T) {
	eachSeed(t, 100, func(t *testing.T, seed uint64) {
		random, s, b := rand.New(rand.NewPCG(seed, 3)), newSession(), &modelBroker{grants: seed%4 > 0}
		slots, wanted, now := map[int32]*slot{}, map[int32]int64{}, time.Unix(1, 0)
		change := func() {
			for range random.IntN(3) {
				n, from := random.Int32N(6), random.Int64N(1000)
				switch one := slots[n]; {
				case one == nil:
					slots[n], wanted[n] = addSlot(&s, n, record.Offset(from)), from
				case random.IntN(2) == 0:
					s.move(one, record.Offset(from))
					one.answered, wanted[n] = true, from // only a slot that has got records moves
				default:
					s.remove(one)
					delete(slots, n)
					delete(wanted, n)
				}
			}
		}
		for range 100 {
			if change(); random.IntN(20) == 0 {
				b.id++
			}
			req, _ := s.request(now, 1<<20, 0)
			resp := b.serve(req)
			if resp.ErrorCode == 0 && !maps.Equal(b.offsets, wanted) {
				t.Fatalf("the broker fetches %v, want %v", b.offsets, wanted)
			}
			if change(); random.IntN(20) == 0 {
				s.broken()
				continue
			}
			err := s.settle(now, resp, func(one *slot, p *fetchedPartition) {
				if one != slots[p.Partition] || int64(one.from) != p.HighWatermark {
					t.Fatalf("a slot at %d gets the response for %d", one.from, p.HighWatermark)
				}
			})
			for n, one := range slots {
				if err == nil && !one.dirty && !one.answered {
					t.Fatalf("partition %d has no answer", n)
				}
			}
		}
	})
}

// Goal: a session lists only what has moved, and one that is always lost is given up for a while. Method: the requests to two brokers.
func TestSessionIsIncrementalOrGivenUp(t *testing.T) {
	s, b, now := newSession(), &modelBroker{grants: true}, time.Unix(1, 0)
	exchange := func() *kmsg.FetchRequest {
		req, _ := s.request(now, 1<<20, 0)
		_ = s.settle(now, b.serve(req), func(*slot, *fetchedPartition) {})
		return req
	}
	first := addSlot(&s, 0, 0)
	addSlot(&s, 1, 0)
	exchange()
	if req := exchange(); len(req.Topics) != 0 || req.SessionEpoch != 1 {
		t.Fatalf("an idle request is %+v", req)
	}
	s.move(first, 5)
	if req := exchange(); len(req.Topics[0].Partitions) != 1 {
		t.Fatalf("a request after one move is %+v", req)
	}
	for range 2*maxSessionLosses - 1 {
		b.id++
		exchange()
	}
	first.served = s.requests
	if req := exchange(); req.SessionEpoch != -1 || req.Topics[0].Partitions[0].Partition != 1 {
		t.Fatalf("a request without a session is %+v", req)
	}
	if now = now.Add(sessionPause); exchange().SessionEpoch != 0 {
		t.Fatal("no session is asked for again")
	}
}
