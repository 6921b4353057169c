package health

import (
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/placement"
)

func (j *checker) moves() {
	if j.Moving > 0 {
		names := j.named(func(p broker.PartitionState) (string, bool) { return "", p.Moving })
		j.say(Well, "moves", "", "%s on the way to other nodes%s", count(j.Moving, "partition"), some(names, j.Moving))
	}
	j.stuck(j.Stalled, j.StalledTotal, "without progress")
	j.stuck(j.Blocked, j.BlockedTotal, "that cannot begin")
	switch {
	case len(j.Members) < 2 || j.Earlier:
	case j.Balancer.Mode == broker.LeadersOnly:
		j.say(Well, "balancer", "millstream cluster balance resume --dry-run",
			"the balancer moves only leaders, and replaces no node that is away: an earlier release founded this cluster")
	case j.Balancer.Mode == broker.Paused:
		j.say(Well, "balancer", "millstream cluster balance resume", "the balancer is paused, and replaces no node that is away")
	}
}

// stuck reports total moves, of which the first are listed. It names the first that no other finding explains.
func (j *checker) stuck(moves []broker.Move, total int, how string) {
	if total == 0 {
		return
	}
	says := count(total, "move") + " " + how
	remedy := "millstream cluster balance status"
	if len(moves) == 0 { // the caller may not see their topics
		j.say(Warning, "moves", remedy, "%s", says)
		return
	}
	m := moves[max(0, slices.IndexFunc(moves, func(m broker.Move) bool { return j.obstacle(m) == nil }))]
	says += some([]string{fmt.Sprintf("%s (%s)", nameOf(m.PartitionName), m.Waits)}, total)
	if c := j.obstacle(m); c != nil {
		c.fold(Warning, "%s", says)
		return
	}
	if lacksRoom(m) {
		remedy = fmt.Sprintf("free space on the volume of %s, or enlarge it", nodes(m.To))
	}
	j.say(Warning, "moves", remedy, "%s", says)
}

// lacksRoom reports whether a move for balance is blocked by its target. A move that has begun lists all of the partition's nodes.
func lacksRoom(m broker.Move) bool {
	return m.Reason == placement.ForCount && !m.Stalled && len(m.To) == 1
}

// obstacle returns the finding that explains why a move is stuck, or nil.
func (j *checker) obstacle(m broker.Move) *Check {
	concerned := slices.Concat(m.To, m.From)
	if lacksRoom(m) {
		concerned = m.To
	}
	if c := j.causeOf(concerned...); c != nil {
		return c.Check
	}
	if lacksRoom(m) && overlap(m.To, j.lowOnSpace) {
		return j.freeSpace
	}
	return nil
}
