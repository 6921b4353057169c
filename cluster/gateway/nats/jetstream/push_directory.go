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

// mostPushed bounds the push consumers that a member knows of.
const mostPushed = 1 << 18

// When a member asks whether a push consumer without a subscriber here is still there. The pause grows from the first to the
// last. Nothing else tells it of one that was inactive for too long, or whose stream was deleted.
const firstInquiry, lastInquiry = 10 * time.Second, 2 * time.Hour

// consumerNote is what members tell each other when a consumer was made, changed or deleted. Members of other builds read it.
type consumerNote struct {
	Stream   string        `json:"stream"`
	Consumer string        `json:"consumer"`
	Subject  string        `json:"deliver_subject,omitempty"` // empty: it is no push consumer, or not there
	Group    string        `json:"deliver_group,omitempty"`
	Idle     time.Duration `json:"inactive_threshold,omitempty"`

	FlowAnswer string `json:"flow_answer,omitempty"` // instead: a subscriber has answered this request of flow control
}

// pushed is a push consumer that this member knows of. A subscriber says nothing but its subject, and may come to any member,
// so each member watches the deliver subjects of all. That costs no goroutine.
type pushed struct {
	subject, group string
	learnt         time.Time

	mu        sync.Mutex // is never held while another lock is taken
	stopped   bool
	stopWatch func()
	inquiry   *time.Timer
	pause     time.Duration // before the next inquiry
}

// watch keeps what ends the watch of the subject.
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
	e.inquiry.Stop()
	e.mu.Unlock()
	if stopWatch != nil {
		stopWatch()
	}
}

// inquireLater sets the next inquiry, at a time that differs from those of the consumers that were learnt with this one.
func (e *pushed) inquireLater() {
	e.mu.Lock()
	defer e.mu.Unlock()
	if !e.stopped {
		e.inquiry.Reset(e.pause + rand.N(e.pause))
		e.pause = min(4*e.pause, lastInquiry)
	}
}

// changed tells this member and the others that a consumer was made, changed or deleted.
func (cs *consumers) changed(n consumerNote) {
	cs.learn(n, true)
	cs.announce(n)
}

func (cs *consumers) announce(n consumerNote) {
	if note, err := json.Marshal(n); err == nil {
		cs.s.sender.Announce(note)
	}
}

// heard takes the note of another member, or nil for a member that has come.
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

// inDoubt reports whether a push consumer that is said to be gone has to be asked for. Notes of different members overtake each
// other, so that one may be about an earlier consumer of the name.
func (cs *consumers) inDoubt(key consumerKey) bool {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	e := cs.pushes[key]
	return e != nil && cs.s.now().Sub(e.learnt) < patience
}

// learn notes where a consumer delivers to; news says that it has changed just now. What is noted is only a reason to look:
// a pump delivers by the settings that it reads.
func (cs *consumers) learn(n consumerNote, news bool) {
	key := consumerKey{n.Stream, n.Consumer}
	cs.mu.Lock()
	old, p := cs.pushes[key], cs.pumps[key]
	if p != nil && news {
		p.mail.outdated = true
		p.rouse()
	}
	same := old == nil && n.Subject == "" || old != nil && old.subject == n.Subject && old.group == n.Group
	if same && !news {
		cs.mu.Unlock()
		return
	}
	var e *pushed
	if delete(cs.pushes, key); n.Subject != "" && len(cs.pushes) < mostPushed && !cs.s.closed() {
		e = &pushed{subject: n.Subject, group: n.Group, learnt: cs.s.now(), pause: lastInquiry}
		if n.Idle > 0 {
			e.pause = min(n.Idle, lastInquiry) + firstInquiry
		}
		e.inquiry = time.AfterFunc(lastInquiry, func() { cs.tell(key, true) })
		e.inquireLater()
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

// forget drops a push consumer that is not there, unless it was learnt again meanwhile, and reports whether it did.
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

// tell has the pump of a push consumer look for subscribers, and perhaps inquire about the consumer. It does not block.
func (cs *consumers) tell(key consumerKey, inquire bool) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if p := cs.pumpOf(key); p != nil {
		p.mail.look, p.mail.inquire = true, p.mail.inquire || inquire
		p.rouse()
	}
}

// subscribed reports whether a client of this member waits for what a push consumer delivers. As in JetStream, one who
// only looks on, with a wildcard or outside of the group, does not count: it would use the messages up.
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

// roomForPush reports whether the member can watch the deliver subject of a consumer.
func (cs *consumers) roomForPush(key consumerKey) bool {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return len(cs.pushes) < mostPushed || cs.pushes[key] != nil
}

// discover has the push consumers of the cluster listed, once more if that is under way. It does not block.
func (cs *consumers) discover() {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if cs.listMore = true; !cs.listing {
		cs.listing = cs.s.spawn(cs.list)
	}
}

// list asks until it has an answer that is newer than the last call of discover.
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
