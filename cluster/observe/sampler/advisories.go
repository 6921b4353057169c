package sampler

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/health"
	"github.com/millstream-io/millstream/cluster/internal/repair"
	"github.com/millstream-io/millstream/cluster/internal/streams"
	"github.com/millstream-io/millstream/cluster/observe/live"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// advisoriesReport is the fan-out report of a node's advisories.
const advisoriesReport = "advisories"

// maxReaders is how many readers of one loss are named.
const maxReaders = 20

// advisories names what needs an operator although the cluster works. It has no errors of connectors and queries, which only
// their owners may see. Its keys are wire format.
type advisories struct {
	Failed  []string            `json:"failed,omitempty"`  // connectors
	Waiting []string            `json:"waiting,omitempty"` // connectors
	Warned  []string            `json:"warned,omitempty"`  // connectors that run, and have a task with warnings
	Queries []string            `json:"queries,omitempty"`
	Readers map[uint64][]string `json:"readers,omitempty"` // groups that have reached a lost end, by the number of the loss

	Writes []repair.FailedWrite `json:"writes,omitempty"`
	Missed []streams.Missed     `json:"missed,omitempty"`

	Streams []streams.Problem `json:"streams,omitempty"`

	Paused        map[string]string `json:"paused,omitempty"` // why, by application
	PausedQueries []string          `json:"paused_queries,omitempty"`
}

func (l *Sampler) advisoriesHere(ctx context.Context) advisories {
	a, sinks := advisories{}, map[string]bool{}
	if l.c.FailedWrites != nil {
		a.Writes = l.c.FailedWrites()
	}
	if l.c.FailingQueries != nil {
		a.Queries = l.c.FailingQueries()
	}
	if l.c.Connect != nil {
		for _, c := range worker.Tallies(l.c.Connect) {
			sinks[c.Group] = true
			for _, t := range c.Here {
				switch {
				case c.Target != report.Running:
				case t.State == report.Failed:
					a.Failed = append(a.Failed, c.Name)
				case t.State == report.Paused && t.Reason != "", !t.FailingSince.IsZero():
					a.Waiting = append(a.Waiting, c.Name)
				case len(t.Warnings) > 0: // such as a sink in which one table waits
					a.Warned = append(a.Warned, c.Name)
				}
			}
		}
	}
	apps := l.c.Apps()
	a.Paused, a.PausedQueries = l.pausedHere(apps), statements.PausedQueries(l.c.SQL, apps)
	ctx, cancel := context.WithTimeout(ctx, reportTimeout/2)
	defer cancel()
	a.Readers = l.readersOfLosses(ctx, sinks)
	if l.c.Streams != nil {
		a.Streams, a.Missed = l.c.Streams.Problems(ctx), l.c.Streams.Missed(ctx)
	}
	return a
}

// readersOfLosses looks at the groups that this node coordinates, except those of sinks, which have their own warnings.
func (l *Sampler) readersOfLosses(ctx context.Context, sinks map[string]bool) map[uint64][]string {
	t, readers := l.c.Table(), map[uint64][]string{}
	losses := slices.DeleteFunc(meta.Losses(t), func(loss meta.Loss) bool { return loss.Acknowledged })
	if len(losses) == 0 {
		return readers
	}
	groups, _ := l.storedGroups(ctx)
	for _, loss := range losses {
		from, reused := broker.ReusedFrom(t, loss)
		reached := func(at [3]int64) bool {
			return (loss.Partition == meta.AllPartitions || at[0] == int64(loss.Partition)) && at[1] >= int64(from)
		}
		reads := func(p live.Positions) bool { return p.Topic == loss.Name && slices.ContainsFunc(p.At, reached) }
		for _, g := range groups {
			if reused && !sinks[g.Name] && slices.ContainsFunc(g.Topics, reads) {
				readers[loss.Number] = append(readers[loss.Number], g.Name)
			}
		}
	}
	return readers
}

// gatherAdvisories also returns the nodes that have not responded in time.
func (l *Sampler) gatherAdvisories(ctx context.Context) (all advisories, late []record.MemberID) {
	all = l.advisoriesHere(ctx)
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	for _, response := range l.c.Fanout.Ask(ctx, l.presentPeers(), advisoriesReport, nil) {
		var a advisories
		if err := readReport(response, &a); err != nil {
			if fault.CodeOf(err) == fault.RequestTimedOut {
				late = append(late, response.Member)
			}
			continue
		}
		all.Failed, all.Waiting = append(all.Failed, a.Failed...), append(all.Waiting, a.Waiting...)
		all.Warned, all.Queries = append(all.Warned, a.Warned...), append(all.Queries, a.Queries...)
		all.Writes, all.Missed = append(all.Writes, a.Writes...), append(all.Missed, a.Missed...)
		maps.Copy(all.Paused, a.Paused)
		all.PausedQueries, all.Streams = append(all.PausedQueries, a.PausedQueries...), append(all.Streams, a.Streams...)
		for number, names := range a.Readers {
			all.Readers[number] = append(all.Readers[number], names...)
		}
	}
	return all, late
}

// Advisories names the applications, connectors and queries that do not work on the responding nodes, the queues that have missed
// records, and the readers of the given losses. Their level is health.Well, because they do not make the cluster unhealthy.
// visible lists the topics that the caller may describe. It returns nil before Start.
func (l *Sampler) Advisories(ctx context.Context, losses []broker.Loss, visible func() []broker.Topic) (checks []health.Check) {
	if !l.started.Load() {
		return nil
	}
	all, late := l.gatherAdvisories(ctx)
	ofMirrors := l.mirrorChecks(&all)
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	checks = slices.Concat(pauseChecks(all.Paused, l.c.HideErrors), missedChecks(all.Missed, visible), ofMirrors,
		streamChecks(all.Streams, visible))
	if l.c.BackupAdvisories != nil {
		checks = append(checks, l.c.BackupAdvisories()...)
	}
	say := func(name, says, remedy string) {
		checks = append(checks, health.Check{Name: name, Says: says, Remedy: remedy})
	}
	for _, id := range late {
		say("status", fmt.Sprintf("node %d did not say in time how its applications, connectors, queries and queues are", id), "try again")
	}
	for _, w := range all.Writes {
		say("files", w.Says, w.Remedy)
	}
	for _, loss := range losses {
		names := distinct(all.Readers[loss.Number])
		if more := len(names) - maxReaders; more > 0 {
			names = append(names[:maxReaders], fmt.Sprintf("and %d more", more))
		}
		if len(names) > 0 {
			say("readers", fmt.Sprintf("loss %d of topic %s may affect these groups, applications and queries: %s",
				loss.Number, loss.Topic, strings.Join(names, ", ")), "reset a group as the loss says; applications and queries keep lost "+
				"records in their state, until `millstream app reset`, or until you drop and create the query. Then acknowledge the loss, "+
				"since those that began after it are listed too")
		}
	}
	for _, name := range distinct(all.Failed) {
		say("connector", "connector "+name+" has a failed task", "millstream connect describe "+name)
	}
	for _, name := range distinct(all.Waiting) {
		say("connector", "connector "+name+" has a task that waits or retries", "millstream connect describe "+name)
	}
	for _, name := range distinct(all.Warned) {
		say("connector", "connector "+name+" has a task that warns", "millstream connect describe "+name)
	}
	for _, id := range distinct(all.Queries) {
		say("query", "query "+id+" is in the state ERROR", "millstream sql -e 'SHOW QUERIES'")
	}
	for _, id := range distinct(all.PausedQueries) {
		say("query", "query "+id+" has paused by itself", "millstream sql -e 'SHOW QUERIES'")
	}
	for _, id := range statements.StaleQueries(ctx, l.c.SQL) {
		say("query", "query "+id+" may have stale or wrong results", "millstream sql -e 'SHOW QUERIES'")
	}
	if l.c.Connect != nil {
		for _, name := range worker.StaleSinks(ctx, l.c.Connect) {
			say("connector", "connector "+name+" reads a topic that may be stale or wrong, or was created again",
				"millstream connect describe "+name)
		}
	}
	for _, text := range statements.LeftTopics(ctx, l.c.SQL) {
		say("readers", text, "move the consumers, and delete the topic that is no longer written")
	}
	return checks
}

// mirrorChecks also takes the mirrors out of the connectors of all, about which less is said.
func (l *Sampler) mirrorChecks(all *advisories) (checks []health.Check) {
	if l.c.Connect == nil {
		return nil
	}
	names, problems := worker.MirrorsOf(l.c.Connect).Advisories(l.c.HideErrors)
	for _, connectors := range []*[]string{&all.Failed, &all.Waiting, &all.Warned} {
		*connectors = slices.DeleteFunc(*connectors, func(name string) bool { return slices.Contains(names, name) })
	}
	for _, p := range problems {
		checks = append(checks, health.Check{Name: "mirror", Says: p.What, Remedy: p.Remedy})
	}
	return checks
}

func distinct(names []string) []string { return slices.Compact(slices.Sorted(slices.Values(names))) }
