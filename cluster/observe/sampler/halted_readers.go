package sampler

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/broker"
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

// pauseChecks can hide the reasons, which name topics.
func pauseChecks(reasons map[string]string, hides bool) (checks []health.Check) {
	for _, name := range slices.Sorted(maps.Keys(reasons)) {
		reason := reasons[name]
		if hides {
			reason = "`millstream app ls` says why"
		}
		checks = append(checks, health.Check{
			Name: "application", Says: "application " + name + " has paused by itself: " + reason,
			Remedy: "if its state no longer fits its inputs, stop it, run `millstream app reset " + name + " --execute`, and start it again",
		})
	}
	return checks
}

// missedChecks sums the partitions of each queue. It names the maxReaders queues of visible topics that have missed the most.
func missedChecks(partitions []streams.Missed, visible func() []broker.Topic) (checks []health.Check) {
	if len(partitions) == 0 {
		return nil
	}
	sees := namesOf(visible())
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
	queues = slices.DeleteFunc(queues, func(m streams.Missed) bool { return !sees[m.Topic] })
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
	if more := len(sums) - len(checks); more > 0 {
		checks = append(checks, health.Check{
			Name: "queue", Says: fmt.Sprintf("queues that have missed records and are not listed: %d", more),
			Remedy: "`millstream group describe` counts them as removed",
		})
	}
	return checks
}

// streamChecks names the first maxReaders problems of visible topics.
func streamChecks(problems []streams.Problem, visible func() []broker.Topic) (checks []health.Check) {
	if len(problems) == 0 {
		return nil
	}
	sees := namesOf(visible())
	slices.SortFunc(problems, func(a, b streams.Problem) int { return cmp.Compare(a.Says, b.Says) })
	for _, p := range problems {
		if sees[p.Topic] && len(checks) < maxReaders {
			checks = append(checks, health.Check{Name: "stream", Says: p.Says, Remedy: p.Remedy})
		}
	}
	if more := len(problems) - len(checks); more > 0 {
		checks = append(checks, health.Check{
			Name: "stream", Says: fmt.Sprintf("problems of streams that are not listed: %d", more),
			Remedy: "solve the listed ones, and ask again as a user who may describe all topics",
		})
	}
	return checks
}

func namesOf(topics []broker.Topic) map[string]bool {
	names := map[string]bool{}
	for _, t := range topics {
		names[t.Name] = true
	}
	return names
}
