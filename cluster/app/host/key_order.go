package host

// The growths of a topic divide each partition into turns; see placement.Growth. For task.Fetch.InKeyOrder, a task begins a turn only when
// the application has committed the earlier ones of all partitions. It stops exactly at the end of a turn, so a position within one
// shows that the turn was begun rightly.

import (
	"slices"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/task"
)

// turn is the part of an input partition that a task may read, while its topic keeps its id and its partition count.
type turn struct {
	topicID    record.TopicID
	partitions int
	end        record.Offset // 0: it is the last turn
}

func (p *taskPorts) isCurrent(t turn, topic string) bool {
	return t.partitions == p.h.partitions(topic) && t.topicID == p.inputID(topic)
}

func (p *taskPorts) fetchInTurn(id task.ID, f task.Fetch, done func(task.Fetched)) {
	stored, _ := p.turns.Load(f.Topic)
	if t, ok := stored.(turn); ok && p.isCurrent(t, f.Topic) && (t.end == 0 || f.From < t.end) {
		p.fetchWithin(t, f, done)
		return
	}
	t := turn{topicID: p.inputID(f.Topic), partitions: p.h.partitions(f.Topic)}
	p.port.Bounds(p.who, []Partition{{f.Topic, f.Partition}}, p.deadline(), func(all []Bounds) {
		own, ends := all[0], all[0].Growth.Ends
		passed, _ := slices.BinarySearch(ends, f.From+1)
		if passed < len(ends) {
			t.end = ends[passed]
		}
		begin := func(isHeld bool, err error) {
			if isHeld || err != nil {
				done(task.Fetched{Topic: f.Topic, End: own.End, Held: isHeld, Err: err})
				return
			}
			if staysInPlace := f.From >= own.Start && (f.TopicID == t.topicID || f.TopicID.IsZero()); staysInPlace {
				p.turns.Store(f.Topic, t)
			}
			p.fetchWithin(t, f, done)
		}
		if isAtBeginning := own.Err == nil && passed > 0 && f.From == max(ends[passed-1], own.Start); isAtBeginning {
			p.awaitsOthers(id, f.Topic, passed-1, begin)
		} else {
			begin(false, own.Err)
		}
	})
}

func (p *taskPorts) fetchWithin(t turn, f task.Fetch, done func(task.Fetched)) {
	p.fetch(f, func(a task.Fetched) {
		if a.Limit = t.end; !p.isCurrent(t, f.Topic) { // the topic has grown while the fetch waited
			a.Batches = nil
		}
		done(a)
	})
}

// awaitsOthers responds whether another task has yet to commit records from before a growth, counted from 0.
func (p *taskPorts) awaitsOthers(id task.ID, topic string, growth int, done func(bool, error)) {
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
		p.port.Bounds(p.who, others, p.deadline(), func(all []Bounds) {
			for i, b := range all {
				if leaderLags := len(b.Growth.Ends) <= growth; leaderLags || b.Err != nil {
					done(true, b.Err)
					return
				}
				at := c.Positions[i]
				reached := max(task.Finished(at.Note, at.Offset), b.Start)
				if reached < min(b.Growth.Ends[growth], b.End) && !run.HasRead(at.Note, at.Offset) {
					done(true, nil)
					return
				}
			}
			done(false, nil)
		})
	})
}
