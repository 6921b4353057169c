package broker

import (
	"fmt"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
)

// ReusedFrom returns the first offset that new records may have taken after a loss, if its topic is one that consumers read.
func ReusedFrom(t *placement.Table, l meta.Loss) (record.Offset, bool) {
	open := slices.IndexFunc(l.Ranges, func(r meta.LostRange) bool { return r.To == meta.OpenEnd })
	if topic := t.ByID[l.Topic]; open < 0 || topic == nil || topic.Internal || l.In != "" || l.Cause == meta.LostByAbort ||
		strings.HasSuffix(l.Name, "-changelog") || strings.HasSuffix(l.Name, "-repartition") {
		return 0, false
	}
	return l.Ranges[open].From, true
}

// skipWarning continues the consequence of a loss whose offsets are used again, and is empty for any other.
func skipWarning(t *placement.Table, l meta.Loss) string {
	from, reused := ReusedFrom(t, l)
	if !reused {
		return ""
	}
	where := l.Name
	if l.Partition != meta.AllPartitions {
		where += fmt.Sprint(":", l.Partition)
	}
	return fmt.Sprintf("; groups and queues that had read further may skip NEW records: stop their consumers, and run "+
		"`millstream group reset NAME --topic %s --to-offset %d --execute`", where, from)
}
