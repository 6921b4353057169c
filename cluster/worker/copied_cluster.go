package worker

import (
	"fmt"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
)

// warnOfCopy adds a warning while the cluster is an unacknowledged copy. No task can notice that, since the leader epochs have no gap.
func warnOfCopy(t *placement.Table, s *report.Status) {
	if l := broker.OpenCopy(meta.LossesOf(t, record.TopicID{})); l.Number != 0 {
		s.Degraded.Warnings++
		s.Warnings = append(s.Warnings, fmt.Sprintf("the cluster runs on %s; if the original ran after the copy was taken, this connector may "+
			"skip or repeat records: %s; after a plain move, run `millstream cluster losses --acknowledge %d`",
			l.Cause, broker.OlderCopyRemedy, l.Number))
	}
}
