package jetstream

import (
	"encoding/json"
	"math/rand/v2"
	"strconv"
	"sync"
	"time"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/partition/stream"
)

// maxPushed bounds the push consumers that a node knows of.
const maxPushed = 1 << 18

// How often a node checks whether a push consumer without a local subscriber still exists. The interval grows from the first
// value to the last. There is no other notice of a consumer that was inactive for too long, or whose stream was deleted.
const minCheckInterval, maxCheckInterval = 10 * time.Second, 2 * time.Hour

// consumerNote is the notification between nodes that a consumer was created, changed or deleted. Nodes of other builds read it.
type consumerNote struct {
	Stream   string        `json:"stream"`
	Consumer string        `json:"consumer"`
	Subject  string        `json:"deliver_subject,omitempty"` // empty: not a push consumer, or deleted
	Group    string        `json:"deliver_group,omitempty"`
	Idle     time.Duration `json:"inactive_threshold,omitempty"`

	FlowAnswer string `json:"flow_answer,omitempty"` // instead: a subscriber has replied to this flow control request
}

// pushed is a push consumer that this node knows of. A subscriber names only a subject, and may connect to any node, so every
// node watches the deliver subjects of all push consumers. That costs no goroutine.
type pushed struct {
	subject, group string
	learnt         time.Time

	mu         sync.Mutex // is never held while another lock is taken
	stopped    bool
	stopWatch  func()
	checkTimer *time.Timer
	pause      time.Duration // until the next check
}

// watch stores the function that stops the watch of the subject.
func (e *pushed) watch(stopWatch func()) {
	e.mu.Lock()
	stopped := e.stopped
	e.stopWatch = stopWatch
	e.mu.Unlock()
	if stopped {
		stopWatch()
	}
}

func (e *pushed) stop() {
	e.mu.Lock()
	stopWatch := e.stopWatch
	e.stopped = true
	e.checkTimer.Stop()
	e.mu.Unlock()
	if stopWatch != nil {
		stopWatch()
	}
}

// scheduleCheck schedules the next check, with jitter, so that consumers learnt together are not checked together.
func (e *pushed) scheduleCheck() {
	e.mu.Lock()
	defer e.mu.Unlock()
	if !e.stopped {
		e.checkTimer.Reset(e.pause + rand.N(e.pause))
		e.pause = min(4*e.pause, maxCheckInterval)
	}
}

// changed notifies this node and the others that a consumer was created, changed or deleted.
func (cs *consumers) changed(n consumerNote) {
	cs.learn(n, true)
	cs.announce(n)
}

func (cs *consumers) announce(n consumerNote) {
	if note, err := json.Marshal(n); err == nil {
		cs.s.sender.Announce(note)
	}
}

// heard handles another node's notification, or nil when a node has connected.
func (cs *consumers) heard(note []byte) {
	var n consumerNote
	switch {
	case note == nil:
		cs.discover()
	case json.Unmarshal(note, &n) != nil || n.Consumer == "":
	case n.FlowAnswer != "":
		cs.flowAnswered(consumerKey{n.Stream, n.Consumer}, n.FlowAnswer)
	case n.Subject == "" && cs.inDoubt(consumerKey{n.Stream, n.Consumer}):
		cs.tell(consumerKey{n.Stream, n.Consumer}, true)
	default:
		cs.learn(n, true)
	}
}

// inDoubt reports whether a push consumer that was reported deleted must be checked. Notifications from different nodes can be
// reordered, so the report may be about an earlier consumer of that name.
func (cs *consumers) inDoubt(key consumerKey) bool {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	e := cs.pushes[key]
	return e != nil && cs.s.now().Sub(e.learnt) < brokerTimeout
}

// learn records a consumer's deliver subject; news means that it has just changed. This is only a hint: a pump delivers according
// to the settings that it reads.
func (cs *consumers) learn(n consumerNote, news bool) {
	key := consumerKey{n.Stream, n.Consumer}
	cs.mu.Lock()
	old, p := cs.pushes[key], cs.pumps[key]
	if p != nil && news {
		p.mail.outdated, p.mail.created = true, nil
		p.signal()
	}
	same := old == nil && n.Subject == "" || old != nil && old.subject == n.Subject && old.group == n.Group
	if same && !news {
		cs.mu.Unlock()
		return
	}
	var e *pushed
	delete(cs.pushes, key)
	if n.Subject != "" && len(cs.pushes) < maxPushed && !cs.s.closed() {
		e = &pushed{subject: n.Subject, group: n.Group, learnt: cs.s.now(), pause: maxCheckInterval}
		if n.Idle > 0 {
			e.pause = min(n.Idle, maxCheckInterval) + minCheckInterval
		}
		e.checkTimer = time.AfterFunc(maxCheckInterval, func() { cs.tell(key, true) })
		e.scheduleCheck()
		cs.pushes[key] = e
	}
	cs.mu.Unlock()
	if old != nil {
		old.stop()
	}
	if e != nil {
		e.watch(cs.s.sender.Watch(e.subject, func() { cs.tell(key, false) }))
	}
	if p != nil || e != nil && cs.subscribed(e) {
		cs.tell(key, false)
	}
}

// forget drops a push consumer that no longer exists, unless it was learnt again meanwhile, and reports whether it did.
func (cs *consumers) forget(key consumerKey, e *pushed) bool {
	cs.mu.Lock()
	same := cs.pushes[key] == e
	if same {
		delete(cs.pushes, key)
	}
	cs.mu.Unlock()
	if same {
		e.stop()
	}
	return same
}

// tell makes the pump of a push consumer look for subscribers, and optionally check that the consumer exists. It does not block.
func (cs *consumers) tell(key consumerKey, checkExists bool) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if p := cs.pumpOf(key); p != nil {
		p.mail.look, p.mail.checkExists = true, p.mail.checkExists || checkExists
		p.signal()
	}
}

// subscribed reports whether a client of this node subscribes to a push consumer's deliveries. As in JetStream, a subscriber with
// a wildcard or outside the deliver group does not count, since it would use up the messages.
func (cs *consumers) subscribed(e *pushed) bool {
	_, here := cs.s.sender.Subscribed(e.subject, e.group)
	return here
}

// grouped reports whether a consumer is known to have a deliver group.
func (cs *consumers) grouped(key consumerKey) bool {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	e := cs.pushes[key]
	return e != nil && e.group != ""
}

// roomForPush reports whether the node can watch the deliver subject of a consumer.
func (cs *consumers) roomForPush(key consumerKey) bool {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return len(cs.pushes) < maxPushed || cs.pushes[key] != nil
}

// discover starts listing the cluster's push consumers, or schedules another listing if one is running. It does not block.
func (cs *consumers) discover() {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.listMore = true
	if !cs.listing {
		cs.listing = cs.s.spawn(cs.list)
	}
}

// list retries until it has a listing that is newer than the last call of discover.
func (cs *consumers) list() {
	const longestPause = 30 * time.Second
	for pause := firstRetry; ; {
		cs.mu.Lock()
		more := cs.listMore
		cs.listing, cs.listMore = more, false
		cs.mu.Unlock()
		if !more {
			return
		}
		queues, err := await(cs.s, func(done func([]stream.Listed, error)) {
			cs.s.unguarded.ListQueues(caller.Local("nats"), cs.s.deadline(), done)
		})
		if err == nil {
			cs.learnListed(queues)
			continue
		}
		select {
		case <-cs.s.closing:
			return
		case <-time.After(pause):
			pause = min(pause*3/2, longestPause)
			cs.discover()
		}
	}
}

func (cs *consumers) learnListed(queues []stream.Listed) {
	for _, q := range queues {
		s := settingsOf(q.Client)
		if s.DeliverSubject == "" {
			continue
		}
		name := streamName(q.Topic)
		if st := cs.s.current().byName[name]; q.Partition > 0 || st != nil && len(st.topic.Partitions) > 1 {
			name += partitionMark + strconv.Itoa(int(q.Partition))
		}
		cs.learn(consumerNote{Stream: name, Consumer: q.Name, Subject: s.DeliverSubject, Group: s.DeliverGroup}, false)
	}
}
