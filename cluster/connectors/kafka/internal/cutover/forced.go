package cutover

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/copier"
	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/metasync"
	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// ForcedTimeout is how long a forced promotion waits for the other cluster at each step. After that it does without.
const ForcedTimeout = 3 * time.Second

var errNoResponse = errors.New("the other cluster does not respond")

// forced takes from the other cluster what it gets at once. Logs.Promote fences the tasks, so the cut is exact although they run.
func (p *promotion) forced(ctx context.Context) (mirror.Promoted, error) {
	var listing site.Listing
	_ = p.briefly(ctx, func(ctx context.Context) (err error) { // without it, only the topics here are known
		listing, err = site.ListTopics(ctx, p.env.Source, append([]string{}, p.Topics...))
		return err
	})
	var absent []string
	p.topics, absent = chosen(p.env, p.Topics)
	if err := rejectUnknown(p.env, listing, absent); err != nil {
		return mirror.Promoted{}, err
	}
	err := p.briefly(ctx, func(ctx context.Context) error {
		warnings, err := p.copyMetadata(ctx)
		p.warnings = append(p.warnings, warnings...)
		return err
	})
	if p.topics, absent = chosen(p.env, p.Topics); len(absent) > 0 {
		return mirror.Promoted{}, refusal([]string{joined(absent, ", ") + " is not mirrored: leave it out"})
	}
	if err != nil && !errors.Is(err, metasync.ErrBehind) && len(p.mirrored()) > 0 {
		p.warnings = append(p.warnings, fmt.Sprintf("topics, settings and groups may be as old as the mirror's last refresh: %v", err))
		p.warnings = append(p.warnings, p.storedDoubts(ctx, err)...)
	}
	standings, err := p.standings(ctx)
	if err != nil {
		return mirror.Promoted{}, err
	}
	cuts := map[string][]record.Offset{}
	for name, s := range standings {
		for _, part := range s.Partitions {
			cuts[name] = append(cuts[name], part.End)
		}
	}
	if err := p.checkForcedReverse(ctx, cuts); err != nil {
		return mirror.Promoted{}, err
	}
	result, err := p.finish(ctx, func(t mirror.Topic) []record.Offset { return cuts[t.Name] })
	for i := range result.Topics {
		if s, ok := standings[result.Topics[i].Name]; ok {
			addLag(&result.Topics[i], s)
		}
	}
	result.Warnings = append(result.Warnings, p.outdatedWarnings(ctx)...)
	return result, err
}

// storedDoubts returns what the last refresh has found doubtful about groups and topics, unless a failure has named it.
func (p *promotion) storedDoubts(ctx context.Context, failure error) []string {
	ctx, cancel := context.WithTimeout(ctx, ForcedTimeout)
	defer cancel()
	return slices.DeleteFunc(metasync.Doubts(ctx, p.env, p.mirrored()), func(warning string) bool {
		return strings.Contains(failure.Error(), warning)
	})
}

// outdatedWarnings concerns the topics that were promoted before this request.
func (p *promotion) outdatedWarnings(ctx context.Context) []string {
	promoted := namesOf(matching(p.topics, isPromoted))
	if len(promoted) == 0 {
		return nil
	}
	var lines, doubts []string
	if err := p.briefly(ctx, func(ctx context.Context) error {
		lines, doubts = outdatedTopics(ctx, p.env, p.topics)
		return nil
	}); err != nil {
		doubts = []string{fmt.Sprintf("%s. If it comes back, `millstream mirror status %s` tells", unseenWarning(promoted, err),
			p.env.Task.Connector)}
	}
	return slices.Concat(lines, doubts)
}

// briefly runs a step that needs the other cluster. If that takes too long, it closes the client, and later steps go without.
func (p *promotion) briefly(ctx context.Context, step func(context.Context) error) error {
	if p.env.Source == nil {
		return errNoResponse
	}
	ctx, cancel := context.WithTimeout(ctx, ForcedTimeout)
	defer cancel()
	// A client that is opening a connection does not look at the context of its request.
	keep := context.AfterFunc(ctx, p.env.Source.Close)
	err := step(ctx)
	if !keep() {
		without := *p.env
		without.Source, p.env = nil, &without
		return errors.New("the other cluster does not respond in time")
	}
	return err
}

// standings returns those of the mirrored topics, and warns of what would have forbidden a normal promotion.
func (p *promotion) standings(ctx context.Context) (map[string]copier.Standing, error) {
	var all []copier.Standing
	inspect := func(ctx context.Context) (err error) {
		all, err = copier.Inspect(ctx, p.env, p.mirrored())
		return err
	}
	if p.briefly(ctx, inspect) != nil {
		if err := inspect(ctx); err != nil {
			return nil, err
		}
	}
	byName := map[string]copier.Standing{}
	var obstacles []string
	for _, s := range all {
		byName[s.Topic.Name] = s
		for _, o := range s.Obstacles {
			obstacles = append(obstacles, "promoted although "+o.Fact())
		}
		p.noteMissed(s)
	}
	p.warnings = append(p.warnings, firstOf(obstacles, maxNamed)...)
	return byName, nil
}

func (p *promotion) checkForcedReverse(ctx context.Context, cuts map[string][]record.Offset) error {
	if p.Reverse && p.env.Source == nil {
		return fault.New(fault.ConditionFailed, "nothing was promoted: the way back needs the other cluster, which does not respond").
			WithHint("leave out --reverse; it can be added later if the old topics end at the cut")
	}
	topics := slices.Clone(p.topics)
	for i, t := range topics {
		if t.Mirrored() {
			topics[i].Promotion = &mirror.Promotion{Time: p.env.Task.Now(), Cut: cuts[t.Name]}
		}
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return p.checkReverse(ctx, topics)
}

// addLag measures the lag at the real cut, which is beyond the ends of the standing if a task has appended since.
func addLag(t *mirror.PromotedTopic, s copier.Standing) {
	s.Partitions = slices.Clone(s.Partitions)
	for n := range min(len(s.Partitions), len(t.Cut)) {
		s.Partitions[n].End, s.Partitions[n].LocalErr = record.Offset(t.Cut[n]), nil
	}
	if lag, checked := s.Lag(); lag >= 0 && t.Forced {
		t.LagRecords, t.LagKnownMs = lag, checked.UnixMilli()
	}
	if t.LagRecords == 0 && !slices.ContainsFunc(s.Partitions, func(p copier.PartitionStanding) bool { return !p.CaughtUp() }) {
		t.LagKnownMs = 0 // this request has seen that there is no lag, so there is no age
	}
}
