package group

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// shareTopic is a topic on which a share group has queues.
//
// Invariant: the partitions below ready have a queue, and those from planned on have none. So planned is stored before a creation,
// and ready is reset before a deletion.
type shareTopic struct {
	name           string
	ready, planned record.Partition
	creating       bool
	failed         bool // the last creation failed, and the journal says so
}

// planQueues records that every partition of a topic may have a queue.
func (g *Coordinator) planQueues(t *placement.Topic) *shareTopic {
	topics := g.managed.shareTopics
	if topics[t.ID] == nil {
		maps.DeleteFunc(topics, func(id record.TopicID, _ *shareTopic) bool { return g.table.ByID[id] == nil })
		topics[t.ID] = &shareTopic{name: t.Name}
	}
	if n := record.Partition(len(t.Partitions)); n > topics[t.ID].planned {
		topics[t.ID].planned = n
		g.mark(rowShareTopics, "")
	}
	return topics[t.ID]
}

// createQueues creates the missing queues of the subscribed topics. A partition is assigned only once it has one: a queue that
// starts at the latest offset would otherwise skip what is produced between the assignment and the first fetch.
func (g *Coordinator) createQueues() {
	s := g.managed
	if s.kind != KindShare {
		return
	}
	for _, name := range slices.Sorted(maps.Keys(s.named)) {
		t, ok := g.table.Topic(name)
		if !ok {
			continue
		}
		q := g.planQueues(t)
		if q.creating || q.ready == q.planned {
			continue
		}
		q.creating = true
		change := QueueChange{Topic: name, ID: t.ID, From: q.ready, To: q.planned}
		g.changeQueues(change, func(err error) { g.queuesCreated(q, change.To, err) })
	}
}

func (g *Coordinator) queuesCreated(q *shareTopic, to record.Partition, err error) {
	if err != nil && !q.failed {
		g.note("", "topic %q is not assigned until its queues can be created: %v", q.name, err)
	}
	q.creating, q.failed = false, err != nil
	if err != nil {
		g.managed.recheckAt = g.now.Add(retryDelay)
		return
	}
	q.ready, g.managed.recheck, g.managed.assignAt = to, true, time.Time{}
	g.mark(rowShareTopics, "")
}

// changeQueues emits a QueueChange once the rows are stored.
func (g *Coordinator) changeQueues(change QueueChange, then func(error)) {
	g.token++
	change.Token = g.token
	g.queueChanges[change.Token] = then
	g.whenStored(func(err error) {
		if err != nil {
			g.onQueuesChanged(QueuesChanged{change.Token, err})
			return
		}
		g.eff.Queues = append(g.eff.Queues, change)
	})
}

func (g *Coordinator) onQueuesChanged(in QueuesChanged) {
	if then := g.queueChanges[in.Token]; then != nil {
		delete(g.queueChanges, in.Token)
		then(in.Err)
	}
}

// deleteQueues deletes the queues of topics, one topic after the other, and forgets the topics. Nobody can join meanwhile.
func (g *Coordinator) deleteQueues(ids []record.TopicID, then func(error)) {
	g.deleting = true
	finish := func(err error) {
		g.deleting = false
		then(err)
	}
	if len(ids) == 0 {
		g.whenStored(finish)
		return
	}
	id, q := ids[0], g.managed.shareTopics[ids[0]]
	next := func(err error) {
		if err != nil {
			finish(err)
			return
		}
		delete(g.managed.shareTopics, id)
		g.mark(rowShareTopics, "")
		g.deleteQueues(ids[1:], then)
	}
	if _, exists := g.table.TopicByID(id); !exists || q == nil { // queues go with their topic
		next(nil)
		return
	}
	q.ready = 0
	g.mark(rowShareTopics, "")
	g.changeQueues(QueueChange{Delete: true, Topic: q.name, ID: id, To: q.planned}, next)
}

// checkUnusedShareGroup rejects a change of queues unless the group is a share group in which nothing else happens.
func (g *Coordinator) checkUnusedShareGroup() error {
	switch {
	case !g.exists():
		return g.notFound()
	case g.kind() != KindShare:
		return g.otherKind(fault.GroupIDNotFound, KindShare)
	case g.memberCount() > 0:
		return g.notEmpty()
	case g.deleting, len(g.queueChanges) > 0:
		return fault.New(fault.CoordinatorLoadInProgress, "the queues of group %q are being changed", g.name).WithHint("try again in a moment")
	}
	return nil
}

func (g *Coordinator) onAddShareTopics(in AddShareTopics) {
	if !g.exists() {
		g.becomeManaged(KindShare)
	}
	if err := g.checkUnusedShareGroup(); err != nil {
		g.refuse(in.Req, err)
		return
	}
	for _, name := range in.Topics {
		if t, ok := g.table.Topic(name); ok {
			g.planQueues(t)
		}
	}
	g.whenStored(g.responder(in.Req, nil))
}

func (g *Coordinator) onDeleteShareTopics(in DeleteShareTopics) {
	if err := g.checkUnusedShareGroup(); err != nil {
		g.refuse(in.Req, err)
		return
	}
	response := OffsetsDeleted{Errs: make([]error, len(in.Topics))}
	var ids []record.TopicID
	for i, name := range in.Topics {
		if t, ok := g.table.Topic(name); ok && g.managed.shareTopics[t.ID] != nil {
			ids = append(ids, t.ID)
		} else {
			response.Errs[i] = fault.New(fault.UnknownTopicOrPartition, "share group %q has no offsets in topic %q", g.name, name)
		}
	}
	g.deleteQueues(ids, g.responder(in.Req, response))
}

// deferDelete reports whether a group's deletion has to wait for its queues to be deleted, or for its rows to be stored. It then
// takes over the request.
func (g *Coordinator) deferDelete(in Delete) bool {
	resume := func(err error) {
		if err != nil {
			g.refuse(in.Req, err)
			return
		}
		g.onDelete(in)
	}
	switch {
	case len(g.queueChanges) > 0:
		resume(g.checkUnusedShareGroup())
	case g.managed != nil && len(g.managed.shareTopics) > 0:
		g.deleteQueues(slices.SortedFunc(maps.Keys(g.managed.shareTopics), compareIDs), resume)
	case g.writer.busy():
		g.whenStored(resume)
	default:
		return false
	}
	return true
}

func (s *managedGroup) describeShareTopics(table *placement.Table) (topics []TopicPartitions) {
	for id, q := range s.shareTopics {
		if _, exists := table.TopicByID(id); exists {
			topics = append(topics, TopicPartitions{q.name, id, partitionRange(0, q.planned)})
		}
	}
	slices.SortFunc(topics, func(a, b TopicPartitions) int { return cmp.Compare(a.Topic, b.Topic) })
	return topics
}

func partitionRange(from, to record.Partition) (numbers []int32) {
	for n := from; n < to; n++ {
		numbers = append(numbers, int32(n))
	}
	return numbers
}
