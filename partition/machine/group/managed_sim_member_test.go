package group

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/partition/assign"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// simMember is one run of a client process. It has one request in flight at a time, and works on owned whatever the coordinator
// thinks of it.
type simMember struct {
	w *groupSim
	Identity
	classic, eager, byPattern bool
	assignor                  string
	topics                    []string

	epoch         int32
	owned, told   partitionSet
	reported      partitionSet // nil: the next heartbeat has all fields
	revokeAt      int
	sendAt        int
	busy, stopped bool
	rejoin        bool
	leads         bool
	assignedFor   uint64 // the version of the metadata by which it assigned as the leader
}

func newSimMember(w *groupSim, slot int) *simMember {
	c := &simMember{
		w: w, classic: w.IntN(100) < w.classicShare, eager: w.IntN(3) == 0, byPattern: w.kind == KindConsumer && w.IntN(3) == 0,
		assignor: []string{assignorUniform, assignorRange}[w.IntN(2)], topics: []string{"a", "b"}[:1+min(slot%3, 1)], rejoin: true,
	}
	if slot < 2 && w.kind == KindConsumer {
		// In a classic group, a cooperative static member that restarts while it revokes leaves those partitions unassigned.
		c.Instance, c.eager = fmt.Sprint("static", slot), true
	}
	if !c.classic {
		c.ID = w.newID()
	}
	return c
}

func (c *simMember) stop(orderly bool) {
	c.stopped, c.owned = true, nil
	switch {
	case !orderly:
	case !c.classic && c.Instance != "":
		c.call(MemberHeartbeat{Kind: c.w.kind, Member: c.Identity, Epoch: EpochAway}, nil)
	case !c.classic:
		c.call(MemberHeartbeat{Kind: c.w.kind, Member: c.Identity, Epoch: EpochLeave}, nil)
	case c.Instance == "":
		c.call(Leave{Members: []Identity{c.Identity}}, nil)
	}
}

func (c *simMember) call(in Request, done func(Reply)) {
	c.busy = true
	c.w.call(in, func(r Reply) {
		if c.busy = false; c.stopped {
			return
		}
		switch code := fault.CodeOf(r.Err); code {
		case fault.UnknownMember, fault.FencedInstanceID, fault.FencedMemberEpoch, fault.IllegalGeneration:
			c.owned, c.told, c.epoch, c.rejoin = nil, nil, EpochJoin, true
			if c.classic && code != fault.IllegalGeneration {
				c.ID = ""
			}
		}
		done(r)
	})
}

// take starts to work on the new partitions of an assignment. The others are revoked a while later.
func (c *simMember) take(told partitionSet) {
	w := c.w
	c.told, c.owned, c.revokeAt = told, c.owned.without(nil), max(c.revokeAt, w.tick)
	if c.revokeAt == w.tick {
		c.revokeAt += w.IntN(20)
	}
	for p := range told {
		c.owned[p] = 0
		if w.kind == KindShare && !w.queues.has(p) {
			w.fail(errNoQueue, "%v", p)
		}
		if w.kind == KindConsumer && len(w.owners(p)) > 1 {
			w.fail(errTwoOwners, "%v: %q", p, w.owners(p))
		}
	}
}

func (c *simMember) act() {
	revoking := len(c.owned) > len(c.told)
	if revoking && c.w.tick >= c.revokeAt {
		c.owned, c.sendAt, c.rejoin, revoking = c.told, 0, true, false
	}
	if !c.classic && c.w.kind == KindConsumer && len(c.owned) > 0 && c.w.faulty(20) {
		c.commit()
	}
	switch {
	case c.busy:
	case c.classic && c.rejoin && !revoking:
		c.join()
	case c.w.tick < c.sendAt:
	case c.classic:
		c.call(Heartbeat{Who: c.Identity, Generation: c.epoch}, func(r Reply) {
			c.sendAt = c.w.tick + 10
			c.rejoin = c.rejoin || fault.CodeOf(r.Err) == fault.RebalanceInProgress || c.leads && c.assignedFor != c.w.table.Version
		})
	default:
		c.heartbeat()
	}
}

func (c *simMember) heartbeat() {
	w := c.w
	if c.Instance == "" && w.faulty(60) {
		c.topics, c.reported = []string{"a", "b"}[w.IntN(2):], nil
	}
	in, owned := MemberHeartbeat{Kind: w.kind, Member: c.Identity, Epoch: c.epoch, RebalanceMs: -1}, c.owned
	if w.defect == earlyRelease {
		owned = c.told
	}
	if c.reported == nil {
		in.RebalanceMs, in.Topics, in.Assignor = 20_000, c.topics, &c.assignor
		if c.byPattern {
			in.Topics, in.Pattern = nil, new(fmt.Sprint(c.topics)) // a character class
		}
	}
	if w.kind == KindConsumer && (c.reported == nil || !c.reported.equal(owned)) {
		in.Owned = owned.byID()
	}
	c.reported = owned.without(nil)
	c.call(in, func(r Reply) {
		if r.Err != nil {
			c.reported = nil
			return
		}
		a := r.Answer.(MemberAssignment)
		c.epoch, c.sendAt = a.Epoch, w.tick+int(a.Interval/simTick)
		if a.Partitions != nil {
			c.take(setOf(a.Partitions))
		}
	})
}

// commit checks that the commit of an owned partition is accepted now, and is rejected later if it has another owner by then.
func (c *simMember) commit() {
	w := c.w
	owned := flatten(c.owned.byName(w.table))
	p := owned[w.IntN(len(owned))]
	in := CommitOffsets{Who: c.Identity, Generation: c.epoch, Positions: []Position{{TopicPartition: p}}}
	if err := w.g.mayCommit(in); err != nil && w.defect == noDefect {
		w.fail(errCommit, "the owner of %v: %v", p, err)
	}
	w.within(100, func() {
		if w.defect == forgedEpochs {
			in.Generation = c.epoch
		}
		owners := w.owners(record.TopicPartition{Topic: w.table.Topics[p.Topic].ID, Partition: p.Partition})
		switch accepted, moved := w.g.mayCommit(in) == nil, len(owners) > 0 && owners[0] != c.ID; {
		case accepted && moved:
			w.fail(errCommit, "%s committed %v, which %s owns", c.ID, p, owners)
		case moved:
			w.seen["zombie"]++
		case accepted && in.Generation < c.epoch:
			w.seen["old epoch"]++
		}
	})
}

func (c *simMember) join() {
	if c.eager {
		c.owned, c.told = nil, nil
	}
	in := classicJoin(c.Identity, c.topics, c.owned.byName(c.w.table))
	in.KnownID = true
	c.call(in, func(r Reply) {
		a, _ := r.Answer.(Joined)
		if r.Err == nil || fault.CodeOf(r.Err) == fault.MemberIDRequired {
			c.ID = a.Member
		}
		if r.Err == nil {
			c.epoch, c.leads = a.Generation, a.Leader == c.ID
			c.sync(a)
		}
	})
}

func (c *simMember) sync(joined Joined) {
	in := Sync{Who: c.Identity, Generation: c.epoch}
	if c.leads && !joined.SkipAssignment {
		in.Assignments = c.assign(joined.Members)
	}
	c.call(in, func(r Reply) {
		if r.Err == nil {
			parts, _ := Assigned(TypeConsumer, r.Answer.(Synced).Assignment)
			c.rejoin = false
			c.take(setByName(c.w.table, parts, 0))
		}
	})
}

// assign is a cooperative assignor. While it withholds partitions, the leader asks for another rebalance.
func (c *simMember) assign(joined []JoinedMember) (all []Assignment) {
	table, shapes := c.w.table, map[string]assign.Shape{}
	for name, t := range table.Topics {
		shapes[name] = assign.Shape{ID: t.ID, Partitions: len(t.Partitions)}
	}
	members := make([]assign.Member, len(joined))
	for i, m := range joined {
		var sub kmsg.ConsumerMemberMetadata
		must(sub.ReadFrom(m.Metadata) == nil, "read a subscription")
		members[i] = assign.Member{ID: m.ID, Topics: sub.Topics}
		for _, t := range sub.OwnedPartitions {
			for _, n := range t.Partitions {
				members[i].Owned = append(members[i].Owned, assign.Partition{Topic: t.Topic, ID: shapes[t.Topic].ID, Number: record.Partition(n)})
			}
		}
	}
	c.assignedFor = table.Version
	given, target := assign.Share(members, shapes), assign.Target(members, shapes)
	for _, m := range members {
		var a kmsg.ConsumerMemberAssignment
		for _, p := range given[m.ID] {
			a.Topics = append(a.Topics, kmsg.ConsumerMemberAssignmentTopic{Topic: p.Topic, Partitions: []int32{int32(p.Number)}})
		}
		if len(given[m.ID]) < len(target[m.ID]) {
			c.assignedFor = 0
		}
		all = append(all, Assignment{m.ID, a.AppendTo(nil)})
	}
	return all
}
