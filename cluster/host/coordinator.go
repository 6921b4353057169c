package host

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/host/assignor"
	"github.com/millstream-io/millstream/cluster/host/kafka"
	"github.com/millstream-io/millstream/proto/fault"
)

// The protocol type and name of hosts in a group. The type is that of consumers, so that Kafka's tools show assignments and lag.
const (
	protocolType  = "consumer"
	tasksProtocol = "millstream-tasks"
)

// Request timeouts: of a heartbeat, of LeaveGroup, and of a join or sync in addition to the rebalance timeout.
const (
	beatTime  = 2 * time.Second
	leaveTime = 1500 * time.Millisecond
	joinTime  = 10 * time.Second
)

// coordinator is the client of one group's coordinator. Its calls block, do not retry, and may run concurrently.
type coordinator struct {
	client     *kgo.Client
	group      string
	instance   string
	protocol   string
	session    time.Duration // also the rebalance timeout: hosts rejoin at once, whatever their tasks are doing
	partitions func(topic string) int
	cutOff     func() bool // may be nil
	reporter   *reporter   // nil: heartbeats carry no reports

	at atomic.Pointer[kgo.Broker] // nil: it must be looked up
}

// subscription encodes a bid as consumer member metadata.
func subscription(b assignor.Bid) []byte {
	s := kmsg.NewConsumerMemberMetadata()
	for _, sub := range b.Offer.Subs {
		s.Topics = append(s.Topics, sub.Inputs...)
	}
	slices.Sort(s.Topics)
	s.UserData = b.Encode()
	return s.AppendTo(nil)
}

// assignment encodes a share as a consumer assignment.
func (c *coordinator) assignment(a assignor.Assigned) []byte {
	to := kmsg.NewConsumerMemberAssignment()
	to.UserData = a.Share.Encode()
	if a.Share.Table == nil {
		return to.AppendTo(nil)
	}
	read := assignor.Partitions(a.Share.Table, a.Host)
	for _, name := range slices.Sorted(maps.Keys(read)) {
		t, there := kmsg.ConsumerMemberAssignmentTopic{Topic: name}, c.partitions(name)
		for _, p := range read[name] {
			if int(p) < there { // the inputs of a task may have different partition counts
				t.Partitions = append(t.Partitions, int32(p))
			}
		}
		to.Topics = append(to.Topics, t)
	}
	return to.AppendTo(nil)
}

func (c *coordinator) join(ctx context.Context, id string, metadata []byte) assignor.Joined {
	q := kmsg.NewPtrJoinGroupRequest()
	q.Group, q.MemberID, q.InstanceID, q.ProtocolType = c.group, id, &c.instance, protocolType
	q.SessionTimeoutMillis, q.RebalanceTimeoutMillis = int32(c.session.Milliseconds()), int32(c.session.Milliseconds())
	q.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: c.protocol, Metadata: metadata}}
	a, err := ask[*kmsg.JoinGroupResponse](ctx, c, c.session+joinTime, q)
	if err != nil {
		return assignor.Joined{Err: err}
	}
	j := assignor.Joined{Who: assignor.Who{ID: a.MemberID, Generation: a.Generation}, Err: c.refused(a.ErrorCode)}
	if a.LeaderID != a.MemberID || a.SkipAssignment {
		return j
	}
	for _, m := range a.Members {
		var s kmsg.ConsumerMemberMetadata
		if s.ReadFrom(m.ProtocolMetadata) != nil {
			s.UserData = nil // the assignor rejects it
		}
		j.Entries = append(j.Entries, assignor.Entry{ID: m.MemberID, Bid: s.UserData})
	}
	return j
}

func (c *coordinator) sync(ctx context.Context, s assignor.Sync) assignor.Synced {
	q := kmsg.NewPtrSyncGroupRequest()
	q.Group, q.MemberID, q.InstanceID, q.Generation = c.group, s.ID, &c.instance, s.Generation
	q.ProtocolType, q.Protocol = kmsg.StringPtr(protocolType), &c.protocol
	for _, a := range s.Assigned {
		q.GroupAssignment = append(q.GroupAssignment, kmsg.SyncGroupRequestGroupAssignment{MemberID: a.ID, MemberAssignment: c.assignment(a)})
	}
	a, err := ask[*kmsg.SyncGroupResponse](ctx, c, c.session+joinTime, q)
	if err != nil {
		return assignor.Synced{Err: err}
	}
	var got kmsg.ConsumerMemberAssignment
	if got.ReadFrom(a.MemberAssignment) != nil {
		got.UserData = nil
	}
	return assignor.Synced{Assigned: len(a.MemberAssignment) > 0, Share: got.UserData, Err: c.refused(a.ErrorCode)}
}

func (c *coordinator) beat(ctx context.Context, who assignor.Who) error {
	q := kmsg.NewPtrHeartbeatRequest()
	q.Group, q.MemberID, q.InstanceID, q.Generation = c.group, who.ID, &c.instance, who.Generation
	heard := c.reporter.load(q)
	a, err := ask[*kmsg.HeartbeatResponse](ctx, c, beatTime, q)
	if heard(a); err != nil {
		return err
	}
	return c.refused(a.ErrorCode)
}

// sendFinalReports sends the last log lines of a run that has left the group.
func (c *coordinator) sendFinalReports() {
	if c.reporter == nil {
		return
	}
	c.reporter.sendFinalReports(func(ctx context.Context) {
		q := kmsg.NewPtrHeartbeatRequest()
		q.Group, q.Generation = c.group, -1
		heard := c.reporter.load(q)
		a, _ := ask[*kmsg.HeartbeatResponse](ctx, c, finalReportTimeout, q) // an error could not be reported any more
		heard(a)
	})
}

// leave removes the member from the group. A member without an id is identified by its group.instance.id.
func (c *coordinator) leave(ctx context.Context, who assignor.Who) error {
	q := kmsg.NewPtrLeaveGroupRequest()
	q.Group, q.MemberID = c.group, who.ID
	q.Members = []kmsg.LeaveGroupRequestMember{{MemberID: who.ID, InstanceID: &c.instance, Reason: kmsg.StringPtr("its run has ended")}}
	a, err := ask[*kmsg.LeaveGroupResponse](ctx, c, leaveTime, q)
	if err != nil {
		return err
	}
	return c.refused(a.ErrorCode)
}

// ask sends a request. After any failure, the coordinator is looked up again, because one whose machine is down returns no
// NOT_COORDINATOR.
func ask[A kmsg.Response](ctx context.Context, c *coordinator, within time.Duration, q kmsg.Request) (a A, err error) {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	if c.cutOff != nil && c.cutOff() {
		return a, c.failed(context.DeadlineExceeded)
	}
	at := c.at.Load()
	if at == nil {
		if at, err = c.find(ctx); err != nil {
			return a, err
		}
	}
	got, err := at.Request(ctx, q)
	if err != nil {
		c.at.Store(nil)
		c.client.ForceMetadataRefresh() // the same broker may have another address now
		return a, c.failed(err)
	}
	return got.(A), nil
}

func (c *coordinator) find(ctx context.Context) (*kgo.Broker, error) {
	q := kmsg.NewPtrFindCoordinatorRequest()
	q.CoordinatorKey = c.group
	a, err := q.RequestWith(ctx, c.client)
	if err != nil {
		return nil, c.failed(err)
	}
	if err := c.refused(a.ErrorCode); err != nil {
		return nil, err
	}
	at := c.client.Broker(int(a.NodeID))
	c.at.Store(at)
	return at, nil
}

// failed converts the error of a request without a response. An authentication failure is not retryable.
func (c *coordinator) failed(err error) error {
	if kept := c.authError(err); kept != nil {
		return kept
	}
	var said *kerr.Error
	if errors.As(err, &said) && !said.Retriable {
		return c.refused(said.Code)
	}
	return fault.New(fault.Unreachable, "the coordinator of group %q does not respond: %w", c.group, err)
}

// authError returns the fault if err is an authentication or authorization failure, and otherwise nil.
func (c *coordinator) authError(err error) error {
	return kafka.NotAdmitted(err, fmt.Sprintf("take part in group %q", c.group))
}

// groupCodes are the errors that a member reacts to.
var groupCodes = []fault.Code{
	fault.RebalanceInProgress, fault.IllegalGeneration, fault.UnknownMember, fault.MemberIDRequired, fault.FencedInstanceID,
	fault.InconsistentGroupProtocol,
}

// refused converts the error code of a response, and returns nil for none.
func (c *coordinator) refused(code int16) error {
	said := kerr.TypedErrorForCode(code)
	known := slices.IndexFunc(groupCodes, func(c fault.Code) bool { return c.Kafka() == code })
	switch {
	case said == nil:
		return nil
	case known >= 0:
		return fault.New(groupCodes[known], "the coordinator responds with %s", said.Message)
	case code == fault.InvalidSessionTimeout.Kafka():
		return fault.New(fault.InvalidSessionTimeout, "the cluster does not accept a session timeout of %s", c.session).
			WithHint("set Config.SessionTimeout within group.min.session.timeout.ms and group.max.session.timeout.ms, mostly 6 s to 30 min")
	case said.Retriable:
		c.at.Store(nil)
		return fault.New(fault.CoordinatorNotAvailable, "the coordinator of group %q: %w", c.group, said)
	}
	if kept := c.authError(said); kept != nil {
		return kept
	}
	return fault.New(fault.InvalidRequest, "the coordinator of group %q rejects the request: %w", c.group, said)
}
