package cutover

// A mirror never copies a promoted topic again. If its original has grown, because clients have moved back or a producer was forgotten,
// a second attempt at the move would leave those records behind. So the dry run, a verification and a promotion each take one look of
// the watch, and call such a topic outdated. A removal takes the last one.

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/reverse"
	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	// thoroughTime bounds the look of a request for which no producer waits.
	thoroughTime = 5 * time.Minute
	// LastLookTime bounds the look before a removal.
	LastLookTime = 20 * time.Second
)

// glance is what one look has found about a promoted topic.
type glance struct {
	mirror.Topic
	old     oldTopic
	foreign []string // the partitions that others have written beside the way back
	err     error    // why something may have been overlooked
}

// lookOnce returns a glance for each promoted one of some topics.
func lookOnce(ctx context.Context, env *site.Env, topics []mirror.Topic, limit time.Duration) (all []glance) {
	w, promoted := newWatch(env), matching(topics, isPromoted)
	if len(promoted) == 0 {
		return nil
	}
	w.recall()
	seen := w.look(ctx, promoted, limit)
	stored, storedErr := env.Target.Offsets.Stored(ctx)
	for _, t := range promoted {
		g := glance{Topic: t, old: seen.topics[t.ID], err: cmp.Or(seen.unreachable, seen.topics[t.ID].err)}
		if isReversed(t) && storedErr != nil {
			g.err = cmp.Or(g.err, storedErr)
		} else if g.old.byWayBack(t, 0) {
			var ends []record.Offset
			for _, p := range g.old.partitions {
				ends = append(ends, p.end)
			}
			g.foreign = reverse.WrittenByOthers(stored, t, ends)
		}
		all = append(all, g)
	}
	return all
}

func (g glance) lacks() string { return g.old.lacks(g.Topic, g.foreign) }

// lacks returns a text that follows the name of a promoted topic, or "" if its original has got no record of its own.
func (o oldTopic) lacks(t mirror.Topic, foreign []string) string {
	if _, places, _ := o.beyond(t); len(foreign)+len(places) > 0 {
		return fmt.Sprintf("is promoted, and the other cluster has records beyond the cut that the mirror does not copy (%s)",
			joined(slices.Concat(foreign, places), ", "))
	}
	if places := o.replaced(); len(places) > 0 {
		return fmt.Sprintf("is promoted, and the other cluster may have new records before the cut (%s)", joined(places, ", "))
	}
	return ""
}

// doubts returns a line for each reason why the topic may be outdated although nothing was found.
func (g glance) doubts() []string {
	if g.err != nil {
		return []string{fmt.Sprintf("topic %s is promoted, and whether it has grown in the other cluster since is unknown: %v", g.Name, g.err)}
	}
	return g.old.unprovenWarning(g.Topic)
}

// copyAgain is the remedy for an outdated topic. A mirror remembers a promoted topic that is deleted, and its removal ends that only if no
// topic needs it any more.
func copyAgain(env *site.Env) string {
	const save = "copy the topic anew: save what only this cluster has, "
	if slices.ContainsFunc(env.Target.Logs.Topics(), func(t mirror.Topic) bool { return t.Mirrored() || isReversed(t) }) {
		return save + "delete the topic here, exclude it from this mirror, and add a mirror of another name for it"
	}
	return save + fmt.Sprintf("remove the mirror %s if it exists, delete the topic here, and add the mirror again", env.Task.Connector)
}

// outdatedTopics returns a line for each outdated one of some topics, and for each that may be.
func outdatedTopics(ctx context.Context, env *site.Env, topics []mirror.Topic) (lines, doubts []string) {
	for _, g := range lookOnce(ctx, env, topics, requestTimeout) {
		if what := g.lacks(); what != "" {
			lines = append(lines, "topic "+g.Name+" "+what)
		} else {
			doubts = append(doubts, g.doubts()...)
		}
	}
	return firstOf(lines, maxNamed), firstOf(doubts, maxNamed)
}

// checkOutdated refuses to report a topic as promoted that lacks records, because its clients would move here next.
func (p *promotion) checkOutdated(ctx context.Context) error {
	lines, doubts := outdatedTopics(ctx, p.env, p.topics)
	if p.warnings = append(p.warnings, doubts...); len(lines) == 0 {
		return nil
	}
	return refusal([]string{fmt.Sprintf("%s. If its clients have moved back, %s. If a producer was forgotten, see %s, and name only the "+
		"other topics in the command", strings.Join(lines, "; "), copyAgain(p.env), beyondTheCut)})
}

// Plan adds the selected topics that an earlier mirror of this name has promoted to the result of a dry run. It changes nothing.
func Plan(ctx context.Context, env *site.Env, plan *mirror.Plan) {
	selected := matching(env.Target.Logs.Topics(), func(t mirror.Topic) bool { return isPromoted(t) && env.HasTopic(t.Name) })
	if len(selected) == 0 {
		return
	}
	continued := *env
	continued.Stored, _ = env.Target.Offsets.Stored(ctx) // without them, the records of a way back count as new ones, which blocks
	var others, doubts []string
	for _, g := range lookOnce(ctx, &continued, selected, thoroughTime) {
		if what := g.lacks(); what != "" {
			plan.Findings = append(plan.Findings, mirror.Finding{
				Subject: "topic " + g.Name, What: "it " + what, Remedy: copyAgain(env), Blocks: true,
			})
		} else {
			others, doubts = append(others, g.Name), append(doubts, g.doubts()...)
		}
	}
	if len(others) > 0 {
		for _, what := range append([]string{"they are not copied again: " + joined(others, ", ")}, firstOf(doubts, maxNamed)...) {
			plan.Findings = append(plan.Findings, mirror.Finding{Subject: "promoted topics", What: what})
		}
	}
}

// LastLook returns all warnings about the promoted topics, for a mirror that is about to be removed. They are not limited in number, since
// nobody can ask again. env.Source may be nil. With an error, some may be missing.
func LastLook(ctx context.Context, env *site.Env) (warnings []string, _ error) {
	promoted := matching(env.Target.Logs.Topics(), isPromoted)
	warnings = reverse.Losses(env, promoted)
	if slices.ContainsFunc(promoted, func(t mirror.Topic) bool { return isReversed(t) || reverse.HasBegun(env, t) }) {
		warnings = append(warnings, createdHere(env)...)
	}
	if env.Source == nil {
		return warnings, errNoResponse
	}
	var unseen []string
	var err error
	for _, g := range lookOnce(ctx, env, promoted, LastLookTime) {
		if warnings = append(warnings, g.old.warnings(env, g.Topic)...); len(g.foreign) > 0 {
			warnings = append(warnings, "topic "+g.Name+" "+g.lacks())
		}
		if g.err != nil {
			unseen, err = append(unseen, g.Name), cmp.Or(err, g.err)
		}
	}
	if err != nil {
		return warnings, fmt.Errorf("look at %s: %w", joined(unseen, ", "), err)
	}
	return warnings, nil
}
