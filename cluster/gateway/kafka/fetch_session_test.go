package kafka

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// sessionClient is a reader of topic "t" that keeps a session by hand.
type sessionClient struct {
	*raw
	version   int16
	topic     record.TopicID
	id, epoch int32
	maxBytes  int32
}

func (d *door) sessionClient(version int16, topic record.TopicID) *sessionClient {
	return &sessionClient{raw: d.dial(), version: version, topic: topic, maxBytes: 1 << 20}
}

// from names partitions with their offsets.
type from map[int32]int64

func (c *sessionClient) request(named from, forgotten ...int32) *kmsg.FetchRequest {
	req := fetchRequest(c.version, "t", c.topic, 0)
	req.SessionID, req.SessionEpoch, req.MaxBytes = c.id, c.epoch, c.maxBytes
	t := &req.Topics[0]
	one := t.Partitions[0]
	t.Partitions = nil
	for one.Partition, one.FetchOffset = range named {
		t.Partitions = append(t.Partitions, one)
	}
	slices.SortFunc(t.Partitions, func(a, b kmsg.FetchRequestTopicPartition) int { return int(a.Partition - b.Partition) })
	req.ForgottenTopics = []kmsg.FetchRequestForgottenTopic{{Topic: "t", TopicID: c.topic, Partitions: forgotten}}
	return req
}

// next sends the session's next request, and returns the partitions of the response.
func (c *sessionClient) next(t *testing.T, named from, forgotten ...int32) (all []kmsg.FetchResponseTopicPartition) {
	t.Helper()
	resp := c.ask(c.request(named, forgotten...)).(*kmsg.FetchResponse)
	if resp.ErrorCode != 0 || resp.SessionID == 0 || c.epoch > 0 && resp.SessionID != c.id {
		t.Fatalf("v%d, epoch %d of session %d: %+v", c.version, c.epoch, c.id, resp)
	}
	c.id, c.epoch = resp.SessionID, c.epoch+1
	for _, topic := range resp.Topics {
		all = append(all, topic.Partitions...)
	}
	return all
}

// wantTold compares a response with "partition:high watermark", after which + stands for records and !code for an error.
func wantTold(t *testing.T, what string, got []kmsg.FetchResponseTopicPartition, want ...string) {
	t.Helper()
	var told []string
	for _, p := range got {
		s := fmt.Sprintf("%d:%d", p.Partition, p.HighWatermark)
		if len(p.RecordBatches) > 0 {
			s += "+"
		}
		if p.ErrorCode != 0 {
			s += fmt.Sprint("!", p.ErrorCode)
		}
		told = append(told, s)
	}
	if slices.Sort(told); !slices.Equal(told, want) {
		t.Errorf("%s: %v, want %v", what, told, want)
	}
}

// Goal: requests and responses of a session name only what has changed. Method: a reader's life, in every version.
func TestSessionTellsWhatHasChanged(t *testing.T) {
	for v := int16(7); v <= 18; v++ {
		port := newMemPort()
		id := port.topic("t", 4).ID
		c := openDoor(t, port).sessionClient(v, id)
		put := func(p int32) { c.ask(produceRequest(9, "t", id, p, testBatch("v", 1))) }
		wantTold(t, "the first", c.next(t, from{0: 0, 1: 0, 2: 0}), "0:0", "1:0", "2:0")
		wantTold(t, "nothing new", c.next(t, nil))
		put(1)
		wantTold(t, "a record", c.next(t, nil), "1:1+")
		wantTold(t, "the offset stays until the client moves it", c.next(t, nil), "1:1+")
		wantTold(t, "moved", c.next(t, from{1: 1}))
		wantTold(t, "added", c.next(t, from{3: 0}), "3:0")
		put(0)
		put(3)
		wantTold(t, "forgotten", c.next(t, nil, 0, 9), "3:1+")
		wantTold(t, "refused", c.next(t, from{2: 7, 3: 1}), "2:-1!1")
		wantTold(t, "still refused", c.next(t, nil), "2:-1!1")
		wantTold(t, "not any more", c.next(t, from{2: 0}), "2:0")
		wantTold(t, "all forgotten", c.next(t, from{0: 0}, 0, 1, 2, 3))
		wantTold(t, "back", c.next(t, from{0: 0}), "0:1+")
	}
}

// Goal: ids and epochs are judged as Kafka does, and a session is its connection's alone. Method: each kind of request to a session
// whose next epoch is 1; then that one, which shows whether the session has lived through it.
func TestSessionEpochs(t *testing.T) {
	port := newMemPort()
	id := port.topic("t", 1).ID
	d := openDoor(t, port)
	for name, tt := range map[string]struct {
		change        func(*kmsg.FetchRequest)
		elsewhere     bool
		code, after   int16
		beginsAnother bool
	}{
		"another id":       {change: func(r *kmsg.FetchRequest) { r.SessionID++ }, code: 70},
		"no id":            {change: func(r *kmsg.FetchRequest) { r.SessionID = 0 }, code: 70},
		"a later epoch":    {change: func(r *kmsg.FetchRequest) { r.SessionEpoch = 2 }, code: 71},
		"no epoch at all":  {change: func(r *kmsg.FetchRequest) { r.SessionEpoch = -2 }, code: 71},
		"names for ids":    {change: func(r *kmsg.FetchRequest) { r.Version = 12 }, code: 106},
		"the end":          {change: func(r *kmsg.FetchRequest) { r.SessionEpoch = -1 }, after: 70},
		"beside it":        {change: func(r *kmsg.FetchRequest) { r.SessionID, r.SessionEpoch = 0, -1 }},
		"before sessions":  {change: func(r *kmsg.FetchRequest) { r.Version = 6 }},
		"anew":             {change: func(r *kmsg.FetchRequest) { r.SessionEpoch = 0 }, after: 70, beginsAnother: true},
		"used by another":  {change: func(*kmsg.FetchRequest) {}, elsewhere: true, code: 70},
		"ended by another": {change: func(r *kmsg.FetchRequest) { r.SessionEpoch = -1 }, elsewhere: true},
		"a partition twice": {
			change: func(r *kmsg.FetchRequest) { r.SessionEpoch, r.Topics = 0, append(r.Topics, r.Topics[0]) }, after: 70,
		},
	} {
		c := d.sessionClient(16, id)
		c.next(t, from{0: 0})
		req, by := c.request(from{0: 0}), c.raw
		if tt.change(req); tt.elsewhere {
			by = d.dial()
		}
		resp := by.ask(req).(*kmsg.FetchResponse)
		if resp.ErrorCode != tt.code || (resp.SessionID != 0) != tt.beginsAnother || resp.SessionID == c.id ||
			(len(resp.Topics) == 0) != (tt.code != 0) {
			t.Errorf("%s: %+v", name, resp)
		}
		if resp = c.ask(c.request(nil)).(*kmsg.FetchResponse); resp.ErrorCode != tt.after {
			t.Errorf("after %s: %+v", name, resp)
		}
	}
}

// Goal: a request of a session waits at partitions that it does not name; one that overtakes it is rejected; and it is answered
// also where the session has ended meanwhile. Method: three requests at once, then a record.
func TestSessionWaits(t *testing.T) {
	port := newMemPort()
	id := port.topic("t", 2).ID
	d := openDoor(t, port)
	c := d.sessionClient(16, id)
	c.next(t, from{0: 0, 1: 0})
	waits, overtakes, ends := c.request(nil), c.request(nil), c.request(from{0: 0})
	waits.MaxWaitMillis, overtakes.SessionEpoch, ends.SessionEpoch = 600_000, 2, -1
	for _, req := range []kmsg.Request{waits, overtakes, ends} {
		c.send(req)
	}
	c.send(produceRequest(9, "t", id, 1, testBatch("v", 1))) // on the same connection, so that it is read after them
	answer := func() *kmsg.FetchResponse {
		_, b := c.answer()
		return decodeAnswer(t, waits, b).(*kmsg.FetchResponse)
	}
	wantTold(t, "the one that waited", answer().Topics[0].Partitions, "1:1+")
	if resp := answer(); resp.ErrorCode != 71 {
		t.Errorf("the one that overtook: %+v", resp)
	}
}

// Goal: every partition gets its turn where a response has room for one. Method: a reader that never moves on.
func TestSessionStarvesNoPartition(t *testing.T) {
	port := newMemPort()
	id := port.topic("t", 4).ID
	c := openDoor(t, port).sessionClient(16, id)
	for _, p := range []int32{0, 1, 3} {
		c.ask(produceRequest(9, "t", id, p, testBatch("v", 1)))
	}
	c.maxBytes = 1
	wantTold(t, "the first", c.next(t, from{0: 0, 1: 0, 2: 0, 3: 0}), "0:1+", "1:1", "2:0", "3:1")
	for _, want := range []string{"1:1+", "3:1+", "0:1+"} {
		wantTold(t, "in turn", c.next(t, nil), want)
	}
	wantTold(t, "without one", c.next(t, nil, 2), "1:1+")
	wantTold(t, "without one", c.next(t, nil), "3:1+")
}

// Goal: sessions take no more than their memory, and give it back. Method: room for 8 partitions, and so for 2 in a session.
func TestSessionsAreBounded(t *testing.T) {
	port := newMemPort()
	id := port.topic("t", 3).ID
	d := openDoor(t, port, func(o *Options) { o.SessionBytes = 8 * elementBytes })
	gets := func(named from) bool {
		c := d.sessionClient(16, id)
		resp := c.ask(c.request(named)).(*kmsg.FetchResponse)
		if resp.ErrorCode != 0 || len(resp.Topics[0].Partitions) != len(named) {
			t.Fatalf("%+v", resp)
		}
		return resp.SessionID != 0
	}
	if gets(from{0: 0, 1: 0, 2: 0}) {
		t.Error("one has more than its share")
	}
	var all []*sessionClient
	for i := range 4 {
		all = append(all, d.sessionClient(16, id))
		all[i].next(t, from{0: 0, 1: 0})
	}
	if gets(from{0: 0}) {
		t.Error("all have more than there is")
	}
	all[0].next(t, from{2: 0}, 0)
	if resp := all[0].ask(all[0].request(from{0: 0})).(*kmsg.FetchResponse); resp.ErrorCode != 70 {
		t.Errorf("one has grown beyond its share: %+v", resp)
	}
	all[1].next(t, nil, 0)
	if !gets(from{0: 0, 1: 0}) || !gets(from{0: 0}) || gets(from{0: 0}) {
		t.Error("what was ended or forgotten has not made room for 3")
	}
	all[2].nc.Close()
	eventually(t, "a connection that ends makes room", func() bool { return gets(from{0: 0, 1: 0}) })
}

// forbiddingPort refuses to read while it is told to.
type forbiddingPort struct {
	*memPort
	forbids atomic.Bool
}

func (p *forbiddingPort) Fetch(f broker.Fetch, done func(broker.Fetched)) func() {
	return p.memPort.Fetch(f, func(a broker.Fetched) {
		for i := range a.Partitions {
			if p.forbids.Load() {
				a.Partitions[i] = broker.FetchedPartition{Err: fault.New(fault.TopicDenied, "no")}
			}
		}
		done(a)
	})
}

// Goal: a session keeps no right to read. Method: the port changes its mind between requests that name nothing.
func TestSessionIsJudgedEveryTime(t *testing.T) {
	port := &forbiddingPort{memPort: newMemPort()}
	id := port.topic("t", 2).ID
	c := openDoorOn(t, port).sessionClient(16, id)
	c.next(t, from{0: 0, 1: 0})
	c.ask(produceRequest(9, "t", id, 1, testBatch("v", 1)))
	port.forbids.Store(true)
	wantTold(t, "forbidden", c.next(t, nil), "0:-1!29", "1:-1!29")
	port.forbids.Store(false)
	wantTold(t, "allowed again", c.next(t, nil), "0:0", "1:1+")
}

// Goal: franz-go gets every record once and in order through a session, while partitions come and go and answers are small.
// Method: records to two topics by chance, with partitions paused by chance.
func TestSessionOfFranzGo(t *testing.T) {
	const partitions, rounds, each = 8, 30, 10
	port := newMemPort()
	names := []string{"t", "u"}
	ids := []record.TopicID{port.topic("t", partitions).ID, port.topic("u", partitions).ID}
	d := openDoor(t, port)
	w, reader := d.dial(), d.client(kgo.ConsumeTopics(names...), kgo.FetchMaxBytes(200), kgo.FetchMaxWait(10*time.Millisecond))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	random, next, got := rand.New(rand.NewPCG(1, 2)), map[string]int64{}, 0
	for round := range rounds {
		paused := map[string][]int32{"u": {random.Int32N(partitions)}}
		reader.PauseFetchPartitions(paused)
		for range each {
			i := random.IntN(2)
			w.ask(produceRequest(9, names[i], ids[i], random.Int32N(partitions), testBatch("v", 1)))
		}
		for got < (round+1)*each {
			f := reader.PollFetches(ctx)
			if err := f.Err(); err != nil {
				t.Fatalf("after %d records: %v", got, err)
			}
			for _, r := range f.Records() {
				at := fmt.Sprint(r.Topic, r.Partition)
				if r.Offset != next[at] {
					t.Fatalf("%s: offset %d in the place of %d", at, r.Offset, next[at])
				}
				next[at]++
				got++
			}
			reader.ResumeFetchPartitions(paused)
		}
	}
}
