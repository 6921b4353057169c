package cutover

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/metasync"
	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/reverse"
	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/fault"
)

// endReverse ends the way back, after it has made sure that the other cluster has everything. It does not wait for the copy, because a
// request sees only the source offsets that were stored when it began.
func (p *promotion) endReverse(ctx context.Context) (mirror.Promoted, error) {
	topics, absent := chosen(p.env, p.Topics)
	if err := rejectUnknown(p.env, site.Listing{}, absent); err != nil {
		return mirror.Promoted{}, err
	}
	p.topics = matching(topics, isPromoted)
	if mirrored := matching(topics, mirror.Topic.Mirrored); len(p.Topics) > 0 && len(mirrored) > 0 {
		return mirror.Promoted{}, fault.New(fault.ConditionFailed, "%s is not promoted, and so has no way back", joined(namesOf(mirrored), ", ")).
			WithHint("leave it out")
	}
	reversed := matching(p.topics, isReversed)
	var missing []string
	finish := func(ctx context.Context, still time.Duration) {
		if missing, p.warnings = reverse.Finish(ctx, p.env, reversed, still); len(reversed) > 0 {
			p.warnings = append(p.warnings, reverse.LeftBehind(ctx, p.env, reversed)...)
		}
	}
	if !p.Force {
		finish(ctx, stillTime)
	} else if err := p.briefly(ctx, func(ctx context.Context) error {
		finish(ctx, 0)
		return nil
	}); err != nil && len(reversed) > 0 {
		missing = []string{err.Error()}
	}
	if len(missing) > 0 && !p.Force {
		return mirror.Promoted{}, fault.New(fault.ConditionFailed, "the way back is not complete: %s", joined(missing, "; ")).
			WithHint("stop the clients here, and repeat when `millstream mirror status %s` shows no lag; --force ends it as it is",
				p.env.Task.Connector)
	}
	if len(reversed) > 0 {
		p.warnings = slices.Concat(p.warnings, p.returningGroups(ctx, reversed), createdHere(p.env))
	}
	if others := matching(p.topics, func(t mirror.Topic) bool { return !isReversed(t) }); len(others) > 0 {
		p.warnings = append(p.warnings, "not checked, because their way back has ended before or never began: "+joined(namesOf(others), ", "))
	}
	for i := range missing {
		missing[i] = "the way back has ended although " + missing[i]
	}
	checked := distinct(namesOf(reversed))
	result, err := p.promoteAll(ctx, func(now mirror.Topic) mirror.Promotion {
		_, ends := slices.BinarySearch(checked, now.Name) // another request may have begun the way back of the others since
		return mirror.Promotion{Reverse: isReversed(now) && !ends}
	})
	result.Warnings = slices.Concat(firstOf(missing, maxNamed), p.warnings)
	p.addEnds(ctx, result.Topics)
	return result, err
}

func (p *promotion) returningGroups(ctx context.Context, reversed []mirror.Topic) []string {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return metasync.ReturningGroups(ctx, p.env, reversed)
}

// addEnds leaves out a topic with a partition that cannot be read.
func (p *promotion) addEnds(ctx context.Context, results []mirror.PromotedTopic) {
	ctx, cancel := context.WithTimeout(ctx, ForcedTimeout)
	defer cancel()
	parts, ends, unknown := partitionsOf(p.topics), map[string][]int64{}, map[string]bool{}
	for i, r := range p.env.Target.Logs.Ranges(ctx, parts) {
		name := parts[i].Topic
		ends[name], unknown[name] = append(ends[name], int64(r.End)), unknown[name] || r.Err != nil
	}
	for i, t := range results {
		if !unknown[t.Name] {
			results[i].End = ends[t.Name]
		}
	}
}

// createdHere returns at most one warning, of the selected topics that have no way back. The metadata does not say when a topic was
// created, so it includes those from before the promotion.
func createdHere(env *site.Env) []string {
	const maxNames = 100
	names := slices.DeleteFunc(env.Target.Logs.Unmirrored(), func(name string) bool { return !env.HasTopic(name) || site.IsOfQuery(name) })
	if len(names) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("topics that were created here are not copied back, so the other cluster lacks their records: %s. If their "+
		"clients move back, copy them first, as with kafka-sink (%s)", strings.Join(firstOf(names, maxNames), ", "), beyondTheCut)}
}
