package host

// The growths of a topic divide each partition into turns; see placement.Growth. For task.Fetch.InKeyOrder, a task begins a turn only when
// the application has committed the earlier ones of all partitions. It also checks that within a turn, since it may have read
// some records before it knew of the growth.

import (
	"cmp"
	"slices"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/task"
)

// recheckTime bounds the check within a turn. A partition of which nothing is known then holds nobody up: the growth may be years ago.
const recheckTime = time.Second

// turn is the part of an input partition that a task may read, while its topic keeps its id and its partition count.
type turn struct {
	topicID    record.TopicID
	partitions int
	end        record.Offset // 0: it is the last turn
	from, to   int           // the partition counts around the growth that began it
	isHeld     bool          // it has not begun
}

func (p *taskPorts) isCurrent(t turn, topic string) bool {
	return t.partitions == p.h.partitions(topic) && t.topicID == p.inputID(topic)
}

func (p *taskPorts) turnOf(topic string) *atomic.Pointer[turn] {
	if p.turns == nil {
		p.turns = map[string]*atomic.Pointer[turn]{}
	}
	if p.turns[topic] == nil {
		p.turns[topic] = new(atomic.Pointer[turn])
	}
	return p.turns[topic]
}

func (p *taskPorts) fetchInTurn(id task.ID, f task.Fetch, done func(task.Fetched)) {
	stored := p.turnOf(f.Topic)
	last := *cmp.Or(stored.Load(), &turn{partitions: -1})
	if p.isCurrent(last, f.Topic) && (last.end == 0 || f.From < last.end) {
		p.fetchWithin(last, f, done)
		return
	}
	t := turn{topicID: p.inputID(f.Topic), partitions: p.h.partitions(f.Topic)}
	p.port.Bounds(p.who, []Partition{{f.Topic, f.Partition}}, p.deadline(), func(all []Bounds) {
		own, ends := all[0], all[0].Growth.Ends
		t.partitions = cmp.Or(own.Growth.To, t.partitions) // a leader that lags makes the turn outdated
		t.from, t.to = own.Growth.Before(f.From)
		passed, _ := slices.BinarySearch(ends, f.From+1)
		if passed < len(ends) {
			t.end = ends[passed]
		}
		begin := func(isHeld bool, err error) {
			if isHeld || err != nil {
				stored.Store(&turn{partitions: -1, isHeld: isHeld || last.isHeld})
				done(task.Fetched{Topic: f.Topic, End: own.End, Held: isHeld, Err: err})
				return
			}
			if staysInPlace := f.From >= own.Start && (f.TopicID == t.topicID || f.TopicID.IsZero()); staysInPlace {
				stored.Store(&t)
			}
			p.fetchWithin(t, f, done)
		}
		if own.Err != nil || passed == 0 {
			begin(false, own.Err)
			return
		}
		mustKnow := last.isHeld || f.From == max(ends[passed-1], own.Start)
		p.awaitsOthers(id, f.Topic, passed-1, mustKnow, begin)
	})
}

func (p *taskPorts) fetchWithin(t turn, f task.Fetch, done func(task.Fetched)) {
	p.fetch(f, func(a task.Fetched) {
		a.Limit, a.GrownFrom, a.GrownTo = t.end, t.from, t.to
		if !p.isCurrent(t, f.Topic) { // the topic has grown while the fetch waited
			a.Batches = nil
		}
		done(a)
	})
}

// awaitsOthers responds whether another task has yet to commit records from before a growth, counted from 0.
func (p *taskPorts) awaitsOthers(id task.ID, topic string, growth int, mustKnow bool, done func(bool, error)) {
	var run *task.Run
	if v := p.h.find(id.App); v != nil {
		run = v.run.Load()
	}
	others := slices.DeleteFunc(p.h.partitionsOf(topic), func(at Partition) bool { return at.Number == id.Partition })
	p.port.Committed(p.who, id.App, others, p.deadline(), func(c Committed) {
		if c.Err != nil {
			done(false, c.Err)
			return
		}
		deadline := p.deadline()
		if !mustKnow {
			deadline = p.h.c.Now().Add(recheckTime)
		}
		identify(p.port, p.who, c.Positions, deadline, func(ids []identity) {
			p.port.Bounds(p.who, others, deadline, func(all []Bounds) {
				var unknown error
				for i, b := range all {
					at := c.Positions[i]
					if ids[i].recreated || ids[i].err != nil {
						at = Position{}
					}
					if hasPassed(at, b, growth) || run.HasRead(at.Note, at.Offset) {
						continue
					}
					if isBehind := b.Err == nil || at.Offset > 0 && len(b.Growth.Ends) > growth; isBehind {
						done(true, nil)
						return
					}
					if mustKnow {
						unknown = b.Err
					}
				}
				done(false, unknown)
			})
		})
	})
}

// hasPassed reports whether nothing from before a growth is left after a committed offset. b may have the growths despite an error.
func hasPassed(at Position, b Bounds, growth int) bool {
	if leaderLags := len(b.Growth.Ends) <= growth; leaderLags {
		return false
	}
	reached, end := max(task.Finished(at.Note, at.Offset), 0), b.Growth.Ends[growth]
	return reached >= end || b.Err == nil && max(reached, b.Start) >= min(end, b.End)
}
