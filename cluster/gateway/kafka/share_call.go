package kafka

import (
	"math"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// shareOutcomes maps the acknowledge types: gap, accept, release, reject and renew.
var shareOutcomes = [...]queue.Outcome{queue.Ack, queue.Ack, queue.Later, queue.Reject, queue.Working}

// shareRangeBytes is what one range of offsets takes in memory.
const shareRangeBytes = 32

// shareCall is what ShareFetch and ShareAcknowledge have in common: the partitions of the response, and their acknowledgements.
type shareCall struct {
	k        *call
	mayRenew bool
	err      error // of the whole request, found before the port was called
	nodes    leaderNodes

	topics     [][]*sharePartition // none is empty
	topicIndex map[record.TopicID]int
	partitions map[record.TopicPartition]*sharePartition
	ranges     int // of all partitions

	acknowledged broker.ShareAcknowledged
}

// sharePartition is one partition of a shareCall.
type sharePartition struct {
	broker.PartitionAcknowledgements
	ackErr  error
	fetched broker.SharePartition
}

func newShareCall(k *call, mayRenew bool) *shareCall {
	return &shareCall{
		k: k, mayRenew: mayRenew, nodes: leaderNodes{c: k.conn, who: k.who},
		topicIndex: map[record.TopicID]int{}, partitions: map[record.TopicPartition]*sharePartition{},
	}
}

// partition finds a partition of the response, or adds it.
func (sc *shareCall) partition(tp record.TopicPartition) *sharePartition {
	if p := sc.partitions[tp]; p != nil {
		return p
	}
	i, known := sc.topicIndex[tp.Topic]
	if !known {
		i = len(sc.topics)
		sc.topicIndex[tp.Topic], sc.topics = i, append(sc.topics, nil)
	}
	p := &sharePartition{PartitionAcknowledgements: broker.PartitionAcknowledgements{TopicPartition: tp}}
	sc.partitions[tp], sc.topics[i] = p, append(sc.topics[i], p)
	return p
}

// addBatch adds an acknowledgement batch, which has one type for all its offsets or one for each, as runs of equal outcomes.
func (sc *shareCall) addBatch(p *sharePartition, first, last int64, types []int8) {
	if p.ackErr == nil && (first < 0 || last < first || last == math.MaxInt64 || len(types) != 1 && int64(len(types)) != last-first+1) {
		p.ackErr = fault.New(fault.InvalidRequest, "offsets %d to %d cannot have %d acknowledge types", first, last, len(types))
	}
	for i := 0; i < len(types) && p.ackErr == nil; i++ {
		r := queue.Range{From: record.Offset(first) + record.Offset(i), To: record.Offset(last) + 1}
		if len(types) > 1 {
			r.To = r.From + 1
		}
		switch t, n := types[i], len(p.Ranges); {
		case t < 0 || int(t) >= len(shareOutcomes):
			p.ackErr = fault.New(fault.InvalidRequest, "there is no acknowledge type %d", t)
		case shareOutcomes[t] == queue.Working && !sc.mayRenew:
			p.ackErr = fault.New(fault.InvalidRequest, "a request that renews locks must set IsRenewAck")
		case n > 0 && p.Ranges[n-1].To == r.From && p.Ranges[n-1].Outcome == shareOutcomes[t]:
			p.Ranges[n-1].To = r.To
		case sc.ranges == maxElements:
			p.ackErr = fault.New(fault.InvalidRequest, "the request acknowledges more than %d ranges", maxElements).
				WithHint("acknowledge fewer records at a time")
		default:
			p.Ranges, sc.ranges = append(p.Ranges, queue.Acknowledgement{Range: r, Outcome: shareOutcomes[t]}), sc.ranges+1
		}
	}
}

// acknowledge passes the valid acknowledgements to the port, and closes the session after them if the request is its last.
func (sc *shareCall) acknowledge(s *shareSession, final bool) {
	k, request := sc.k, broker.ShareAcknowledge{ShareMember: s.ShareMember}
	sent := slices.DeleteFunc(slices.Concat(sc.topics...), func(p *sharePartition) bool { return p.ackErr != nil || len(p.Ranges) == 0 })
	for _, p := range sent {
		request.Partitions = append(request.Partitions, p.PartitionAcknowledgements)
	}
	if final {
		request = k.conn.closeShareSession(s, request.Partitions)
	}
	k.force(sc.ranges * shareRangeBytes)
	k.owe()
	k.conn.s.port.ShareAcknowledge(request, func(a broker.ShareAcknowledged) {
		sc.acknowledged = a
		for i := 0; a.Err == nil && i < len(sent); i++ {
			sent[i].ackErr = a.Errs[i]
		}
		k.done()
	})
}

// encode appends a response of either key; fields appends those of a partition after its number.
func (sc *shareCall) encode(o *output, err error, lock time.Duration, fields func(*sharePartition)) {
	o.int32(o.throttleMs)
	sc.encodeError(o, err)
	if sc.k.key == keyShareFetch || sc.k.version >= shareRenewals {
		o.int32(int32(min(lock.Milliseconds(), math.MaxInt32)))
	}
	if err != nil {
		sc.topics = nil
	}
	o.count(len(sc.topics), true)
	for _, partitions := range sc.topics {
		o.head = append(o.head, partitions[0].Topic[:]...)
		o.count(len(partitions), true)
		for _, p := range partitions {
			o.int32(int32(p.Partition))
			fields(p)
			o.noTags(true)
		}
		o.noTags(true)
	}
	o.count(len(sc.nodes.list()), true)
	for _, n := range sc.nodes.list() {
		o.int32(n.id)
		o.text(n.host, true)
		o.int32(n.port)
		o.compactNullable(n.rack)
		o.noTags(true)
	}
	o.noTags(true)
}

func (sc *shareCall) encodeError(o *output, err error) {
	o.int16(sc.k.code(err))
	o.compactNullable(kafkaMessage(err))
}

// encodeLeader names the leader of a partition that this node does not lead (KIP-951), and else -1 and -1.
func (sc *shareCall) encodeLeader(o *output, p *sharePartition) {
	leader, epoch := noNode, int32(record.NoEpoch)
	if moved := fault.NotLeader.Kafka(); sc.k.code(p.ackErr) == moved || sc.k.code(p.fetched.Err) == moved {
		if id, e := sc.nodes.leader("", p.Topic, p.Partition); e != epoch && id != int32(sc.k.conn.s.port.Cluster(sc.k.who).Self) {
			leader, epoch = id, e
		}
	}
	o.int32(leader)
	o.int32(epoch)
	o.noTags(true)
}

// compactNullable appends a nullable string of a flexible version.
func (o *output) compactNullable(s *string) {
	if s == nil {
		o.count(-1, true)
		return
	}
	o.text(*s, true)
}
