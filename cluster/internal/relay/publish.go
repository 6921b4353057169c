package relay

import (
	"slices"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/proto/unapplied"
)

// Publish implements broker.Streams. It uses the same pipeline and lane as Produce, so the two keep their relative order.
func (r *Relay) Publish(at broker.At, p stream.Publish, done func(stream.Published, error)) {
	if broker.CheckStreams(r.Table()) != nil { // the local broker has the error
		r.Inner.Publish(at, p, done)
		return
	}
	at.Deadline = r.by(at.Deadline)
	to := target{broker.TopicRef{Name: at.Topic, ID: at.TopicID}, at.Partition}
	r.write(at.Who, to, at.Deadline, &publishCall{at: at, records: p.Records, coupling: p.Coupling, done: done})
}

// publishCoupled is a Publish with a stream.Coupling. It is a separate message because 0.3.0 lacks that field. Streams allow batches
// only after meta.KnowPublishing.
type publishCoupled struct{ ofStream[stream.Publish] }

// publishCall is a Publish in progress. A stream may need several appends for it, so an old leader may have stored only its beginning.
// Each attempt sends the records from the index from on, and its receipts replace those of the earlier attempt:
//
//	records 0 1 2 3 → node 2    stored, duplicate, unapplied, unapplied    from = 2
//	records 2 3     → node 3    stored, stored                             the caller gets all four receipts
//
// An unapplied record before one that may be stored is not sent again, because it would be stored out of order. An error of the whole
// request is the caller's error only while from is 0. Later it becomes the receipt of each remaining record, so that the caller still
// learns which records are stored.
type publishCall struct {
	at       broker.At
	records  []stream.Proposal
	coupling stream.Coupling
	done     func(stream.Published, error)

	receipts []stream.Receipt
	from     int   // the first record of the next attempt
	err      error // of the whole request
}

func (c *publishCall) send(r *Relay, to route, responded func(bool, error)) {
	p := stream.Publish{Records: c.records[c.from:], Coupling: c.coupling}
	if to.member == r.o.Self {
		r.Inner.Publish(c.at, p, func(a stream.Published, err error) { responded(c.take(a.Receipts, err)) })
		return
	}
	q := brokerRequest(ofStream[stream.Publish]{c.at, p})
	if p.Coupling != stream.Independent {
		q = publishCoupled{ofStream[stream.Publish]{c.at, p}}
	}
	ask(r, to, proposedBytes(p), c.at.Deadline, q, func(a stream.Published, err error) {
		if err != nil || len(a.Receipts) != len(p.Records) {
			err = r.remoteError(to.member, orShort(err))
		}
		for i := range a.Receipts {
			a.Receipts[i].Err = r.remoteError(to.member, a.Receipts[i].Err)
		}
		responded(c.take(a.Receipts, err))
	})
}

// take keeps the response to an attempt. The next attempt begins with the first unapplied record after all that may be stored.
func (c *publishCall) take(receipts []stream.Receipt, err error) (stored bool, rejection error) {
	if err != nil {
		receipts = failedReceipts(len(c.records)-c.from, err)
	}
	first := c.from
	if first == 0 {
		c.receipts = receipts
		c.err = err
	} else {
		copy(c.receipts[first:], receipts)
	}
	for i, receipt := range slices.Backward(receipts) {
		outcomeUnknown := receipt.Verdict == stream.Failed && mayBeStored(receipt.Err)
		if receipt.Verdict == stream.Stored || outcomeUnknown {
			return true, rejection
		}
		if unapplied.Is(receipt.Err) {
			c.from = first + i
			rejection = receipt.Err
		}
	}
	return false, rejection
}

func (c *publishCall) refuse(err error) { c.err = err }

func (c *publishCall) finish() {
	if c.err != nil {
		c.receipts = nil
	}
	c.done(stream.Published{Receipts: c.receipts}, c.err)
}

// servePublish responds to a publish that another leader may take with receipts, because an error response cannot say that it is unapplied.
func servePublish(p broker.Inner, at broker.At, q stream.Publish, respond func(any)) {
	p.Publish(at, q, func(a stream.Published, err error) {
		if senderRetries(err) && len(q.Records) > 0 {
			a, err = stream.Published{Receipts: failedReceipts(len(q.Records), err)}, nil
		}
		either[stream.Published](respond)(a, err)
	})
}

func failedReceipts(n int, err error) []stream.Receipt {
	return slices.Repeat([]stream.Receipt{{Verdict: stream.Failed, Err: err}}, n)
}

func proposedBytes(p stream.Publish) (n int) {
	for i := range p.Records {
		n += record.RecordSize(&p.Records[i].Record) + len(p.Records[i].Subject) + len(p.Records[i].LastID)
	}
	return n
}
