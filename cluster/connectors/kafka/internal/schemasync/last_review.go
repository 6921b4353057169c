package schemasync

// A promotion samples its topics twice: at its start, so that a misfit is refused before the wait, and before the last copy of the schemas.

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
)

// CheckRecords fails as Finish would if sampled records of some topics do not fit their schemas. It changes nothing, and leaves a registry
// that cannot be read to Finish.
func CheckRecords(ctx context.Context, env *site.Env, topics []mirror.Topic) error {
	if !copiesSchemas(env) {
		return nil
	}
	sampled, _ := samplePromoted(ctx, env, topics)
	if !sampled.hasIDs() {
		return nil
	}
	return misfitRefusal(env, sampled.reviewWithoutCopy(ctx, env))
}

// copiesSchemas is false for a removed mirror, which has no settings.
func copiesSchemas(env *site.Env) bool {
	return env.Task.Config[keyEnabled] != "" && env.Task.Config.Bool(keyEnabled)
}

// reviewWithoutCopy finds nothing if a registry cannot be read.
func (s *samples) reviewWithoutCopy(ctx context.Context, env *site.Env) omissions {
	c, err := readRegistry(ctx, env)
	if err != nil || c.Origin == "" {
		return nil
	}
	s.review(ctx, env.Target.Schemas, c)
	return c.omitted
}

// readRegistry reads the other registry once, and copies nothing.
func readRegistry(ctx context.Context, env *site.Env) (*content, error) {
	from, err := newSource(env)
	if err != nil {
		return nil, err
	}
	defer from.close()
	here, err := env.Target.Schemas.State(ctx)
	if err != nil {
		return nil, err
	}
	return from.read(ctx, here)
}

func (s *samples) hasIDs() bool {
	for _, t := range s.topics {
		if len(t.ids) > 0 {
			return true
		}
	}
	return false
}

func misfitRefusal(env *site.Env, found omissions) error {
	if len(found[omitMisfit]) == 0 {
		return nil
	}
	misfits := omissions{omitMisfit: found[omitMisfit]}
	return fmt.Errorf("%s with `millstream mirror alter %s %s=RE`, or use --force", misfits.warnings()[0], env.Task.Connector, keyUnchecked)
}

// samplePromoted samples partitions with records: of each mirrored topic its share of partitionsInTurn, and at least one. It also
// returns the topics that may have records, of which it has read none.
func samplePromoted(ctx context.Context, env *site.Env, topics []mirror.Topic) (s samples, unread []string) {
	ctx, cancel := context.WithTimeout(ctx, turnTime)
	defer cancel()
	parts := s.keepChecked(env, topics)
	if len(parts) == 0 {
		return s, nil
	}
	ranges, withRecords := env.Target.Logs.Ranges(ctx, parts), map[string][]int{}
	for i, has := range ranges {
		if has.Err != nil || has.Start < has.End {
			withRecords[parts[i].Topic] = append(withRecords[parts[i].Topic], i)
		}
	}
	names := slices.Sorted(maps.Keys(withRecords))
	taken := make([]int, len(names))
	site.Each(len(names), copySamplers, func(n int) {
		for _, i := range withRecords[names[n]] {
			if taken[n] < max(partitionsInTurn/len(names), 1) && ctx.Err() == nil && s.takeCopy(ctx, env, parts[i], ranges[i]) {
				taken[n]++
			}
		}
	})
	for n, name := range names {
		if taken[n] == 0 {
			unread = append(unread, name)
		}
	}
	return s, unread
}

// addUnchecked follows the review of a promotion's samples.
func (o omissions) addUnchecked(s samples, unread []string) {
	for name, t := range s.topics {
		if t.undecoded || slices.Contains(unread, name) {
			o.add(omitUnsampledAtCut, name)
		}
	}
}
