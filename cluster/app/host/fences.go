package host

import (
	"slices"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/task"
)

// Fence implements task.Ports. It fences the earlier epochs of the task's producer, and all epochs of a former producer.
func (p *taskPorts) Fence(_ task.ID, f task.Fence, done func(task.Fenced)) {
	producer, at := p.out.producer, Partition{f.Topic, f.Partition}
	respond := func(a Fenced) {
		done(task.Fenced{Topic: f.Topic, Start: a.Start, End: a.End, Tombstones: a.Tombstones, ID: a.Topic, Err: a.Err})
	}
	own := Fence{at, producer.ID, producer.Epoch, f.OnlyLook}
	if producer.Former == 0 {
		p.port.Fence(p.who, own, p.deadline(), respond)
		return
	}
	p.port.Fence(p.who, Fence{at, producer.Former, record.RetiredEpoch, f.OnlyLook}, p.deadline(), func(a Fenced) {
		if a.Err != nil {
			respond(a)
			return
		}
		p.port.Fence(p.who, own, p.deadline(), respond)
	})
}

// claim commits the offsets of earlier attempts again under this attempt's generation, including "no offset", before it reads
// from them. An earlier attempt may still run on another node, and can then neither commit nor trim. An attempt with transactions
// must not claim: its transactions fence the others, and a commit outside them could undo an offset that one has committed.
func (p *taskPorts) claim(id task.ID, positions []Position, done func(error)) {
	former := slices.DeleteFunc(slices.Clone(positions), func(at Position) bool { return at.Guarded || at.Generation >= p.generation })
	if !p.h.c.Shared || len(former) == 0 || p.out.transactor.Load() != nil {
		done(nil)
		return
	}
	p.port.Commit(p.who, Commit{Group: id.App, Generation: p.generation, Positions: former}, p.deadline(), done)
}

// mayTrim checks that the committed offset that a trim relies on is still in place, and belongs to this attempt.
func (p *taskPorts) mayTrim(id task.ID, t task.Trim, done func(error)) {
	if !p.h.c.Shared {
		done(nil)
		return
	}
	p.port.Committed(p.who, id.App, []Partition{{t.Topic, t.Partition}}, p.deadline(), func(c Committed) {
		newest := int32(p.port.App(id.App).Tasks[taskPart(id)].Epoch) // the newest attempt may not have committed yet
		if c.Err == nil && (max(newest, c.Positions[0].Generation) > p.generation || c.Positions[0].Offset < t.Before) {
			c.Err = fault.New(fault.IllegalGeneration, "task %s has moved, or its application was reset", id)
		}
		p.countFenced(id, "trim", c.Err)
		done(c.Err)
	})
}

// fenced reports whether something was rejected because a newer attempt of its task has begun.
func fenced(err error) bool {
	code := fault.CodeOf(err)
	return code == fault.ProducerFenced || code == fault.InvalidProducerEpoch || code == fault.IllegalGeneration
}

func (p *taskPorts) countFenced(id task.ID, what string, err error) {
	if count := p.h.c.Observer.Fenced; count != nil && fenced(err) {
		count(id, what)
	}
}
