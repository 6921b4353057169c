package coordinators

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/actors"
	groupactor "github.com/millstream-io/millstream/actors/group"
	"github.com/millstream-io/millstream/actors/supervise"
	"github.com/millstream-io/millstream/actors/wake"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/directory"
	"github.com/millstream-io/millstream/cluster/internal/own"
	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// maxGroups is how many groups may have an actor at one time on a member. Groups without members sleep, so
// this many are in use; what a client does to a further one is refused until one falls asleep.
const maxGroups = 20_000

// GroupHost keeps the actors of the groups that this member decides for: those whose partition of the
// offsets topic it leads. Which of them there are, the runtime knows, and what they are, the roster: an actor too.
type GroupHost struct {
	coordinators
	roster actors.Ref
	bytes  atomic.Int64 // that they hold, as the roster says
}

// NewGroupHost makes the kinds known and begins the life of the roster.
func NewGroupHost(node Config) (*GroupHost, error) {
	h := &GroupHost{coordinators: coordinators{
		node: node, topic: config.OffsetsTopic, partitionOf: group.PartitionOf, noun: "group",
		kind: groupactor.KindName, waker: groupactor.WakerKind, over: groupactor.Over{},
	}}
	groups := groupactor.Kind(h.ports, supervise.Replica())
	groups.Limit = cmp.Or(node.MaxGroups, maxGroups)
	node.System.Register(groups)
	node.System.Register(wake.Waker(groupactor.WakerKind, h.wakerPorts, supervise.Task()))
	node.System.Register(wake.Sweeper(groupactor.SweeperKind, h.SweeperPorts, supervise.Task()))
	node.System.Register(groupactor.Roster(func(bytes int) { h.bytes.Store(int64(bytes)) }, supervise.Task()))
	var err error
	if h.roster, err = node.System.Activate(groupactor.RosterKind, "member", 1); err != nil {
		return nil, fmt.Errorf("start the roster of groups: %w", err)
	}
	return h, nil
}

// Group implements broker.GroupDirectory.
func (h *GroupHost) Group(name string) (actors.Ref, error) { return h.find(name) }

// Term is the term in which this node coordinates a group. Errors: those of a request to its coordinator.
func (h *GroupHost) Term(name string) (uint64, error) {
	_, term, err := h.Partition(name)
	return term, err
}

// Groups implements broker.GroupDirectory.
func (h *GroupHost) Groups(deadline time.Time, done func(map[string]group.Summary, error)) {
	broker.Ask(h.roster, deadline, groupactor.List{}, done)
}

// MaxGroupBytes is what the members of all groups together may hold in memory, nearly. A small node allows less.
const MaxGroupBytes = 256 << 20

// Room implements broker.GroupDirectory.
func (h *GroupHost) Room(bytes int) bool {
	return h.bytes.Load()+int64(bytes) <= h.node.Memory.Plan.GroupMembers(MaxGroupBytes)
}

// Stopped hears of a coordinator that ended.
func (h *GroupHost) Stopped(id actors.Identity, err error) {
	h.roster.Tell(groupactor.Ended{Group: id.Name, Epoch: id.Epoch})
	if err != nil {
		h.node.Logger.Info("group coordinator ended", "group", id.Name, "epoch", id.Epoch, "err", err)
	}
}

// ports gives a life of a group what it works with.
func (h *GroupHost) ports(id actors.Identity) groupactor.Ports {
	p, epoch, err := h.Partition(id.Name)
	if err != nil || epoch != id.Epoch {
		return groupactor.Ports{}
	}
	ref := *p.Ref()
	return groupactor.Ports{
		Settings: h.node.Groups,
		Ahead:    h.node.Clocks.Ahead,
		Table:    h.node.Table,
		Submit:   h.node.Match,
		NewID:    rand.Text,
		Shortage: h.node.Memory.Shortage,
		Noted: func(e group.Entry) {
			h.node.Logger.Info("group membership", "group", id.Name, "generation", e.Generation, "member", e.Member, "reason", e.What)
		},
		Changed: func(s group.Summary) {
			h.roster.Tell(groupactor.Changed{Group: id.Name, Epoch: id.Epoch, Summary: s})
		},
		Load: func(deadline time.Time, done func(group.Stored, error)) {
			broker.QueryMachine(ref, group.Load{Group: id.Name}, deadline, done)
		},
		Append: appending(ref, id.Epoch),
		ChangeQueues: func(change group.QueueChange, deadline time.Time, done func(error)) {
			h.node.Broker().ChangeShareQueues(id.Name, change, deadline, done)
		},
		AppendWithin: func(frame []byte, w group.Within, deadline time.Time, done func(error)) {
			m := partition.Append{Acks: -1, Epoch: record.Epoch(id.Epoch), Frame: frame, Deadline: deadline}
			m.Transaction = partition.Transaction{ID: w.ID, Add: w.Enlist, ClientID: w.ClientID}
			broker.Ask(ref, deadline, m, func(a partition.Reply, err error) { done(cmp.Or(err, a.Err)) })
		},
	}
}

// Resume starts the sweeper, and waits until the groups with members have a life again in all partitions that are led
// here.
func (h *GroupHost) Resume(ctx context.Context) error {
	if _, err := h.node.System.Activate(groupactor.SweeperKind, "member", 1); err != nil {
		return fmt.Errorf("start the sweeper of groups: %w", err)
	}
	return h.AwaitAwake(ctx)
}

// wakerPorts gives the waker of a partition what it works with.
func (h *GroupHost) wakerPorts(id actors.Identity) wake.WakerPorts {
	p := h.node.Directory.Named(id.Name)
	if p == nil { // the table dropped the partition in this moment
		return wake.WakerPorts{}
	}
	return wake.WakerPorts{
		Find: func(deadline time.Time, done func([]string, error)) { h.members(p, deadline, done) },
		Wake: h.waking(id.Epoch),
		Refused: func(waiting int, err error) {
			if fault.CodeOf(err) == fault.Closing {
				return
			}
			h.node.Logger.Warn("groups with members wait for their coordinators", "partition", p.Partition().Partition, "epoch", id.Epoch,
				"groups", waiting, "err", err)
		},
	}
}

// members finds the groups of a partition that have members. Positions in topics that went while nobody could hear of
// it go too.
func (h *GroupHost) members(p *directory.Replica, deadline time.Time, done func([]string, error)) {
	ref := *p.Ref()
	q := partition.Query{Question: group.List{}, Deadline: deadline}
	broker.Ask(ref, deadline, q, func(a partition.Reply, err error) {
		if err := cmp.Or(err, a.Err); err != nil {
			done(nil, err)
			return
		}
		h.forgetGone(ref)
		var names []string
		for _, l := range a.Answer.([]group.Listed) {
			if l.Members > 0 {
				names = append(names, l.Group)
			}
		}
		done(names, nil)
	})
}

// sweepEvery is how often old positions are looked for, and sweepGroups how many groups of a partition are
// woken for it at a time.
const (
	SweepEvery  = 10 * time.Minute
	sweepGroups = 1000
)

// SweeperPorts is what the sweeper of this member works with.
func (h *GroupHost) SweeperPorts() wake.SweeperPorts {
	return wake.SweeperPorts{
		Every: SweepEvery, Aged: h.aged,
		Expire: func(name string) {
			if ref, err := h.Group(name); err == nil { // else the next sweep finds it again
				ref.Tell(group.Expire{})
			}
		},
	}
}

// aged asks all partitions that are led here for groups with old positions.
func (h *GroupHost) aged(now time.Time, done func([]string)) {
	middle := h.node.Clocks.Median(now)
	old := group.Aged{BeforeMs: middle.Add(-h.node.Groups.Retention).UnixMilli(), NowMs: middle.UnixMilli(), Limit: sweepGroups}
	h.names(old, now.Add(SweepEvery), done)
}

// TopicsDeleted makes groups forget their positions in topics that were deleted. It runs where the table
// changes, so nothing is waited for: what fails is made up for when the next term begins.
func (h *GroupHost) TopicsDeleted(now *placement.Table, deleted []*placement.Topic) {
	t := now.Topics[config.OffsetsTopic]
	if t == nil || len(deleted) == 0 {
		return
	}
	names := map[string]bool{}
	for _, d := range deleted {
		names[d.Name] = true
	}
	for p := range h.node.Directory.Residents().Replicas() {
		if ref := p.Ref(); p.Topic() != nil && p.Topic().Name == config.OffsetsTopic && ref != nil {
			h.forgetTopics(*ref, h.node.Clocks.Median(h.node.Now()), func(topic string) bool { return names[topic] })
		}
	}
}

// youngPositions is how old positions are at least that a new coordinator takes for those of a topic that is gone. The topic
// may be newer than what this member knows of the metadata, and clocks of members differ.
const youngPositions = time.Minute

// forgetGone makes groups forget their positions in topics that do not exist. What this member does not know may have been
// made elsewhere, so it has to know all first.
func (h *GroupHost) forgetGone(ref actors.Ref) {
	before := h.node.Clocks.Median(h.node.Now())
	if h.node.InCluster {
		before = before.Add(-youngPositions)
	}
	h.node.CatchUp(h.node.Now().Add(own.Timeout), func(caughtUp bool) {
		if caughtUp { // else the next term makes up for it
			h.forgetTopics(ref, before, func(topic string) bool { return h.node.Table().Topics[topic] == nil })
		}
	})
}

// forgetTopics finds the groups that have positions in topics that are gone, and tells them. Positions that were committed
// later stay: they are those of a new topic of the same name.
func (h *GroupHost) forgetTopics(ref actors.Ref, before time.Time, gone func(topic string) bool) {
	q := partition.Query{Question: group.TopicsRead{}, Deadline: h.node.Now().Add(SweepEvery)}
	broker.Ask(ref, q.Deadline, q, func(a partition.Reply, _ error) {
		read, _ := a.Answer.(map[string][]string)
		lost := map[string][]string{}
		for topic, groups := range read {
			if !gone(topic) {
				continue
			}
			for _, name := range groups {
				lost[name] = append(lost[name], topic)
			}
		}
		for name, topics := range lost {
			if ref, err := h.Group(name); err == nil {
				ref.Tell(group.ForgetTopics{Topics: topics, BeforeMs: before.UnixMilli()})
			}
		}
	})
}
