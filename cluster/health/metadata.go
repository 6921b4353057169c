package health

import (
	"slices"

	"github.com/millstream-io/millstream/proto/record"
)

func (j *checker) led() bool { return j.Controller != 0 && j.Err == nil }

// quorum lists the voters of the metadata log, and those that are in sync.
func (j *checker) quorum() (voters, inSync []record.MemberID) {
	for i, is := range j.States {
		if is.Votes {
			voters = append(voters, j.Members[i].ID)
		}
		if is.InSync {
			inSync = append(inSync, j.Members[i].ID)
		}
	}
	return voters, inSync
}

func (j *checker) metadata() {
	const name, leads = "metadata", "node %d leads the metadata"
	voters, inSync := j.quorum()
	missing := slices.DeleteFunc(slices.Clone(voters), func(m record.MemberID) bool { return slices.Contains(inSync, m) })
	noSpare := len(inSync)-1 <= len(voters)/2
	switch {
	case !j.led():
		j.leaderless()
	case len(j.Members) < 2 || len(voters) == 0:
		j.say(Well, name, "", leads, j.Controller)
	case len(voters) < 3:
		j.say(Warning, name, "add nodes until there are three", leads+" and is its only voter", j.Controller)
	case noSpare && len(j.unexplained(missing)) > 0:
		j.say(Warning, name, "start them, or replace those that are gone for good", leads+", which has no voter to spare: missing %s",
			j.Controller, nodes(missing))
	case noSpare:
		j.say(Well, name, "", leads, j.Controller)
		j.causeOf(missing...).fold(Warning, "the metadata has no voter to spare")
	default:
		j.say(Well, name, "", leads+", and %d of %d voters keep up", j.Controller, len(inSync), len(voters))
	}
}

// leaderless reports that there is no controller. Little is known about the nodes then, so this finding explains all partitions.
func (j *checker) leaderless() {
	const says = "no node leads the metadata"
	c := j.fullDisks
	if noRoomToElect := c != nil && 2*len(c.nodes) >= len(j.Members); noRoomToElect {
		c.fold(Bad, says)
	} else {
		c = &cause{Check: j.say(Bad, "metadata", "start nodes until more than half of them are there; if they are gone for good: "+
			"millstream recover", says+": topics cannot change, and %s", j.unresponsive())}
	}
	c.nodes, j.causes = j.allNodes(), []*cause{c}
}

func (j *checker) unresponsive() string {
	var silent []record.MemberID
	for i, m := range j.Members {
		if j.States[i].Unanswered {
			silent = append(silent, m.ID)
		}
	}
	if len(silent) == 0 {
		return "it is unknown which nodes are up"
	}
	return "there is no response from " + nodes(silent)
}
