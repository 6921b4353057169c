package jetstream

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/gateway/nats/router"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/nats"
	js "github.com/millstream-io/millstream/proto/nats/jsapi"
	"github.com/millstream-io/millstream/proto/record"
)

// Limits on waiting pulls, in addition to each consumer's own. Pulls count by their weight. A node with little memory has fewer.
const (
	maxPulls         = 1 << 18
	sessionPullsPart = 4 // one connection may have this fraction
)

// minHeartbeat is the shortest heartbeat interval, so that one pull cannot keep the node busy.
const minHeartbeat = 10 * time.Millisecond

// pullStatus is the status line of a message that has only headers. Clients compare code and text.
type pullStatus struct {
	code    int
	text    string
	pending bool // it reports how much the pull had left to receive
}

// The statuses that a consumer sends to waiting clients.
var (
	idleHeartbeat      = pullStatus{code: 100, text: "Idle Heartbeat"}
	flowRequest        = pullStatus{code: 100, text: "FlowControl Request"}
	noMessages         = pullStatus{code: 404, text: "No Messages"}
	requestTimeout     = pullStatus{code: 408, text: "Request Timeout", pending: true}
	batchCompleted     = pullStatus{code: 409, text: "Batch Completed", pending: true}
	exceedsMaxBytes    = pullStatus{code: 409, text: "Message Size Exceeds MaxBytes", pending: true}
	serverShutdown     = pullStatus{code: 409, text: "Server Shutdown", pending: true}
	exceededWaiting    = pullStatus{code: 409, text: "Exceeded MaxWaiting"}
	consumerDeleted    = pullStatus{code: 409, text: "Consumer Deleted"}
	leadershipChange   = pullStatus{code: 409, text: "Leadership Change"}
	pushBased          = pullStatus{code: 409, text: "Consumer is push based"}
	requiredLevel      = pullStatus{code: 412, text: "Required Api Level"}
	statusNoResponders = pullStatus{code: 503}
	silence            = pullStatus{} // ends a pull without a status
)

func (s pullStatus) header(more ...record.Header) []byte {
	return nats.AppendStatus(nil, s.code, s.text, more...)
}

func numberHeader[N int | uint64](name string, n N) record.Header {
	return record.Header{Key: name, Value: strconv.AppendUint(nil, uint64(n), 10)}
}

// pull is a waiting receiver of messages: a CONSUMER.MSG.NEXT request, or the subscribers of a push consumer, which act as one
// endless pull. Its pump owns it, except for the two atomic flags.
type pull struct {
	inbox   string
	to      []byte        // inbox
	session *session      // nil for a push consumer
	among   *router.Scope // which subscribers of the inbox receive; nil without authentication

	left      int // messages
	bytesLeft int // 0: any number
	noWait    bool
	wait      time.Duration // as requested
	expires   time.Time     // zero: never
	heartbeat time.Duration // 0: none
	priority  pullPriority

	offered   uint64    // the number of the latest Take that had its claim
	claimed   bool      // the leader has responded to such a Take
	since     uint64    // the number of calls that its pump had started when it arrived
	round     uint64    // the number of the call that last brought it a message
	beat      time.Time // when the next heartbeat is due
	served    bool      // it has received a message
	ended     bool
	unbilled  int // bytes
	stopWatch func()

	doubted atomic.Bool // the inbox may have lost its last subscriber
	crowded atomic.Bool // the inbox has much pending output
}

// outgoing addresses a message to the pull.
func (w *pull) outgoing(m nats.Message) router.Outgoing {
	return router.Outgoing{To: w.to, Among: w.among, Message: m}
}

// weight is 1 for a typical inbox. It grows with the inbox's bytes and tokens, because the router's watch needs memory for both.
func (w *pull) weight() int64 { return int64(1 + len(w.inbox)/256 + strings.Count(w.inbox, ".")/4) }

// pullRequest is the body of CONSUMER.MSG.NEXT.
type pullRequest struct {
	Batch     int           `json:"batch"`
	MaxBytes  int           `json:"max_bytes"`
	NoWait    bool          `json:"no_wait"`
	Expires   time.Duration `json:"expires"`
	Heartbeat time.Duration `json:"idle_heartbeat"`
	pullPriority
}

// parsePull reads a body: JSON, the number of messages, or anything else for one message.
func parsePull(body []byte, now time.Time) (*pull, error) {
	var q pullRequest
	body = bytes.TrimSpace(body)
	if !hasPrefix(body, "{") {
		if n, err := strconv.Atoi(string(body)); err == nil {
			q.Batch = n
		}
	} else if err := json.Unmarshal(body, &q); err != nil {
		return nil, err
	}
	switch {
	case q.Heartbeat > 0 && q.Heartbeat > q.Expires/2:
		return nil, errors.New("heartbeat value too large")
	case q.Priority < 0 || q.Priority > lowestPriority:
		return nil, errPriorityRange
	case len(q.Group) > maxPriorityText || len(q.PinID) > maxPriorityText: // they are kept while the pull waits
		return nil, errors.New("group or id too long")
	}
	w := &pull{left: max(q.Batch, 1), bytesLeft: max(q.MaxBytes, 0), noWait: q.NoWait, wait: q.Expires, priority: q.pullPriority}
	if q.Expires != 0 {
		w.expires = now.Add(q.Expires)
	}
	if q.Heartbeat > 0 {
		w.heartbeat = max(q.Heartbeat, minHeartbeat)
		w.beat = now.Add(w.heartbeat)
	}
	return w, nil
}

// next handles a CONSUMER.MSG.NEXT request on the reader, and reports whether the subject names a stream.
func (cs *consumers) next(c *session, m *nats.Message) bool {
	streamName, name, ok := strings.Cut(string(m.Subject[len(nextPrefix):]), ".")
	if !ok || !validConsumerName(name) {
		return false
	}
	if err := cs.s.authorize(c.who, access.Read, streamName); err != nil { // the pump checks the ACL on the group
		c.refusePull(m.Reply, statusOf(err))
		return true
	}
	if _, err := cs.s.lookup(streamName); err != nil {
		return false
	}
	if level, asked := headerValue(m.Header, headerRequiredLevel); asked && !levelServed(string(level)) {
		c.refusePull(m.Reply, requiredLevel)
		return true
	}
	cs.pull(c, consumerKey{streamName, name}, m.Reply, m.Payload)
	return true
}

// pull hands a request for messages to the pump of its consumer.
func (cs *consumers) pull(c *session, key consumerKey, inbox, body []byte) {
	if len(inbox) == 0 {
		return
	}
	w, err := parsePull(body, cs.s.now())
	if err != nil {
		c.refusePull(inbox, pullStatus{code: 400, text: fmt.Sprintf("Bad Request - %.200v", err)})
		return
	}
	w.inbox, w.to, w.session, w.among = string(inbox), bytes.Clone(inbox), c, c.own
	if c.pulls.Load() >= cs.s.maxPulls/sessionPullsPart || cs.pulls.Load() >= cs.s.maxPulls {
		c.refusePull(inbox, w.tooMany())
		return
	}
	cs.flush(c)
	cs.mu.Lock()
	p := cs.pumpOf(key)
	if p != nil {
		p.count(w, 1)
		p.mail.pulls = append(p.mail.pulls, w)
		p.signal()
	}
	cs.mu.Unlock()
	if p == nil {
		c.refusePull(inbox, serverShutdown)
	}
}

func (c *session) refusePull(inbox []byte, s pullStatus) {
	if len(inbox) > 0 && s != silence {
		c.client.Send([]router.Outgoing{{To: inbox, Message: nats.Message{Header: s.header()}}})
	}
}

// tooMany returns the status for a pull over the limit. A pull with heartbeats gets none: its client would retry at once, and
// without a status it retries when it misses the heartbeats.
func (w *pull) tooMany() pullStatus {
	if w.heartbeat > 0 {
		return silence
	}
	return exceededWaiting
}

// rejection returns why a consumer with so many waiting pulls rejects this one.
func (w *pull) rejection(c *consumer, waiting int) (s pullStatus, refused bool) {
	exceeded := func(what string, limit any) pullStatus {
		return pullStatus{code: 409, text: fmt.Sprintf("Exceeded %s of %v", what, limit)}
	}
	switch {
	case c.DeliverSubject != "":
		return pushBased, true
	case c.MaxBatch > 0 && w.left > c.MaxBatch:
		return exceeded("MaxRequestBatch", c.MaxBatch), true
	case c.MaxExpires > 0 && w.wait > c.MaxExpires:
		return exceeded("MaxRequestExpires", c.MaxExpires), true
	case c.MaxBytes > 0 && w.bytesLeft > c.MaxBytes:
		return exceeded("MaxRequestMaxBytes", c.MaxBytes), true
	case w.priority.unfitFor(c) != "":
		return pullStatus{code: 400, text: "Bad Request - " + w.priority.unfitFor(c)}, true
	case waiting >= c.queue.MaxWaiting, waiting >= maxClaims && c.PriorityPolicy != js.PriorityPolicyNone:
		return w.tooMany(), true
	}
	return silence, false
}

// endsWhenEmpty reports whether the pull ends when the consumer has no more. With no_wait and expires it waits for the first
// message only.
func (w *pull) endsWhenEmpty() bool { return w.noWait && (w.served || w.expires.IsZero()) }
