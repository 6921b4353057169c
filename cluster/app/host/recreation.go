package host

// A topic that is deleted and created again may grow past a task's position before the next fetch, so no offset is out of range. Only
// the topic's id shows it. A task at offset 100 then goes back to the start, instead of skipping the new topic's first 100 records.
//
// A restored topic has a new id too, but keeps its offsets. It has a gap in its leader epochs, and is left to truncation.go.
//
// A committed offset outlasts its topic, so its metadata has the id too (task.OfOtherTopic). That covers a task that was stopped
// meanwhile, and those who compute lag from committed offsets.

import (
	"context"
	"time"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/task"
)

// identifyingPort is a Port that knows the ids of topics.
type identifyingPort interface {
	Epochs
	TopicID(name string) record.TopicID
	ClusterID() string
}

// identity says to which topic a committed offset refers.
type identity struct {
	clusterID string
	topicID   record.TopicID // of the present topic; zero: not known
	recreated bool           // the offset refers to an earlier topic, and the present one was not restored from it
	err       error          // why that is not known
}

// identify responds with the identity of each position. It sends requests only for those whose topic has another id by now.
func identify(port Port, who caller.Who, committed []Position, deadline time.Time, done func([]identity)) {
	all := make([]identity, len(committed))
	ids, ok := port.(identifyingPort)
	if !ok {
		done(all)
		return
	}
	var identifyFrom func(first int)
	identifyFrom = func(first int) {
		for i := first; i < len(committed); i++ {
			at, is := committed[i], &all[i]
			is.topicID, is.clusterID = ids.TopicID(at.Topic), ids.ClusterID()
			if !task.OfOtherTopic(at.Note, is.clusterID, is.topicID) {
				continue
			}
			wasRestored(ids, who, at.Partition, deadline, func(restored bool, err error) {
				is.recreated, is.err = !restored && err == nil, err
				identifyFrom(i + 1)
			})
			return
		}
		done(all)
	}
	identifyFrom(0)
}

// identities is identify, and blocks.
func (h *Host) identities(ctx context.Context, who caller.Who, committed []Position) ([]identity, error) {
	return caller.Await(ctx, func(done func([]identity)) { identify(h.c.Port, who, committed, h.by(ctx), done) })
}

// wasRestored looks for the gap that a restore leaves in the leader epochs.
func wasRestored(port Epochs, who caller.Who, at Partition, deadline time.Time, done func(bool, error)) {
	port.EpochEnd(who, at, history.MinGap, deadline, func(end record.Offset, err error) { done(end >= 0, err) })
}

// inputID returns zero if the id is not known.
func (p *taskPorts) inputID(topic string) (id record.TopicID) {
	if port, ok := p.port.(identifyingPort); ok {
		id = port.TopicID(topic)
	}
	return id
}

// checkRecreation passes the response to a fetch on to checkGap, unless the position belongs to an earlier topic of that name. before is
// the topic's id when the fetch began.
func (p *taskPorts) checkRecreation(f task.Fetch, before record.TopicID, got task.Fetched, done func(task.Fetched)) {
	id, at := p.inputID(f.Topic), Partition{f.Topic, f.Partition}
	if id.IsZero() || id == f.TopicID {
		p.checkGap(f, got, done)
		return
	}
	if id != before { // the batches may be of either topic
		got.Err = fault.New(fault.NotLeader, "topic %s was created again during a fetch", f.Topic)
		done(got)
		return
	}
	keepPosition := func() {
		got.TopicID = id
		p.checkGap(f, got, done)
	}
	if f.TopicID.IsZero() || f.From == 0 {
		keepPosition()
		return
	}
	wasRestored(p.port.(Epochs), p.who, at, p.deadline(), func(restored bool, err error) {
		switch {
		case err != nil:
			got.Err = err
			done(got)
		case restored:
			keepPosition()
		default:
			p.startOver(at, id, got, done)
		}
	})
}

// startOver responds with a truncation at the start of the topic with this id.
func (p *taskPorts) startOver(at Partition, id record.TopicID, got task.Fetched, done func(task.Fetched)) {
	p.port.Bounds(p.who, []Partition{at}, p.deadline(), func(all []Bounds) {
		b := all[0]
		if got.Err = b.Err; b.Err == nil {
			got.TopicID, got.Err = id, &task.TruncationError{At: b.Start, End: b.End}
			if in, _ := p.inputAt(at); in != nil {
				in.forget()
			}
		}
		done(got)
	})
}
