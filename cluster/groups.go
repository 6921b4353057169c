package cluster

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/actors"
	groupactor "github.com/millstream-io/millstream/actors/group"
	"github.com/millstream-io/millstream/actors/supervise"
	"github.com/millstream-io/millstream/cluster/broker"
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

// groupHost keeps the actors of the groups that this member decides for: those whose partition of the
// offsets topic it leads. Which of them there are, the runtime knows, and what they are, the roster: an actor too.
type groupHost struct {
	m      *Member
	roster actors.Ref
	bytes  atomic.Int64 // that they hold, as the roster says
}

// newGroupHost makes the kinds known and begins the life of the roster.
func newGroupHost(m *Member) (*groupHost, error) {
	h := &groupHost{m: m}
	groups := groupactor.Kind(h.ports, supervise.Replica())
	groups.Limit = cmp.Or(m.config.maxGroups, maxGroups)
	m.system.Register(groups)
	m.system.Register(groupactor.Waker(h.wakerPorts, supervise.Task()))
	m.system.Register(groupactor.Sweeper(h.sweeperPorts, supervise.Task()))
	m.system.Register(groupactor.Roster(func(bytes int) { h.bytes.Store(int64(bytes)) }, supervise.Task()))
	var err error
	if h.roster, err = m.system.Activate(groupactor.RosterKind, "member", 1); err != nil {
		return nil, fmt.Errorf("start the roster of groups: %w", err)
	}
	return h, nil
}

// partition finds the replica that keeps a group's rows, and the term in which this member leads it.
func (h *groupHost) partition(name string) (*placed, uint64, error) {
	t := h.m.table.Load().Topics[config.OffsetsTopic]
	if t == nil {
		return nil, 0, fault.New(fault.CoordinatorNotAvailable, "topic %s is not there yet", config.OffsetsTopic).
			WithHint("find the coordinator first")
	}
	n := group.PartitionOf(name, int32(len(t.Partitions)))
	p := h.m.directory.here.Load().at[record.TopicPartition{Topic: t.ID, Partition: n}]
	if p == nil || p.ref.Load() == nil {
		return nil, 0, fault.New(fault.NotCoordinator, "group %q: its partition %s/%d is not on this member", name, t.Name, n).
			WithHint("find the coordinator again")
	}
	if cause := p.failed.Load(); cause != nil { // also where what is left of its log is shown
		return nil, 0, fault.New(fault.CoordinatorNotAvailable, "group %q: %s/%d has stopped: %w", name, t.Name, n, *cause).
			WithHint("restart the member; millstream doctor says what is damaged")
	}
	v := p.view.Load()
	switch {
	case v == nil || v.Leader && !v.Ready:
		return nil, 0, fault.New(fault.CoordinatorLoadInProgress, "group %q: %s/%d is loading its log", name, t.Name, n).
			WithHint("try again in a moment")
	case !v.Leader:
		return nil, 0, fault.New(fault.NotCoordinator, "group %q: this member does not lead %s/%d", name, t.Name, n).
			WithHint("find the coordinator again")
	}
	return p, uint64(v.Epoch), nil
}

// Group implements broker.GroupDirectory. An actor of an older term is replaced.
func (h *groupHost) Group(name string) (actors.Ref, error) {
	_, epoch, err := h.partition(name)
	if err != nil {
		return actors.Ref{}, err
	}
	if ref, ok := h.m.system.Lookup(groupactor.KindName, name); ok && ref.Identity().Epoch == epoch {
		return ref, nil
	}
	ref, err := h.m.system.Activate(groupactor.KindName, name, epoch)
	if fault.CodeOf(err) == fault.ThrottlingQuotaExceeded {
		err = fault.New(fault.CoordinatorNotAvailable, "group %q: too many groups are in use on this member: %w", name, err).
			WithHint("try again when some of them have ended")
	}
	return ref, err
}

// Groups implements broker.GroupDirectory.
func (h *groupHost) Groups(deadline time.Time, done func(map[string]group.Summary, error)) {
	broker.Ask(h.roster, deadline, groupactor.List{}, done)
}

// maxGroupBytes is what the members of all groups together may hold in memory, nearly.
const maxGroupBytes = 256 << 20

// Room implements broker.GroupDirectory.
func (h *groupHost) Room(bytes int) bool { return h.bytes.Load()+int64(bytes) <= maxGroupBytes }

// stopped hears of a coordinator that ended.
func (h *groupHost) stopped(id actors.Identity, err error) {
	h.roster.Tell(groupactor.Ended{Group: id.Name, Epoch: id.Epoch})
	if err != nil {
		h.m.config.Logger.Info("group coordinator ended", "group", id.Name, "epoch", id.Epoch, "err", err)
	}
}

// termOver hears that a waker has ended, and so a term of its partition. Coordinators whose term is over are told so:
// a Join that waits for other members would learn it from nobody else. One that begins in this moment finds out by
// itself, in ports.
func (h *groupHost) termOver() {
	if h.m.closing() {
		return // all of them end
	}
	for _, ref := range h.m.system.Living(groupactor.KindName) {
		id := ref.Identity()
		if _, epoch, err := h.partition(id.Name); err != nil || epoch != id.Epoch {
			ref.Tell(groupactor.Over{})
		}
	}
}

// ports gives a life of a group what it works with.
func (h *groupHost) ports(id actors.Identity) groupactor.Ports {
	p, epoch, err := h.partition(id.Name)
	if err != nil || epoch != id.Epoch {
		return groupactor.Ports{}
	}
	ref := *p.ref.Load()
	return groupactor.Ports{
		Settings: h.m.config.groupSettings(),
		Ahead:    h.m.clocks.ahead,
		NewID:    rand.Text,
		Noted: func(e group.Entry) {
			h.m.config.Logger.Info("group membership", "group", id.Name, "generation", e.Generation, "member", e.Member, "reason", e.What)
		},
		Changed: func(s group.Summary) {
			h.roster.Tell(groupactor.Changed{Group: id.Name, Epoch: id.Epoch, Summary: s})
		},
		Load: func(deadline time.Time, done func(group.Stored, error)) {
			q := partition.Query{Question: group.Load{Group: id.Name}, Deadline: deadline}
			broker.Ask(ref, deadline, q, func(a partition.Reply, err error) {
				stored, _ := a.Answer.(group.Stored)
				done(stored, firstError(err, a.Err))
			})
		},
		Append: func(frame []byte, deadline time.Time, done func(error)) {
			m := partition.Append{Acks: -1, Epoch: record.Epoch(id.Epoch), Frame: frame, Deadline: deadline}
			broker.Ask(ref, deadline, m, func(a partition.Reply, err error) { done(firstError(err, a.Err)) })
		},
		AppendWithin: func(frame []byte, w group.Within, deadline time.Time, done func(error)) {
			m := partition.Append{Acks: -1, Epoch: record.Epoch(id.Epoch), Frame: frame, Deadline: deadline}
			m.Transaction = partition.Transaction{ID: w.ID, Add: w.Enlist, ClientID: w.ClientID}
			broker.Ask(ref, deadline, m, func(a partition.Reply, err error) { done(firstError(err, a.Err)) })
		},
	}
}

// resume starts the sweeper, and waits until the groups with members have a life again in all partitions that are led
// here. Where a term ends meanwhile, the next one sees to that by itself.
func (h *groupHost) resume(ctx context.Context) error {
	if _, err := h.m.system.Activate(groupactor.SweeperKind, "member", 1); err != nil {
		return fmt.Errorf("start the sweeper of groups: %w", err)
	}
	var faults []error
	for _, waker := range h.m.system.Living(groupactor.WakerKind) {
		type answer struct{ err error }
		a, err := broker.Await(ctx, func(done func(answer)) {
			waker.Ask(h.m.by(ctx), groupactor.AwaitAwake{}, func(_ any, err error) { done(answer{err}) })
		})
		switch err := firstError(err, a.err); fault.CodeOf(err) {
		case fault.None, fault.NotLeader, fault.LeaderNotAvailable:
		default:
			faults = append(faults, fmt.Errorf("begin the groups of replica %s: %w", waker.Identity().Name, err))
		}
	}
	return errors.Join(faults...)
}

// wakerPorts gives the waker of a partition what it works with.
func (h *groupHost) wakerPorts(id actors.Identity) groupactor.WakerPorts {
	p := h.m.directory.named(id.Name)
	if p == nil { // the table dropped the partition in this moment
		return groupactor.WakerPorts{}
	}
	return groupactor.WakerPorts{
		Members: func(deadline time.Time, done func([]string, error)) { h.members(p, deadline, done) },
		Wake: func(name string) error {
			_, err := h.m.system.Activate(groupactor.KindName, name, id.Epoch)
			return err
		},
		Refused: func(waiting int, err error) {
			if fault.CodeOf(err) == fault.Closing {
				return
			}
			h.m.config.Logger.Warn("groups with members wait for their coordinators", "partition", p.tp.Partition, "epoch", id.Epoch,
				"groups", waiting, "err", err)
		},
	}
}

// members finds the groups of a partition that have members. Positions in topics that went while nobody could hear of
// it go too.
func (h *groupHost) members(p *placed, deadline time.Time, done func([]string, error)) {
	ref := *p.ref.Load()
	q := partition.Query{Question: group.List{}, Deadline: deadline}
	broker.Ask(ref, deadline, q, func(a partition.Reply, err error) {
		if err := firstError(err, a.Err); err != nil {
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
	sweepEvery  = 10 * time.Minute
	sweepGroups = 1000
)

// sweeperPorts is what the sweeper of this member works with.
func (h *groupHost) sweeperPorts() groupactor.SweeperPorts {
	return groupactor.SweeperPorts{
		Every: sweepEvery, Aged: h.aged,
		Expire: func(name string) {
			if ref, err := h.Group(name); err == nil { // else the next sweep finds it again
				ref.Tell(group.Expire{})
			}
		},
	}
}

// aged asks all partitions that are led here for groups with old positions.
func (h *groupHost) aged(now time.Time, done func([]string)) {
	var refs []actors.Ref
	for _, p := range h.m.directory.here.Load().byID {
		if v := p.view.Load(); p.topic != nil && p.topic.Name == config.OffsetsTopic && v != nil && v.Ready {
			refs = append(refs, *p.ref.Load())
		}
	}
	middle := h.m.clocks.middle(now)
	q := partition.Query{
		Question: group.Aged{
			BeforeMs: middle.Add(-h.m.config.OffsetsRetention).UnixMilli(), NowMs: middle.UnixMilli(), Limit: sweepGroups,
		},
		Deadline: now.Add(sweepEvery),
	}
	if len(refs) == 0 {
		done(nil)
		return
	}
	found := make([][]string, len(refs))
	var left atomic.Int64
	left.Store(int64(len(refs)))
	for i, ref := range refs {
		broker.Ask(ref, q.Deadline, q, func(a partition.Reply, _ error) {
			found[i], _ = a.Answer.([]string) // a partition that can't answer is asked again at the next sweep
			if left.Add(-1) == 0 {
				done(slices.Concat(found...))
			}
		})
	}
}

// changedTopics makes groups forget their positions in topics that were deleted. It runs where the table
// changes, so nothing is waited for: what fails is made up for when the next term begins.
func (h *groupHost) changedTopics(now *placement.Table, deleted []*placement.Topic) {
	t := now.Topics[config.OffsetsTopic]
	if t == nil || len(deleted) == 0 {
		return
	}
	names := map[string]bool{}
	for _, d := range deleted {
		names[d.Name] = true
	}
	for _, p := range h.m.directory.here.Load().byID {
		if ref := p.ref.Load(); p.topic != nil && p.topic.Name == config.OffsetsTopic && ref != nil {
			h.forgetTopics(*ref, h.m.clocks.middle(h.m.config.Now()), func(topic string) bool { return names[topic] })
		}
	}
}

// youngPositions is how old positions are at least that a new coordinator takes for those of a topic that is gone. The topic
// may be newer than what this member knows of the metadata, and clocks of members differ.
const youngPositions = time.Minute

// forgetGone makes groups forget their positions in topics that do not exist. What this member does not know may have been
// made elsewhere, so it has to know all first.
func (h *groupHost) forgetGone(ref actors.Ref) {
	before := h.m.clocks.middle(h.m.config.Now())
	if h.m.peers != nil {
		before = before.Add(-youngPositions)
	}
	h.m.catchUp(h.m.config.Now().Add(localTimeout), func(caughtUp bool) {
		if caughtUp { // else the next term makes up for it
			h.forgetTopics(ref, before, func(topic string) bool { return h.m.table.Load().Topics[topic] == nil })
		}
	})
}

// forgetTopics finds the groups that have positions in topics that are gone, and tells them. Positions that were committed
// later stay: they are those of a new topic of the same name.
func (h *groupHost) forgetTopics(ref actors.Ref, before time.Time, gone func(topic string) bool) {
	q := partition.Query{Question: group.TopicsRead{}, Deadline: h.m.config.Now().Add(sweepEvery)}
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

// groupSettings is what groups obey by this configuration.
func (c Config) groupSettings() group.Settings {
	s := group.DefaultSettings()
	s.InitialDelay, s.Retention = c.GroupRebalanceDelay, c.OffsetsRetention
	return s
}

// Group implements broker.Directory.
func (d *directory) Group(name string) (actors.Ref, error) { return d.groups.Group(name) }

// Groups implements broker.Directory.
func (d *directory) Groups(deadline time.Time, done func(map[string]group.Summary, error)) {
	d.groups.Groups(deadline, done)
}

// Room implements broker.Directory.
func (d *directory) Room(bytes int) bool { return d.groups.Room(bytes) }
