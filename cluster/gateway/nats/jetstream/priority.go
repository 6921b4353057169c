package jetstream

// The stream decides which pull of a consumer with priority groups gets a message: see stream.Claims. A pump only passes on what its
// pulls claim, and gives each Take's records to the pull that the stream has chosen.

import (
	"errors"
	"regexp"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/partition/stream"
	js "github.com/millstream-io/millstream/proto/nats/jsapi"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	defaultPinnedTTL = 2 * time.Minute
	lowestPriority   = 9
	headerPinID      = "Nats-Pin-Id"

	maxClaims       = 4096 // the pulls for one such consumer on one node; each is in every Take
	maxPriorityText = 64   // bytes of a pull's group, and of its pin
)

var groupName = regexp.MustCompile(`^[-\w/=]{1,16}$`)

// The errors and statuses of priority groups, with JetStream's texts.
var (
	errGroupName = &apiError{400, 10162, "Valid priority group name must match A-Z, a-z, 0-9, -_/=)+ and may not exceed 16 characters"}
	errNoGroup   = &apiError{400, 10160, "Provided priority group does not exist for this consumer"}

	errPriorityRange = errors.New("Priority must be between 0 and 9") //nolint:staticcheck // JetStream's text

	pinMismatch = pullStatus{code: 423, text: "Nats-Pin-Id mismatch"}
	wrongPin    = pullStatus{code: 423, text: "Nats-Wrong-Pin-Id", pending: true}
)

func checkPriority(c *js.ConsumerConfig) error {
	if c.PriorityPolicy == js.PriorityPolicyNone {
		return firstBroken([]consumerRule{
			{len(c.PriorityGroups) > 0, 400, 10196, "consumer can not have priority groups when policy is none"},
			{c.PinnedTTL > 0, 400, 10197, "PinnedTTL cannot be set when PriorityPolicy is none"},
		})
	}
	invalid := func(group string) bool { return !groupName.MatchString(group) }
	return firstBroken([]consumerRule{
		{c.DeliverSubject != "", 400, 10178, "priority groups can not be used with push consumers"},
		{len(c.PriorityGroups) == 0, 400, 10159, "Setting PriorityPolicy requires at least one PriorityGroup to be set"},
		{slices.Contains(c.PriorityGroups, ""), 400, 10161, "Group name cannot be an empty string"},
		{slices.ContainsFunc(c.PriorityGroups, invalid), errGroupName.Code, errGroupName.ErrCode, errGroupName.Description},
	})
}

// groupStates names only the first group, as JetStream does. All groups of a consumer share one pin.
func (c *consumer) groupStates(pin queue.Pin) []js.PriorityGroupState {
	if len(c.PriorityGroups) == 0 {
		return nil
	}
	return []js.PriorityGroupState{{Group: c.PriorityGroups[0], PinnedClientID: pin.ID, PinnedTS: pin.Since.UTC()}}
}

// unpin serves CONSUMER.UNPIN.
func (cs *consumers) unpin(r *request, st *streamView, name string) (any, error) {
	var q struct {
		Group string `json:"group"`
	}
	switch err := r.decode(&q); {
	case err != nil:
		return nil, err
	case q.Group == "":
		return nil, errInvalidJSON.withText("invalid JSON: consumer group not specified")
	case !groupName.MatchString(q.Group):
		return nil, errGroupName
	}
	d, err := describeQueue(r, st, name)
	if err != nil {
		return nil, err
	}
	if !slices.Contains(consumerOf(st, d).PriorityGroups, q.Group) { // so the leader is not of 0.3.0, which would reset the queue
		return nil, errNoGroup
	}
	_, err = call(r, st, cs.s.port.ResetQueue, stream.ResetQueue{Name: name, UnpinGroup: q.Group})
	return struct{}{}, err
}

// pullPriority is the part of a pull that is about priority groups.
type pullPriority struct {
	Group         string `json:"group"`
	MinPending    int64  `json:"min_pending"`
	MinAckPending int64  `json:"min_ack_pending"`
	PinID         string `json:"id"`
	Priority      int    `json:"priority"`
}

// unfitFor returns why a consumer rejects the pull, or nothing.
func (q *pullPriority) unfitFor(c *consumer) string {
	switch {
	case (q.MinPending != 0 || q.MinAckPending != 0) && c.PriorityPolicy != js.PriorityPolicyOverflow:
		return "Not a Overflow Priority consumer"
	case q.PinID != "" && c.PriorityPolicy != js.PriorityPolicyPinned:
		return "Not a Pinned Client Priority consumer"
	case c.PriorityPolicy == js.PriorityPolicyNone:
		return ""
	case q.Group == "":
		return "Priority Group missing"
	case !slices.Contains(c.PriorityGroups, q.Group):
		return "Invalid Priority Group"
	}
	return ""
}

// claim gives the Take with a number the claims of the pulls that are ready or renew a pin, and returns those pulls. It does nothing
// without priority groups.
func (p *pump) claim(t *stream.Take, number uint64) (claimants []*pull) {
	c := p.consumer
	if c.PriorityPolicy == js.PriorityPolicyNone || t.Records == 0 && !slices.ContainsFunc(p.pulls, p.renewsPin) {
		return nil
	}
	t.Claims = &stream.Claims{Gateway: p.id}
	if c.PriorityPolicy == js.PriorityPolicyPinned {
		t.Claims.PinTTL = max(c.PinnedTTL, time.Nanosecond)
	}
	for _, w := range p.pulls {
		claim := stream.Claim{Group: w.priority.Group, New: !w.claimed}
		switch {
		case t.Records > 0 && p.ready(w):
			w.offered, claim.Records = number, w.left
		case p.renewsPin(w):
			t.Wait = 0 // the pull may be ready soon, and needs a real claim then
		default:
			continue
		}
		if w.bytesLeft > 0 && w.bytesLeft <= broker.MaxAnswerBytes {
			claim.Bytes, claim.Strict = w.bytesLeft, !c.HeadersOnly
		}
		switch c.PriorityPolicy { // it may have changed since the pull arrived
		case js.PriorityPolicyOverflow:
			claim.MinPending, claim.MinOut = w.priority.MinPending, w.priority.MinAckPending
		case js.PriorityPolicyPinned:
			claim.PinID = w.priority.PinID
		default:
			claim.Rank = w.priority.Priority
		}
		claimants, t.Claims.List = append(claimants, w), append(t.Claims.List, claim)
	}
	return claimants
}

// renewsPin reports whether the stream has yet to hear of a pull with a pin. It must, even while a quota or a slow client holds the pull.
func (p *pump) renewsPin(w *pull) bool {
	return p.consumer.PriorityPolicy == js.PriorityPolicyPinned && w.priority.PinID != "" && !w.claimed && !w.ended
}

// reviseClaims ends the wait of a Take that lacks the claim of a pull, which may be better than the others.
func (p *pump) reviseClaims() {
	lacks := func(w *pull) bool { return w.offered != p.begun && (p.ready(w) || p.consumer != nil && p.renewsPin(w)) }
	if f := p.flight; f != nil && f.claims && f.cancel != nil && slices.ContainsFunc(p.pulls, lacks) {
		f.cancelWait()
	}
}

// award ends the pulls with a stale pin, and returns the pull for which the records are. It is nil if the Take had no claims.
func (p *pump) award(claimants []*pull, taken *broker.Taken) *pull {
	a := taken.Award
	if a == nil || len(claimants) == 0 {
		return nil
	}
	for _, i := range a.Stale {
		if w := claimants[i]; a.PassedOver {
			p.end(w, wrongPin)
		} else {
			p.end(w, pinMismatch)
		}
	}
	for _, w := range claimants {
		w.claimed = true
	}
	if a.PinID != "" {
		claimants[a.To].priority.PinID = a.PinID
	}
	return claimants[a.To]
}

// moveToEnd gives a pull the last turn.
func (p *pump) moveToEnd(w *pull) {
	if i := slices.Index(p.pulls, w); i >= 0 {
		p.pulls = append(slices.Delete(p.pulls, i, i+1), w)
	}
}

func pinHeader(id string) []record.Header {
	if id == "" {
		return nil
	}
	return []record.Header{{Key: headerPinID, Value: []byte(id)}}
}

// withoutPinHeader drops the pin of an earlier delivery from a message that was published again. Clients would take it for their own.
func withoutPinHeader(r *record.Record) *record.Record {
	isPin := func(h record.Header) bool { return h.Key == headerPinID }
	if !slices.ContainsFunc(r.Headers, isPin) {
		return r
	}
	own := *r
	own.Headers = slices.DeleteFunc(slices.Clone(r.Headers), isPin)
	return &own
}

// pinBytes is the most that the pin adds to a message.
func (c *consumer) pinBytes() int {
	if c.PriorityPolicy != js.PriorityPolicyPinned {
		return 0
	}
	return len("NATS/1.0\r\n"+headerPinID+": \r\n\r\n") + stream.MaxPinIDBytes
}
