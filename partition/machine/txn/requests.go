package txn

import (
	"math"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// A row keeps maxClientBytes of a client id, and lists at most maxExpected partitions that the producer has not added.
const (
	maxClientBytes = 255
	maxExpected    = 256
	maxTopicBytes  = 255
)

var later = verdict{later: true}

func (c *Coordinator) onInit(in Init) verdict {
	r := &c.row
	if err := CheckID(r.ID); err != nil {
		return verdict{err: err, sure: true}
	}
	if longest := min(c.set.MaxTimeout, math.MaxInt32*time.Millisecond); in.Timeout < time.Millisecond || in.Timeout > longest {
		return verdict{sure: true, err: fault.New(fault.InvalidTransactionTimeout, "a transaction timeout of %v", in.Timeout).
			WithHint("ask for 1ms to %v", longest)}
	}
	// A producer with the previous epoch has missed the response that ended it. Once the next epoch is in use, such a request is
	// stale.
	goesOn, behind := in.Has.ID != record.NoProducer && r.State != Dead, r.owned(in.Has) && r.State != Ongoing
	switch {
	case goesOn && !r.owns(in.Has) && !behind:
		return c.fenced(in.Has)
	case r.State == Ongoing:
		c.abort(goesOn)
		return later
	case r.State.ending():
		return later
	case behind && r.cause == byInit:
		return verdict{answer: r.Producer}
	}
	given := Producer{r.Producer.ID, r.Producer.Epoch + 1}
	if r.State == Dead || r.Producer.Epoch >= lastEpoch-1 {
		id, ok := c.newID()
		if !ok {
			return later
		}
		given = Producer{id, 0}
	}
	r.former = Producer{r.Producer.ID, -1}
	if in.Has.ID != record.NoProducer {
		r.former = in.Has
	}
	r.Producer, r.cause, r.State, r.StartMs = given, byInit, Empty, -1
	r.Timeout, r.ClientID = in.Timeout.Truncate(time.Millisecond), cut(in.ClientID)
	c.expected = nil
	c.changed()
	return verdict{answer: given}
}

func (c *Coordinator) onAdd(in Add) verdict {
	r := &c.row
	if !r.owns(in.Producer) {
		return c.rejectNonOwner(in.Producer)
	}
	var added []TopicPartition
	for _, p := range in.Partitions {
		switch {
		case p.Topic == "" || len(p.Topic) > maxTopicBytes || p.Partition < 0:
			return verdict{sure: true, err: fault.New(fault.InvalidRequest, "partition %d of a topic whose name has %d bytes",
				p.Partition, len(p.Topic))}
		case r.State == Ongoing && has(r.Partitions, p):
		case in.OnlyVerify:
			return verdict{err: fault.New(fault.InvalidTransactionState, "%s/%d is in no open transaction of %q", p.Topic, p.Partition, r.ID).
				WithHint("add the partition to the transaction before writing to it")}
		default:
			added = append(added, p)
		}
	}
	if len(added) == 0 {
		// Without the bump, the epoch does not identify the transaction: another coordinator may have ended this one.
		return verdict{sure: in.OnlyVerify || in.Bump}
	}
	if r.State.ending() {
		return later
	}
	all := union(r.Partitions, added)
	if len(all) > c.set.MaxPartitions {
		return verdict{err: fault.New(fault.PolicyViolation, "a transaction of %q over %d partitions", r.ID, len(all)).
			WithHint("write to at most %d in one transaction", c.set.MaxPartitions)}
	}
	r.Partitions = all
	if r.State != Ongoing {
		c.begin(in)
	} else if !in.Bump || slices.ContainsFunc(added, func(p TopicPartition) bool { return !has(c.expected, p) }) {
		c.changed()
	}
	return verdict{sure: true}
}

func (c *Coordinator) begin(in Add) {
	r := &c.row
	r.State, r.StartMs, r.version = Ongoing, c.wallMs(), versionOf(in.Bump)
	if in.ClientID != "" {
		r.ClientID = cut(in.ClientID)
	}
	if !in.Bump || len(c.expected) > maxExpected {
		c.expected = nil
	}
	c.abortAt = c.now.Add(r.Timeout)
	c.changed()
}

func (c *Coordinator) onEnd(in End) verdict {
	r := &c.row
	switch {
	case in.Bump && r.owned(in.Producer) && r.State != Ongoing && (r.cause == byEnd || r.cause == byAbort && !in.Commit):
		return c.endAgain(in)
	case in.Commit && r.owned(in.Producer) && r.cause == byEnd && r.State.committed():
		return c.endAgain(in) // a producer that is resumed from a checkpoint does not know of the bump
	case !r.owns(in.Producer):
		return c.rejectNonOwner(in.Producer)
	case r.State == Ongoing:
	case !in.Bump && r.State != Empty:
		return c.endAgain(in)
	case r.State.ending():
		return later
	case !in.Bump || in.Commit:
		return verdict{err: c.noneOpen()}
	}
	if !in.Bump {
		r.former.Epoch, r.cause = -1, byNothing
	} else {
		if r.Producer.Epoch == lastEpoch-1 {
			id, ok := c.newID()
			if !ok {
				return later
			}
			r.next = id
		}
		r.former, r.cause = r.Producer, byEnd
		r.Producer.Epoch++
	}
	if r.State != Ongoing {
		r.StartMs = c.wallMs()
	}
	r.version = versionOf(in.Bump)
	c.prepare(in.Commit)
	return verdict{answer: r.owner()}
}

// endAgain handles a retried End of the last decided transaction.
func (c *Coordinator) endAgain(in End) verdict {
	r := &c.row
	if r.State.committed() != in.Commit {
		return verdict{err: fault.New(fault.InvalidTransactionState, "the transaction of %q has ended the other way: %v", r.ID, r.State).
			WithHint("ask again only for what was asked first")}
	}
	if r.owner().Epoch == lastEpoch { // its timeout took the last epoch
		if r.State.ending() {
			return later
		}
		id, ok := c.newID()
		if !ok {
			return later
		}
		r.Producer = Producer{id, 0}
		c.changed()
	}
	return verdict{answer: r.owner()}
}

func (c *Coordinator) onAbort(waited bool) verdict {
	switch s := c.row.State; {
	case waited && s != PrepareAbort:
		return verdict{}
	case s == Dead:
		return verdict{err: c.notFound()}
	case s == Ongoing:
		c.abort(false)
	case s != PrepareAbort:
		return verdict{err: c.noneOpen()}
	}
	return later
}

// abort ends the open transaction and its epoch without a request from its producer. With mayGoOn the producer can request the
// next epoch.
func (c *Coordinator) abort(mayGoOn bool) {
	r := &c.row
	r.former, r.cause = r.Producer, byAbort
	if !mayGoOn {
		r.former.Epoch = -1
	}
	r.Producer.Epoch++
	c.prepare(false)
}

func (c *Coordinator) prepare(commit bool) {
	c.row.State = PrepareAbort
	if commit {
		c.row.State = PrepareCommit
	}
	c.changed()
	c.eff.Decided = append(c.eff.Decided, commit)
	c.abortAt, c.marks = time.Time{}, markers{after: c.log.wanted}
}

// rejectNonOwner rejects a producer that does not own the id.
func (c *Coordinator) rejectNonOwner(p Producer) verdict {
	if r := &c.row; p.ID < 0 || p.ID != r.Producer.ID && p.ID != r.former.ID && p.ID != r.next {
		return verdict{err: fault.New(fault.InvalidProducerIDMapping, "producer %d does not have transactional id %q", p.ID, r.ID).
			WithHint("the id has expired or was taken over: begin with a new producer")}
	}
	return c.fenced(p)
}

func (c *Coordinator) fenced(p Producer) verdict {
	r := &c.row
	if r.owned(p) && r.cause == byAbort {
		return verdict{err: fault.New(fault.ProducerFenced, "the transaction of %q was aborted, and epoch %d with it", r.ID, p.Epoch).
			WithHint("end each transaction within its timeout of %v, or ask for a longer one", r.Timeout)}
	}
	return verdict{
		sure: p.ID == r.Producer.ID && p.Epoch < r.Producer.Epoch,
		err: fault.New(fault.ProducerFenced, "transactional id %q is with producer %d in epoch %d, not with %d in %d",
			r.ID, r.Producer.ID, r.Producer.Epoch, p.ID, p.Epoch).WithHint("stop this producer: an id serves one at a time"),
	}
}

func (c *Coordinator) noneOpen() error {
	return fault.New(fault.InvalidTransactionState, "transactional id %q has no open transaction: it is %v", c.row.ID, c.row.State).
		WithHint("a transaction begins with its first write")
}

func versionOf(bump bool) int16 {
	if bump {
		return 2
	}
	return 0
}

func cut(clientID string) string {
	return strings.ToValidUTF8(clientID[:min(len(clientID), maxClientBytes)], "")
}

func has(ascending []TopicPartition, p TopicPartition) bool {
	_, ok := slices.BinarySearchFunc(ascending, p, TopicPartition.compare)
	return ok
}

// union returns a new list, ascending.
func union(a, b []TopicPartition) []TopicPartition {
	all := slices.Concat(a, b)
	slices.SortFunc(all, TopicPartition.compare)
	return slices.Compact(all)
}
