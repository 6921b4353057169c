package health

import (
	"fmt"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/proto/record"
)

// losses warns of what recoveries and restores have given up, until an operator acknowledges it.
func (j *checker) losses() {
	var keepers []record.MemberID
	for id, r := range j.reports() {
		if r.PendingLosses > 0 {
			keepers = append(keepers, id)
		}
	}
	if len(keepers) > 0 {
		j.say(Warning, "loss", "upgrade all nodes, and end a hold with millstream cluster upgrade finish; otherwise the node's log says why",
			"records were given up, and the cluster has not recorded that yet: `millstream cluster losses` lists them on %s", nodes(keepers))
	}
	for _, l := range j.Losses {
		if l.Cause == string(broker.LostByCopy) {
			j.say(Warning, "copy", fmt.Sprint("after a plain move, or when that is dealt with: millstream cluster losses --acknowledge ", l.Number),
				"the cluster runs on %s (%s); %s", l.Cause, l.Time.Format(time.RFC3339), l.Consequence)
			continue
		}
		where := l.Topic
		if l.Partition >= 0 {
			where += fmt.Sprint("/", l.Partition)
		}
		fate := "were given up"
		// Neither knows whether the partition had records in the lost writes, and other replicas repair an accepted loss if they can.
		if l.Cause == string(meta.LostByPowerCut) || l.Cause == string(meta.LostByAcceptLoss) {
			fate = "may be lost"
		}
		j.say(Warning, "loss", fmt.Sprint("when that is dealt with: millstream cluster losses --acknowledge ", l.Number),
			"%s: offsets %s %s (%s, %s); %s", where, l.Offsets, fate, l.Cause, l.Time.Format(time.RFC3339), l.Consequence)
	}
	if j.LossesTotal > len(j.Losses) {
		j.say(Warning, "loss", "millstream cluster losses lists them, and takes --acknowledge",
			"records were given up (unacknowledged losses: %d)", j.LossesTotal)
	}
}
