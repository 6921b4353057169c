package health

import (
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/placement"
)

// remoteReads reports what a node has failed to read from the object store. Kafka clients get no message with their error.
func (j *checker) remoteReads(m *broker.Member, r placement.Report) {
	if r.RemoteRead != "" {
		j.say(Warning, "remote reads", "check the object store, and the node's credentials and route to it", "node %d: %s", m.ID, r.RemoteRead)
	}
	for _, damage := range r.RemoteDamage {
		j.say(Bad, "remote damage", "put an intact copy in its place, or give up the records up to there: millstream topic trim",
			"node %d: %s", m.ID, damage)
	}
}
