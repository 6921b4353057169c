package reverse

// A group may first appear in the other cluster after the promotion, and then move here. It has no copied offset, so it begins by
// auto.offset.reset, and may skip records. The way back must not replace its offsets there, which are the only evidence and the remedy:
//
//	the group is at 40 there, and at 120 here   its offset has been copied back before, or it has had a copy here   120 is committed
//	                                            neither                                                             40 stays; a warning
//
// The stored marks know the copies up to the start of the task, and the rounds since have seen the others.

import (
	"fmt"
	"strings"

	"github.com/millstream-io/millstream/cluster/mirror"
)

// offsetsInWarning keeps a warning short enough for the node to show all of it.
const offsetsInWarning = 16

// hasHadCopy takes each offset of each round. The groups that precede the first round after a promotion may have moved in order, and
// package metasync judges them.
func (s *pass) hasHadCopy(group string, p mirror.Partition, here mirror.GroupOffset) bool {
	key := groupKey(p, group)
	precedesWayBack := !s.promotedAtStart[p.ID] && !s.begun[p]
	if here.Copied || precedesWayBack || s.hadCopies[key] {
		s.hadCopies[key], s.keptCopies[key] = true, true
		return true
	}
	return s.env.NeverCopied == nil || !s.env.NeverCopied(group, p)
}

// mayHaveSkipped reports whether an offset is to stay as it is in the other cluster.
func (o *groupOffset) mayHaveSkipped(there committed) bool {
	return o.uncopied && o.last == nil && there.offset != noOffset && there.offset < o.now.There
}

// skipWarning takes the group's offsets in the other cluster, each as "TOPIC:PARTITION=OFFSET".
func skipWarning(group string, offsets []string) string {
	if more := len(offsets) - offsetsInWarning; more > 0 {
		offsets = append(offsets[:offsetsInWarning], fmt.Sprintf("and %d more", more))
	}
	return fmt.Sprintf("group %q may have skipped records here, because its offsets in the other cluster were never copied; they stay as "+
		"they are: %s. Stop its consumers, run `millstream group reset GROUP --topic TOPIC:PARTITION --to-offset OFFSET --execute` for each, "+
		"and start them when this warning has ended. If it was reset already, or is meant to begin anew, delete it in the other cluster",
		group, strings.Join(offsets, ", "))
}
