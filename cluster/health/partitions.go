package health

import (
	"fmt"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/record"
)

// named lists the unhealthy partitions that describe selects, each with its description.
func (j *checker) named(describe func(broker.PartitionState) (string, bool)) (names []string) {
	for _, p := range j.Troubled {
		if more, so := describe(p); so && len(names) < maxNamed {
			names = append(names, nameOf(p.PartitionName)+more)
		}
	}
	return names
}

func on(members []record.MemberID) (string, bool) {
	return " (" + nodes(members) + ")", len(members) > 0
}

func (j *checker) partitions() {
	if j.Offline > 0 {
		names := j.named(func(p broker.PartitionState) (string, bool) { return "", p.Leader == 0 })
		j.say(Bad, "leaders", "start the nodes that keep them; if most are gone for good: millstream topic recover TOPIC/N",
			"%s without a leader%s", count(j.Offline, "partition"), some(names, j.Offline))
	} else {
		j.say(Well, "leaders", "", "%s, each with a leader", count(j.Partitions, "partition"))
	}
	if j.UnderReplicated > 0 {
		names := j.named(func(p broker.PartitionState) (string, bool) { return on(p.Behind) })
		j.say(Warning, "replicas", "they catch up by themselves once their nodes are there", "%s with replicas that do not keep up%s",
			count(j.UnderReplicated, "partition"), some(names, j.UnderReplicated))
	} else if j.Offline == 0 {
		j.say(Well, "replicas", "", "all keep up")
	}
	if r := j.Restoring; r.Total > 0 {
		j.say(Warning, "restore", "if it was interrupted, run millstream backup restore --topic again, or delete the topic",
			"%s being restored%s", count(r.Total, "topic"), some(r.Names, r.Total))
	}
	j.damage()
}

func (j *checker) damage() {
	lost := func(p broker.PartitionState) bool { return len(p.Damaged) > 0 && len(p.Damaged) >= len(p.Replicas) }
	if j.Lost > 0 {
		names := j.named(func(p broker.PartitionState) (string, bool) { return "", lost(p) })
		j.say(Bad, "damage", "nothing is deleted; millstream doctor names the offsets on each node", "%s without a whole replica%s",
			count(j.Lost, "partition"), some(names, j.Lost))
	}
	if healing := j.Damaged - j.Lost; healing > 0 {
		names := j.named(func(p broker.PartitionState) (string, bool) {
			where, damaged := on(p.Damaged)
			return where, damaged && !lost(p)
		})
		j.say(Warning, "damage", "they are renewed from a whole replica: millstream cluster balance status", "%s with damaged replicas%s",
			count(healing, "partition"), some(names, healing))
	}
}

// placement checks where replicas are placed, whether or not they are in sync.
func (j *checker) placement() {
	if f := j.Fragile; f.Total > 0 {
		j.say(Warning, "copies", "millstream topic alter TOPIC --replicas 3; keep min.insync.replicas below the number of replicas",
			"%s cannot do without a single one of their replicas%s", count(f.Total, "topic"), some(f.Names, f.Total))
	}
	if r := j.OneRack; r.Total > 0 {
		j.say(Warning, "racks", "with three racks or more the balancer spreads them: millstream cluster balance status",
			"%s with the majority of a partition in one rack%s", count(r.Total, "topic"), some(r.Names, r.Total))
	}
}

func (j *checker) moves() {
	if j.Moving > 0 {
		names := j.named(func(p broker.PartitionState) (string, bool) { return "", p.Moving })
		j.say(Well, "moves", "", "%s on the way to other nodes%s", count(j.Moving, "partition"), some(names, j.Moving))
	}
	for _, stuck := range []struct {
		moves []broker.Move
		total int
		what  string
	}{{j.Stalled, j.StalledTotal, "without progress"}, {j.Blocked, j.BlockedTotal, "that cannot begin"}} {
		var first []string
		for _, m := range stuck.moves[:min(len(stuck.moves), 1)] {
			first = append(first, fmt.Sprintf("%s (%s)", nameOf(m.PartitionName), m.Waits))
		}
		if stuck.total > 0 {
			j.say(Warning, "moves", "millstream cluster balance status", "%s %s%s", count(stuck.total, "move"), stuck.what, some(first, stuck.total))
		}
	}
	switch {
	case len(j.Members) < 2 || j.Earlier:
	case j.Balancer.Mode == broker.LeadersOnly:
		j.say(Well, "balancer", "millstream cluster balance resume --dry-run",
			"it moves only leaders, and replaces no node that is away: an earlier release founded this cluster")
	case j.Balancer.Mode == broker.Paused:
		j.say(Well, "balancer", "millstream cluster balance resume", "it is paused, and replaces no node that is away")
	}
}
