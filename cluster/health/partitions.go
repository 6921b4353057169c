package health

import (
	"cmp"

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

const leaderlessRemedy = "start the nodes that keep them; if most are gone for good: millstream topic recover TOPIC/N"

func offlineOn(is broker.MemberState) int    { return is.Offline }
func unwritableOn(is broker.MemberState) int { return is.Unwritable }
func behindOn(is broker.MemberState) int     { return is.Behind }

// consequences appends the partitions that a cause affects to its line, and returns how many have no leader, and how many take no writes.
func (j *checker) consequences(c *cause) (offline, unwritable int) {
	offline, unwritable = j.share(c.nodes, j.Offline, offlineOn), j.share(c.nodes, j.Unwritable, unwritableOn)
	if offline > 0 {
		names := j.named(func(p broker.PartitionState) (string, bool) { return "", p.Leader == 0 && overlap(p.Replicas, c.nodes) })
		c.fold(Bad, "%s without a leader%s", count(offline, "partition"), some(names, offline))
		c.Remedy = cmp.Or(c.ifLeaderless, c.Remedy)
	}
	if unwritable > 0 {
		c.fold(Bad, "writes fail in %s", count(unwritable, "partition"))
	}
	if behind := j.share(c.nodes, j.UnderReplicated, behindOn); behind > unwritable {
		names := j.named(func(p broker.PartitionState) (string, bool) { return "", overlap(p.Behind, c.nodes) })
		c.fold(Warning, "%s with replicas that do not keep up%s", count(behind, "partition"), some(names, behind))
	}
	return offline, unwritable
}

// lagging reports the replicas that do not keep up although nothing is wrong with their nodes.
func (j *checker) lagging() {
	total := j.UnderReplicated
	if len(j.causes) > 0 {
		total = j.share(j.unexplained(j.allNodes()), total, behindOn)
	}
	if total > 0 {
		names := j.named(func(p broker.PartitionState) (string, bool) { return on(j.unexplained(p.Behind)) })
		remedy := "they catch up by themselves"
		if j.Lost > 0 {
			remedy = "those without a whole replica need the remedy for their damage, below"
		}
		j.say(Warning, "replicas", remedy, "%s with replicas that do not keep up%s", count(total, "partition"), some(names, total))
	} else if j.Offline+j.UnderReplicated == 0 {
		j.say(Well, "replicas", "", "all replicas keep up")
	}
}

func (j *checker) partitions() {
	offline, unwritable := j.Offline, j.Unwritable // that no cause explains
	for _, c := range j.causes {
		itsOffline, itsUnwritable := j.consequences(c)
		offline, unwritable = offline-itsOffline, unwritable-itsUnwritable
	}
	if offline > 0 {
		names := j.named(func(p broker.PartitionState) (string, bool) {
			return "", p.Leader == 0 && j.causeOf(p.Replicas...) == nil
		})
		j.say(Bad, "leaders", leaderlessRemedy, "%s without a leader%s", count(offline, "partition"), some(names, offline))
	} else if j.Offline == 0 {
		j.say(Well, "leaders", "", "%s, each with a leader", count(j.Partitions, "partition"))
	}
	if unwritable > 0 {
		j.say(Bad, "writes", "look again in a moment", "writes fail in %s: too few of their nodes are there", count(unwritable, "partition"))
	}
	j.lagging()
	if r := j.Restoring; r.Total > 0 {
		j.say(Warning, "restore", "if no restore runs, fill each with millstream backup restore --topic, or delete it; "+
			"for a changelog, reset its application or create its SQL query again",
			"%s being restored or withheld by a restore, so that readers and writers wait%s", count(r.Total, "topic"), some(r.Names, r.Total))
	}
	j.damage()
}

const lostRemedy = "nothing is deleted, and replicas repair each other; if this stays with all nodes up, millstream doctor names the " +
	"offsets, and millstream topic recover TOPIC/N gives them up"

func (j *checker) damage() {
	if j.Lost > 0 {
		names := j.named(func(p broker.PartitionState) (string, bool) { return "", p.Lost() })
		j.say(Bad, "damage", lostRemedy, "%s without a whole replica%s", count(j.Lost, "partition"), some(names, j.Lost))
	}
	if healing := j.Damaged - j.Lost; healing > 0 {
		names := j.named(func(p broker.PartitionState) (string, bool) {
			where, damaged := on(p.Damaged)
			return where, damaged && !p.Lost()
		})
		j.say(Warning, "damage", "they are repaired or renewed from others: millstream cluster balance status", "%s with damaged replicas%s",
			count(healing, "partition"), some(names, healing))
	}
}

// placement checks where replicas are placed, whether or not they are in sync.
func (j *checker) placement() {
	j.size()
	if f := j.Fragile; f.Total > 0 {
		j.say(Warning, "copies", "millstream topic alter TOPIC --replicas 3; keep min.insync.replicas below the number of replicas",
			"%s cannot do without a single one of their replicas%s", count(f.Total, "topic"), some(f.Names, f.Total))
	}
	if r := j.OneRack; r.Total > 0 {
		j.say(Warning, "racks", "with three racks or more the balancer spreads them: millstream cluster balance status",
			"%s with the majority of a partition in one rack%s", count(r.Total, "topic"), some(r.Names, r.Total))
	}
}

// size warns while the cluster is smaller than it is meant to be, as after a restore that the other nodes have not joined yet.
func (j *checker) size() {
	const wait = "start the other nodes, and wait until they have joined and copied the replicas; "
	if r := j.Reduced; r.Total > 0 {
		j.say(Warning, "copies", wait+"to keep fewer, for each topic: millstream topic alter TOPIC --replicas N",
			"%s with fewer replicas than before the restore or recovery%s", count(r.Total, "topic"), some(r.Names, r.Total))
	} else if j.AloneOf > 0 {
		j.say(Warning, "copies", wait+"to keep one node, restart it without the setting join",
			"node %d is the only node, but its setting join has %d addresses", j.Self, j.AloneOf)
	}
}
