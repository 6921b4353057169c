package cutover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/copier"
	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/metasync"
	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/reverse"
	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/schemasync"
	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	defaultWait = 30 * time.Second
	longestWait = 24 * time.Hour
	// settlingTime is how long after the wait a promotion may still watch ends that have never changed.
	settlingTime = 10 * stillTime
	pollInterval = 100 * time.Millisecond
	// requestTimeout bounds one look at the other cluster.
	requestTimeout = 10 * time.Second
	// parallelPromotions share the syncs of the logs and of the metadata.
	parallelPromotions = 128
)

// promotion is one request.
type promotion struct {
	env *site.Env
	mirror.Promote
	deadline time.Time

	topics   []mirror.Topic // as they were last seen, with those that are promoted already
	ends     standstill
	warnings []string

	inspected  int            // ends.changes at the last inspection
	compared   map[string]int // ends.changes when each topic was last found to be the copy of its original
	unexamined []string       // the topics that the last inspection could not compare, with the reasons
}

// Promote makes topics writable. It blocks for at least a second unless it is forced. If it fails after some topics were promoted, it
// returns those with the error. Errors: fault.UnknownTopicOrPartition; fault.ConditionFailed, which names the topics and what to do.
func Promote(ctx context.Context, env *site.Env, r mirror.Promote) (mirror.Promoted, error) {
	r.Topics = distinct(r.Topics)
	wait := cmp.Or(time.Duration(min(r.WaitMs, longestWait.Milliseconds()))*time.Millisecond, defaultWait)
	p := &promotion{env: env, Promote: r, deadline: env.Task.Now().Add(wait), compared: map[string]int{}}
	switch {
	case r.WaitMs < 0 || r.Reverse && r.EndReverse:
		return mirror.Promoted{}, fault.New(fault.InvalidRequest, "the wait cannot be negative, and the way back cannot both begin and end")
	case r.EndReverse:
		return p.endReverse(ctx)
	case r.Force:
		return p.forced(ctx)
	}
	if err := p.prepare(ctx); err != nil {
		return mirror.Promoted{}, err
	}
	return p.finish(ctx, p.ends.cut)
}

func refusal(lines []string) error {
	return fault.New(fault.ConditionFailed, "nothing was promoted: %s", joined(lines, ". Also, "))
}

func (p *promotion) mirrored() []mirror.Topic { return matching(p.topics, mirror.Topic.Mirrored) }

// prepare returns when the topics have stood still with everything copied.
func (p *promotion) prepare(ctx context.Context) error {
	// The first look starts the clock, so that the checks take none of the producers' time.
	if _, err := p.look(ctx); err != nil {
		return err
	}
	if err := schemasync.CheckRecords(ctx, p.env, p.topics); err != nil {
		return refusal([]string{err.Error()})
	}
	if _, err := p.copyMetadata(ctx); err != nil && !errors.Is(err, metasync.ErrBehind) {
		return p.metadataRefusal(err)
	}
	var absent []string
	if p.topics, absent = chosen(p.env, p.Topics); len(absent) > 0 {
		return refusal([]string{fmt.Sprintf("%s is not mirrored: `millstream mirror status %s` says why", joined(absent, ", "),
			p.env.Task.Connector)})
	}
	if err := p.checkCollisions(ctx); err != nil {
		return err
	}
	if err := p.checkReverse(ctx, matching(p.topics, isPromoted)); err != nil {
		return err
	}
	if err := p.checkOutdated(ctx); err != nil {
		return err
	}
	if err := p.inspect(ctx); err != nil {
		return err
	}
	return backoff.Retry(ctx, backoff.Policy{Min: pollInterval, Max: stillTime}, func() (bool, error) { return p.attempt(ctx) })
}

// attempt waits for the ends to stand still, and copies the groups. It is to be repeated if an end has moved meanwhile.
func (p *promotion) attempt(ctx context.Context) (again bool, _ error) {
	if err := p.awaitStandstill(ctx); err != nil {
		return false, err
	}
	if p.inspected != p.ends.changes || len(p.unexamined) > 0 {
		if err := p.inspect(ctx); err != nil {
			return false, err
		}
	}
	if len(p.unexamined) > 0 {
		return p.env.Task.Now().Before(p.deadline), refusal(append(p.unexamined, "--force promotes topics without that comparison"))
	}
	warnings, copyErr := p.copyMetadata(ctx)
	switch held, err := p.look(ctx); {
	case err != nil:
		return false, err
	case len(held) > 0 || p.ends.changes != p.inspected:
		lines := append(held.lines(p.env.Task.Connector), "the topics did not stand still while the groups were copied")
		return p.env.Task.Now().Before(p.deadline.Add(settlingTime)), refusal(lines)
	case copyErr != nil:
		return false, p.metadataRefusal(copyErr)
	}
	p.warnings = append(p.warnings, warnings...)
	return false, nil
}

// copyMetadata copies topics, settings and groups, unless all the topics that were named are promoted.
func (p *promotion) copyMetadata(ctx context.Context) ([]string, error) {
	if len(p.Topics) > 0 && len(matching(p.topics, isPromoted)) == len(p.Topics) {
		return nil, nil
	}
	return metasync.Finish(ctx, p.env, p.Topics)
}

func (p *promotion) metadataRefusal(err error) error {
	return refusal([]string{fmt.Sprintf("%v. To go on without that, name the topics to promote, or add --force", err)})
}

// checkCollisions refuses to promote everything while a selected topic has the name of another one here. Its producers would move too,
// and write to that one.
func (p *promotion) checkCollisions(ctx context.Context) error {
	if len(p.Topics) > 0 || len(p.mirrored()) == 0 {
		return nil
	}
	listing, err := site.ListTopics(ctx, p.env.Source, listed(p.env, nil))
	if err != nil {
		return refusal([]string{fmt.Sprintf("%v; if that cluster is lost, add --force", err)})
	}
	taken := slices.DeleteFunc(unmirrored(p.env, listing), func(name string) bool {
		_, exists := p.env.Target.Logs.Topic(name)
		return !exists
	})
	if len(taken) == 0 {
		return nil
	}
	return refusal([]string{fmt.Sprintf("%s is not mirrored, because this cluster has another topic of that name: delete that one, run "+
		"`millstream mirror alter %s --exclude RE`, or name the topics to promote", joined(taken, ", "), p.env.Task.Connector)})
}

// inspect refuses topics whose copy is not that of the topic in the other cluster. That reads a batch of each partition in both clusters,
// so it leaves out the topics whose ends have not moved since they were compared.
func (p *promotion) inspect(ctx context.Context) error {
	standings, err := copier.Inspect(ctx, p.env, matching(p.mirrored(), func(t mirror.Topic) bool {
		at, compared := p.compared[t.Name]
		return !compared || at < p.ends.changed[t.Name]
	}))
	if err != nil {
		return err
	}
	p.inspected, p.unexamined = p.ends.changes, nil
	var obstacles []string
	for _, s := range standings {
		if now, ok := p.env.Target.Logs.Topic(s.Topic.Name); ok && isPromoted(now) { // by another request, so it may have local records
			continue
		}
		for _, o := range s.Obstacles {
			if o.Cause != copier.FewerPartitions { // the wait may end that
				obstacles = append(obstacles, o.Text)
			}
		}
		p.compared[s.Topic.Name] = p.ends.changes
		for n, part := range s.Partitions {
			if err := cmp.Or(part.SourceErr, part.LocalErr); err != nil {
				delete(p.compared, s.Topic.Name)
				p.unexamined = append(p.unexamined, fmt.Sprintf("%s/%d cannot be compared with its original: %v", s.Topic.Name, n, err))
				break
			}
		}
		p.noteMissed(s)
	}
	if len(obstacles) > 0 {
		return refusal(append(obstacles, "--force promotes topics as they are"))
	}
	return nil
}

func (p *promotion) noteMissed(s copier.Standing) {
	var missed int64
	for _, part := range s.Partitions {
		missed += part.Missed
	}
	if missed > 0 {
		p.warnings = append(p.warnings, fmt.Sprintf("topic %s lacks %s that the other cluster had deleted before the copy",
			s.Topic.Name, site.Count(missed, "offset")))
	}
}

func (p *promotion) awaitStandstill(ctx context.Context) error {
	for {
		began := p.env.Task.Now()
		held, err := p.look(ctx)
		if err != nil || len(held) == 0 {
			return err
		}
		now, deadline := p.env.Task.Now(), p.deadline
		if held.onlySettling() {
			deadline = deadline.Add(settlingTime)
		}
		if now.After(deadline) {
			return refusal(held.lines(p.env.Task.Connector))
		}
		// With many partitions, looking takes at most half of the time.
		if err := backoff.Sleep(ctx, min(max(pollInterval, now.Sub(began)), stillTime/2)); err != nil {
			return err
		}
	}
}

// look reads the topics and their ends anew.
func (p *promotion) look(ctx context.Context) (holds, error) {
	looking, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var absent []string
	p.topics, absent = chosen(p.env, p.Topics)
	topics := p.mirrored()
	if len(topics)+len(absent) == 0 {
		return nil, nil
	}
	listing, err := site.ListTopics(looking, p.env.Source, slices.Concat(namesOf(topics), absent))
	if err != nil {
		return holds{unreadableThere: slices.Concat(namesOf(topics), absent)}, ctx.Err()
	}
	if err := rejectUnknown(p.env, listing, absent); err != nil {
		return nil, err
	}
	parts, began := partitionsOf(topics), p.env.Task.Now()
	ranges := p.env.Target.Logs.Ranges(looking, parts)
	offsets := listing.Offsets(looking, p.env.Source, parts)
	var sightings []sighting
	for _, t := range topics {
		now, _ := p.env.Target.Logs.Topic(t.Name)
		for n := 0; n < t.Partitions && now.Mirrored(); n++ { // another request may have promoted it
			sightings = append(sightings, sighting{t.Partition(n), ranges[n], offsets[n], len(listing.Topics[t.Name].Partitions) > t.Partitions})
			if why := notOriginal(listing, t); why != "" {
				sightings[len(sightings)-1].source.Err = errors.New(why)
			}
		}
		ranges, offsets = ranges[t.Partitions:], offsets[t.Partitions:]
	}
	return p.ends.observe(began, p.env.Task.Now(), sightings), ctx.Err()
}

// checkReverse refuses a way back that cannot begin. Those of p.topics that are not in cut are going to end where the old ones do.
func (p *promotion) checkReverse(ctx context.Context, cut []mirror.Topic) error {
	if !p.Reverse {
		return nil
	}
	isNew := func(t mirror.Topic) bool { return !isReversed(t) }
	warnings, err := reverse.Permitted(ctx, p.env, namesOf(matching(p.topics, isNew)))
	if err != nil {
		return refusal([]string{fmt.Sprintf("%v, or leave out --reverse", err)})
	}
	p.warnings = append(p.warnings, warnings...)
	if obstacles := reverse.Possible(ctx, p.env, matching(cut, isNew), p.Force); len(obstacles) > 0 {
		return fault.New(fault.ConditionFailed, "nothing was changed, because the way back needs old topics that end at the cut: %s",
			joined(obstacles, "; ")).WithHint("name only the other topics, or leave out --reverse; see %s", beyondTheCut)
	}
	return nil
}

// finish copies the schemas, and promotes p.topics at the ends that cut returns.
func (p *promotion) finish(ctx context.Context, cut func(mirror.Topic) []record.Offset) (mirror.Promoted, error) {
	last := p.mirroredElsewhere() == 0
	warnings, err := schemasync.Finish(ctx, p.env, last, p.Force, p.topics...)
	if err != nil {
		return mirror.Promoted{}, refusal([]string{err.Error()})
	}
	var remarks []string
	var result mirror.Promoted
	now := p.env.Task.Now() // one for all, so that a query can tell which topics were promoted together
	wanted := func(t mirror.Topic) mirror.Promotion {
		if t.Promotion != nil {
			return mirror.Promotion{Reverse: t.Promotion.Reverse || p.Reverse}
		}
		return mirror.Promotion{Time: now, Cut: cut(t), Forced: p.Force, Reverse: p.Reverse}
	}
	site.Both(func() { remarks = p.remarks(ctx, last) }, func() { result, err = p.promoteAll(ctx, wanted) })
	if endedTogether := err == nil && !last && p.mirroredElsewhere() == 0; endedTogether { // with another request
		p.warnings = append(p.warnings, warnings...)
		warnings, err = schemasync.Finish(ctx, p.env, true, p.Force)
	}
	result.Warnings = distinct(slices.Concat(p.warnings, warnings, remarks, p.unidentified()))
	return result, err
}

// mirroredElsewhere counts the mirrored topics that the request leaves out.
func (p *promotion) mirroredElsewhere() int {
	names := distinct(namesOf(p.topics))
	return len(matching(p.env.Target.Logs.Topics(), func(t mirror.Topic) bool {
		_, named := slices.BinarySearch(names, t.Name)
		return t.Mirrored() && !named
	}))
}

// promoteAll gives each of p.topics the promotion that wanted returns for its present state.
func (p *promotion) promoteAll(ctx context.Context, wanted func(mirror.Topic) mirror.Promotion) (mirror.Promoted, error) {
	results, errs := make([]mirror.PromotedTopic, len(p.topics)), make([]error, len(p.topics))
	site.Each(len(p.topics), parallelPromotions, func(i int) { results[i], errs[i] = promoteOne(ctx, p.env.Target.Logs, p.topics[i], wanted) })
	result := mirror.Promoted{Topics: []mirror.PromotedTopic{}}
	var failures []string
	for i, t := range p.topics {
		switch err := errs[i]; {
		case err == nil:
			result.Topics = append(result.Topics, results[i])
		case errors.Is(err, mirror.ErrMoved):
			failures = append(failures, t.Name+" has grown at the last moment, so stop its producers in the other cluster")
		default:
			failures = append(failures, fmt.Sprintf("%s: %v", t.Name, err))
		}
	}
	if len(failures) > 0 {
		return result, fault.New(fault.ConditionFailed, "it has failed for %d of %s: %s", len(failures), site.Count(len(p.topics), "topic"),
			joined(failures, "; ")).WithHint("repeat the command")
	}
	return result, nil
}

func promoteOne(
	ctx context.Context, logs mirror.Logs, t mirror.Topic, wanted func(mirror.Topic) mirror.Promotion,
) (mirror.PromotedTopic, error) {
	// A change of its partitions is not taken over, because they have not been watched.
	if now, ok := logs.Topic(t.Name); ok && now.ID == t.ID && isPromoted(now) {
		t = now
	}
	want := wanted(t)
	if !isPromoted(t) || want.Reverse != t.Promotion.Reverse {
		if err := logs.Promote(ctx, t, want); err != nil {
			return mirror.PromotedTopic{}, err
		}
	}
	now, ok := logs.Topic(t.Name)
	if !ok || now.ID != t.ID || !isPromoted(now) {
		return mirror.PromotedTopic{}, errors.New("it has been deleted")
	}
	if want.Reverse && !now.Promotion.Reverse {
		return mirror.PromotedTopic{}, errors.New("it is promoted, but another request has ended its way back")
	}
	result := mirror.PromotedTopic{Name: t.Name, Already: isPromoted(t), Forced: now.Promotion.Forced, Reverse: now.Promotion.Reverse}
	for _, end := range now.Promotion.Cut {
		result.Cut = append(result.Cut, int64(end))
	}
	if result.Forced {
		result.LagRecords = -1
	}
	return result, nil
}
