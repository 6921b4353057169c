package reverse

// Retention or compaction may remove the last record before the cut from the copy, while the old log keeps it. Its digest then still
// tells whether that log is the copied one. The source offset cut/TOPIC has the ID of the local topic, and a digest for each partition.

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"strings"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

const (
	sealPrefix = "cut/"
	// noSeal stands for a partition without a record near its cut.
	noSeal = "-"
	// sealSteps bounds the batches without records that are passed on the way back from the cut.
	sealSteps = 64
	// sealReaders is how many partitions are read at once.
	sealReaders = 8
)

func sealOf(r record.Record) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%d %d %d %s%s", r.Offset, r.TimestampMs, len(r.Key), r.Key, r.Value))
	return fmt.Sprintf("%x", sum[:8])
}

// storedSeals returns the digests of a topic by partition, or nil.
func storedSeals(stored map[string]connect.Position, t mirror.Topic) []string {
	if words := strings.Fields(stored[sealPrefix+t.Name].Note); len(words) > 1 && words[0] == t.ID.String() {
		return words[1:]
	}
	return nil
}

// Seals stores the digests of promoted topics. The zero value is ready. It is not safe for concurrent use.
type Seals struct{ done map[record.TopicID]bool }

// Store leaves a topic that cannot be read to the next call. The error is that of site.Env.Store.
func (s *Seals) Store(ctx context.Context, env *site.Env, promoted []mirror.Topic) error {
	done, at := map[record.TopicID]bool{}, uint64(env.Task.Now().UnixMilli())
	var positions []connect.Position
	for _, t := range promoted {
		if done[t.ID] = s.done[t.ID] || storedSeals(env.Stored, t) != nil; done[t.ID] {
			continue
		}
		seals, errs := make([]string, len(t.Promotion.Cut)), make([]error, len(t.Promotion.Cut))
		site.Each(len(seals), sealReaders, func(n int) { seals[n], errs[n] = readSeal(ctx, env, t, n) })
		if done[t.ID] = cmp.Or(errs...) == nil; done[t.ID] {
			where := sealPrefix + t.Name
			positions = append(positions, connect.Position{
				Where: where, At: connect.Mark{max(at, env.Stored[where].At[0]+1)}, Note: t.ID.String() + " " + strings.Join(seals, " "),
			})
		}
	}
	if s.done = done; len(positions) == 0 {
		return nil
	}
	if err := env.Store(ctx, positions...); err != nil {
		return fmt.Errorf("store the last records before the cut: %w", err)
	}
	return nil
}

// readSeal returns the digest of the copy's last record before the cut.
func readSeal(ctx context.Context, env *site.Env, t mirror.Topic, n int) (string, error) {
	p, end := partition{Partition: t.Partition(n), topic: t}, t.Promotion.Cut[n]
	for step := 0; end > 0 && step < sealSteps; step++ {
		b, err := p.readHere(ctx, env, end-1)
		if err != nil {
			return "", err
		}
		switch last, err := newestIn([]record.Batch{b}, 0, end); {
		case err != nil:
			return "", err
		case last != nil:
			return sealOf(last.Record), nil
		case b != nil:
			end = b.BaseOffset()
		default:
			end--
		}
	}
	return sealFromThere(ctx, env, p), nil
}

// sealFromThere is for a record that is gone here already, as after a resumed query's purge. Only a fresh cut vouches for the old log.
func sealFromThere(ctx context.Context, env *site.Env, p partition) string {
	cut, left := p.topic.Promotion.Cut[p.Number], freshCut-env.Task.Now().Sub(p.topic.Promotion.Time)
	if cut == 0 || left <= 0 {
		return noSeal
	}
	ctx, cancel := context.WithTimeout(ctx, left)
	defer cancel()
	if there := site.ListOffsets(ctx, env.Source, []mirror.Partition{p.Partition})[0]; there.Err == nil && there.Stable >= cut {
		if last, err := p.newestThere(ctx, env, there.Start, cut); err == nil && last != nil {
			return sealOf(last.Record)
		}
	}
	return noSeal
}

// isSealed reports whether a record of the old log is the one that was copied last.
func isSealed(ctx context.Context, env *site.Env, t mirror.Topic, n record.Partition, r record.Record) (bool, error) {
	stored, err := env.Target.Offsets.Stored(ctx)
	seals := storedSeals(stored, t)
	return int(n) < len(seals) && seals[n] == sealOf(r), err
}
