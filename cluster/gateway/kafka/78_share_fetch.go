package kafka

// ShareFetch, versions 1 and 2.
//
// v2 the acquire mode (KIP-1206) and renewals (KIP-1222). The acknowledgements apply before records are acquired, and are saved while
// those are read. The response has the partitions of the request, and others of the session with records or an error. Batches are
// spliced in as for Fetch. MinBytes and BatchSize are hints that are not used.

import (
	"cmp"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	shareRenewals int16 = 2

	acquireBatchOptimized int8 = 0
	acquireRecordLimit    int8 = 1
)

// shareFetchCall is a ShareFetch in progress.
type shareFetchCall struct {
	*shareCall
	requested []record.TopicPartition
	fetched   broker.ShareFetched
}

func (c *conn) shareFetch(k *call, body []byte) error {
	req := kmsg.NewPtrShareFetchRequest()
	if err := k.decode(body, req); err != nil {
		return err
	}
	fc := &shareFetchCall{shareCall: newShareCall(k, req.IsRenewAck)}
	k.answer = fc.respond
	for _, t := range req.Topics {
		for _, rp := range t.Partitions {
			p := fc.partition(partitionOfID(t.TopicID, rp.Partition))
			for _, b := range rp.AcknowledgementBatches {
				fc.addBatch(p, b.FirstOffset, b.LastOffset, b.AcknowledgeTypes)
			}
		}
	}
	fc.err = fc.start(c, req)
	return nil
}

func (fc *shareFetchCall) start(c *conn, req *kmsg.ShareFetchRequest) error {
	switch {
	case req.ShareSessionEpoch == epochBegin && fc.ranges > 0:
		return fault.New(fault.InvalidRequest, "the request that opens a share session cannot acknowledge records")
	case req.ShareAcquireMode != acquireBatchOptimized && req.ShareAcquireMode != acquireRecordLimit:
		return fault.New(fault.InvalidRequest, "there is no acquire mode %d", req.ShareAcquireMode)
	case req.IsRenewAck && req.MaxBytes|req.MinBytes|req.MaxRecords|req.MaxWaitMillis != 0:
		return fault.New(fault.InvalidRequest, "a request that renews locks cannot fetch").WithHint("set its limits and its wait to 0")
	}
	s, err := c.shareSessionFor(fc.k, req.GroupID, req.MemberID, req.ShareSessionEpoch)
	if err != nil {
		return err
	}
	if req.ShareSessionEpoch == epochFinal {
		fc.acknowledge(s, true)
		return nil
	}
	if err := c.updateShareSession(s, req); err != nil {
		return err
	}
	fetches := req.MaxRecords > 0 && !fc.k.overdrawn()
	if fc.ranges > 0 || !fetches {
		fc.acknowledge(s, false)
	}
	if fetches {
		fc.fetch(c, s, req)
	}
	return nil
}

func (fc *shareFetchCall) fetch(c *conn, s *shareSession, req *kmsg.ShareFetchRequest) {
	s.cancel() // a session has one fetch at a time
	k, memory := fc.k, newFetchMemory(fc.k)
	if n := c.fetches.missing.Swap(0); n > 0 {
		began := time.Now()
		if memory.await(n); k.meter != nil {
			k.meter.use.Busy -= time.Since(began) // the wait is no work
		}
	}
	fc.requested = s.partitions()
	k.force(len(fc.requested) * elementBytes)
	wait := time.Duration(max(req.MaxWaitMillis, 0)) * time.Millisecond
	if memory.held > 0 { // another member may have taken the records for which this is held
		wait = min(wait, fetchMemoryWait)
	}
	k.owe()
	s.cancel = c.s.port.ShareFetch(broker.ShareFetch{
		ShareMember: s.ShareMember, Partitions: fc.requested, MaxRecords: int(req.MaxRecords), MaxBytes: c.fetchLimit(req.MaxBytes),
		WholeBatches: req.ShareAcquireMode == acquireBatchOptimized, Wait: wait, Memory: memory,
	}, func(r broker.ShareFetched) {
		fc.fetched, k.release = r, r.Release
		n := 0
		for _, p := range r.Partitions {
			n += batchBytes(p.Batches) + len(p.Acquired)*shareRangeBytes
		}
		if n == 0 && memory.missing > 0 {
			c.fetches.missing.Store(memory.missing)
		}
		memory.settle(n)
		k.done()
	})
	c.watch(k, s.cancel)
}

func batchBytes(batches [][]byte) (n int) {
	for _, b := range batches {
		n += len(b)
	}
	return n
}

func (fc *shareFetchCall) respond(o *output) {
	for i, p := range fc.fetched.Partitions {
		if p.Err != nil || len(p.Acquired) > 0 {
			fc.partition(fc.requested[i]).fetched = p
		}
	}
	lock := cmp.Or(fc.fetched.LockDuration, fc.acknowledged.LockDuration)
	fc.encode(o, cmp.Or(fc.err, fc.acknowledged.Err, fc.fetched.Err), lock, func(p *sharePartition) {
		fc.encodeError(o, p.fetched.Err)
		fc.encodeError(o, p.ackErr)
		fc.encodeLeader(o, p)
		o.count(batchBytes(p.fetched.Batches), true)
		for _, b := range p.fetched.Batches {
			o.splice(b)
		}
		o.count(len(p.fetched.Acquired), true)
		for _, r := range p.fetched.Acquired {
			o.int64(int64(r.From))
			o.int64(int64(r.To - 1))
			o.int16(int16(min(r.Count, math.MaxInt16)))
			o.noTags(true)
		}
	})
}
