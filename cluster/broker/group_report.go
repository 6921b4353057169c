package broker

import (
	"context"
	"time"

	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// GroupReport describes a group that this node coordinates, including the history of its state, for which the Kafka protocol has
// no field. Its JSON keys are stable.
type GroupReport struct {
	Name        string            `json:"name"`
	State       string            `json:"state"`
	Type        string            `json:"type"`     // "consumer" for Kafka clients, "millstream" for those over gRPC and in-process
	Protocol    string            `json:"protocol"` // the assignor; empty during a rebalance and for an empty group
	Generation  int32             `json:"generation"`
	Members     int               `json:"members"`
	Assignments []GroupAssignment `json:"assignments"` // one for each group member; never null
	Positions   int               `json:"positions"`   // committed offsets
	Journal     []GroupEvent      `json:"journal"`     // the latest events, oldest first; never null

	// Kind is "classic", "consumer" (KIP-848) or "share" (KIP-932). For the last two, Generation is the group epoch.
	Kind            string `json:"kind,omitempty"`
	AssignmentEpoch int32  `json:"assignment_epoch,omitzero"` // the group epoch for which the target assignment was computed

	Hosted bool `json:"hosted,omitempty"` // its members stand for the nodes that run an application or a sink
}

// GroupAssignment is one group member and its partitions by topic, ascending. The partitions are nil during a rebalance, and for
// group types whose assignments the node cannot decode.
type GroupAssignment struct {
	Member     string             `json:"member"`
	Instance   string             `json:"instance"` // instance id of a static member (KIP-345)
	Client     string             `json:"client"`
	Host       string             `json:"host"`
	Partitions map[string][]int32 `json:"partitions"`

	// Members of consumer and share groups also have these.
	Epoch   int32              `json:"epoch,omitzero"`
	Classic bool               `json:"classic,omitzero"` // it uses the classic protocol in a consumer group
	Topics  []string           `json:"topics,omitempty"` // subscribed by name
	Pattern string             `json:"pattern,omitzero"`
	Target  map[string][]int32 `json:"target,omitzero"` // its partitions once the group is stable
}

// GroupEvent is an entry of a group's journal. Member is the group member that caused it, if any.
type GroupEvent struct {
	At         time.Time `json:"at"`
	Generation int32     `json:"generation"`
	Member     string    `json:"member"`
	What       string    `json:"what"`
}

// inspectTimeout bounds an inspection whose context has no deadline.
const inspectTimeout = 30 * time.Second

// InspectGroup implements Port.
func (b *Broker) InspectGroup(ctx context.Context, who Who, name string) (GroupReport, error) {
	return Inspect(ctx, b, b.c.Now(), who, name)
}

// Inspect implements InspectGroup on top of any Groups.
func Inspect(ctx context.Context, p Groups, now time.Time, who Who, name string) (GroupReport, error) {
	deadline, ok := ctx.Deadline()
	if !ok {
		deadline = now.Add(inspectTimeout)
	}
	d, err := Await(ctx, func(done func(DescribedGroup)) {
		p.DescribeGroups(who, []string{name}, deadline, func(d []DescribedGroup) { done(d[0]) })
	})
	switch {
	case err != nil:
		return GroupReport{}, fault.New(fault.RequestTimedOut, "group %q did not respond: %w", name, err).
			WithHint("try again in a moment")
	case d.Err != nil:
		return GroupReport{}, d.Err
	case d.State == group.Dead:
		return GroupReport{}, fault.New(fault.GroupIDNotFound, "group %q does not exist", name).
			WithHint("check the name with a group listing")
	}
	return reportOf(d), nil
}

func reportOf(d DescribedGroup) GroupReport {
	r := GroupReport{
		Name: d.Name, State: d.State.String(), Type: d.ProtocolType, Protocol: d.Protocol, Generation: d.Generation,
		Members: len(d.Members), Positions: d.Positions, Kind: d.Kind.String(), AssignmentEpoch: d.AssignmentEpoch, Hosted: d.Hosted(),
		Assignments: make([]GroupAssignment, len(d.Members)), Journal: make([]GroupEvent, len(d.Journal)),
	}
	for i, of := range d.Members {
		a := GroupAssignment{
			Member: of.ID, Instance: of.Instance, Client: of.ClientID, Host: of.ClientHost,
			Epoch: of.Epoch, Classic: of.Classic, Topics: of.Topics, Pattern: of.Pattern,
		}
		if parts, ok := d.PartitionsOf(of); ok {
			a.Partitions = partitionsByTopic(parts)
		}
		if d.Kind != group.KindClassic {
			a.Target = partitionsByTopic(TargetOf(of))
		}
		r.Assignments[i] = a
	}
	for i, e := range d.Journal {
		r.Journal[i] = GroupEvent{At: e.At, Generation: e.Generation, Member: e.Member, What: e.What}
	}
	return r
}

// TargetOf returns the target assignment of a member, ascending.
func TargetOf(m group.DescribedMember) (parts []group.TopicPartition) {
	for _, t := range m.Target {
		for _, n := range t.Partitions {
			parts = append(parts, group.TopicPartition{Topic: t.Topic, Partition: record.Partition(n)})
		}
	}
	return parts
}

func partitionsByTopic(parts []group.TopicPartition) map[string][]int32 {
	byTopic := map[string][]int32{}
	for _, p := range parts {
		byTopic[p.Topic] = append(byTopic[p.Topic], int32(p.Partition))
	}
	return byTopic
}
