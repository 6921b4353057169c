package sampler

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/health"
	"github.com/millstream-io/millstream/cluster/internal/streams"
)

// pausedHere returns why applications and jobs have paused by themselves, by name. SQL queries have their own states and remedies.
func (l *Sampler) pausedHere(apps []app.Report) map[string]string {
	for _, j := range l.c.Jobs() {
		apps = append(apps, j.Report)
	}
	reasons := map[string]string{}
	for _, r := range apps {
		if r.PauseReason != "" && !strings.HasPrefix(r.Name, "sql-") {
			reasons[r.Name] = r.PauseReason
		}
	}
	return reasons
}

func pauseChecks(reasons map[string]string) (checks []health.Check) {
	for _, name := range slices.Sorted(maps.Keys(reasons)) {
		checks = append(checks, health.Check{
			Name: "application", Says: "application " + name + " has paused by itself: " + reasons[name],
			Remedy: "if its state no longer fits its inputs, stop it, run `millstream app reset " + name + " --execute`, and start it again",
		})
	}
	return checks
}

// missedChecks sums the partitions of each queue. It names the maxReaders queues that have missed the most.
func missedChecks(partitions []streams.Missed) (checks []health.Check) {
	sums := map[[2]string]streams.Missed{}
	for _, m := range partitions {
		key := [2]string{m.Topic, m.Queue}
		sum := sums[key]
		m.Records, m.UpperBound, m.Group = m.Records+sum.Records, m.UpperBound || sum.UpperBound, cmp.Or(m.Group, sum.Group)
		sums[key] = m
	}
	queues := slices.SortedFunc(maps.Values(sums), func(a, b streams.Missed) int {
		return cmp.Or(cmp.Compare(b.Records, a.Records), cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Queue, b.Queue))
	})
	for _, m := range queues[:min(len(queues), maxReaders)] {
		reader, records := "queue "+m.Queue, fmt.Sprintf("%d records", m.Records)
		if m.Group != "" {
			reader = "share group " + m.Group
		}
		if m.Records == 1 {
			records = "1 record"
		}
		if m.UpperBound {
			records = "up to " + records
		}
		checks = append(checks, health.Check{
			Name: "queue",
			Says: fmt.Sprintf("%s has missed %s of topic %s, which retention or a trim deleted before they were done", reader, records, m.Topic),
			Remedy: "produce them again if you can, and raise the topic's retention or add workers; if nobody reads it any more, delete it " +
				"with `millstream group delete`",
		})
	}
	if more := len(queues) - maxReaders; more > 0 {
		checks = append(checks, health.Check{
			Name: "queue", Says: fmt.Sprintf("%d more queues have missed records", more),
			Remedy: "`millstream group describe` counts them as removed",
		})
	}
	return checks
}
