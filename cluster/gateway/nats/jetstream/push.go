package jetstream

import (
	"errors"
	"math"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

// The flow control window: the bytes that a consumer may send ahead of its subscriber. It doubles with each reply.
const firstWindow, maxWindow = 2 << 20, 32 << 20

// flowControl tracks how far a push consumer is ahead of its subscriber. At half the window it sends a flow control request among
// the messages, and the subscriber replies when it reaches that request.
type flowControl struct {
	unanswered atomic.Pointer[string] // the reply subject of the request; the reader that receives the reply clears it

	// The pump owns the remaining fields.
	window int // 0: there is no flow control
	ahead  int // bytes that are not known to be handled
	asked  int // of those, the ones before the request; 0: there is none
}

func (f *flowControl) stalled() bool { return f.window > 0 && f.ahead > f.window }

// flow handles the reply to a flow control request, on the reader. In a deliver group only one subscriber gets the request, and
// the request may be another node's, which is then notified.
func (cs *consumers) flow(c *session, m *nats.Message) bool {
	subject := string(m.Subject)
	tokens := strings.SplitN(subject[len(flowPrefix):], ".", 3)
	if len(tokens) != 3 {
		return false
	}
	key := consumerKey{tokens[0], tokens[1]}
	if err := cs.s.authorize(c.who, access.Read, key.stream); err != nil { // only the subscribers know the subject
		return errors.Is(err, errStreamNotFound)
	}
	if !cs.flowAnswered(key, subject) && cs.grouped(key) {
		cs.announce(consumerNote{Stream: key.stream, Consumer: key.name, FlowAnswer: subject})
	}
	return true
}

// flowAnswered reports whether subject is the reply to the request of this node's pump, which then resumes.
func (cs *consumers) flowAnswered(key consumerKey, subject string) bool {
	p := cs.running(key)
	if p == nil {
		return false
	}
	asked := p.flow.unanswered.Load()
	if asked == nil || *asked != subject || !p.flow.unanswered.CompareAndSwap(asked, nil) {
		return false
	}
	p.signal()
	return true
}

// tendPush represents this node's subscribers as one pull, for as long as there are any.
func (p *pump) tendPush() {
	wanted := p.listened && p.pushed != nil && p.consumer != nil && p.consumer.DeliverSubject == p.pushed.subject
	if p.push != nil && (!wanted || p.push.inbox != p.pushed.subject) {
		p.end(p.push, silence)
		p.sweep()
	}
	if p.push == nil && wanted {
		c := p.consumer
		p.push = &pull{
			inbox: c.DeliverSubject, to: []byte(c.DeliverSubject), among: p.readers.pushTo, left: math.MaxInt,
			heartbeat: c.Heartbeat, beat: p.now.Add(c.Heartbeat),
		}
		p.pulls = append(p.pulls, p.push)
		p.applyBackpressure(p.push)
		p.flow.unanswered.Store(nil)
		p.flow.window, p.flow.ahead, p.flow.asked = 0, 0, 0
		if c.FlowControl {
			p.flow.window = firstWindow
		}
	}
	if f := &p.flow; p.push != nil && f.asked > 0 && f.unanswered.Load() == nil {
		f.window, f.ahead, f.asked = min(2*f.window, maxWindow), f.ahead-f.asked, 0
		p.chargePush(0)
	}
}

// chargePush counts the bytes sent to the subscribers, and sends a flow control request when one is due.
func (p *pump) chargePush(size int) {
	f := &p.flow
	if f.window == 0 {
		return
	}
	f.ahead += size
	if f.asked > 0 || f.ahead <= f.window/2 {
		return
	}
	reply := flowPrefix + p.key.stream + "." + p.key.name + "." + strconv.FormatUint(rand.Uint64(), 36)
	f.asked = f.ahead
	f.unanswered.Store(&reply)
	p.out = append(p.out, p.push.outgoing(nats.Message{Reply: []byte(reply), Header: flowRequest.header()}))
}

// sendHeartbeat sends the consumer's position to a pull that has received nothing for a while.
func (p *pump) sendHeartbeat(w *pull) {
	headers := []record.Header{
		numberHeader("Nats-Last-Consumer", p.resume.base+p.position.Sequence), numberHeader("Nats-Last-Stream", uint64(p.position.Next)),
	}
	if reply := p.flow.unanswered.Load(); reply != nil && w == p.push {
		headers = append(headers, record.Header{Key: "Nats-Consumer-Stalled", Value: []byte(*reply)})
	}
	p.say(w, idleHeartbeat.header(headers...))
}
