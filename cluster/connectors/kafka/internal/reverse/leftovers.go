package reverse

// A way back ends when the topics here have stood still for a second, which a slower producer passes. The ledgers stay, so each says
// from where on the records here are not in the other cluster. Its last batches may still be intents: the old log shows whether they
// have arrived, even after the clients have moved back and written more.

import (
	"cmp"
	"context"
	"fmt"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
)

// searchBytes is what one read takes of a partition that has grown, in search of a record.
const searchBytes = 64 << 10

// Leftover is what a partition has here that its way back has not copied.
type Leftover struct {
	mirror.Partition
	From, End record.Offset // equal if there is nothing
	There     record.Offset // where the copy back has ended in the other cluster
	Err       error         // why they may be outdated

	producer *producer // of the last batches there
}

// Compare is CompareAtCut, and also checks that an old log which ends where the way back has ended still has its last batch.
func (l Leftover) Compare(ctx context.Context, env *site.Env, t mirror.Topic, there site.Offsets) (Likeness, error) {
	if l.producer != nil && there.End == l.There && max(l.producer.Base, there.Start) < there.End {
		p := partition{Partition: l.Partition, ledger: ledger{Producer: l.producer}}
		if replaced, err := p.endsWithOthers(ctx, env, there.End); err != nil || replaced {
			return Likeness{Differs: replaced, At: there.End - 1}, err
		}
	}
	return CompareAtCut(ctx, env, t, l.Number, there)
}

// Leftovers follows the partitions whose way back has ended. The zero value is ready. It is not safe for concurrent use.
type Leftovers struct {
	parts map[mirror.Partition]*endedPartition
}

type endedPartition struct {
	*partition
	left Leftover
}

// Look returns an element for each partition of the topics, in order. listing has the old topics.
func (l *Leftovers) Look(ctx context.Context, env *site.Env, listing site.Listing, topics []mirror.Topic) []Leftover {
	if len(topics) == 0 {
		l.parts = nil
		return nil
	}
	stored, err := env.Target.Offsets.Stored(ctx)
	var names []mirror.Partition
	parts := map[mirror.Partition]*endedPartition{}
	for _, t := range topics {
		for n := range t.Partitions {
			name := t.Partition(n)
			p, position := l.parts[name], stored[ledgerKey(name)]
			if p == nil || err == nil && position != p.stored { // a task learns of the end a little later
				p = &endedPartition{partition: newPartition(t, n, position, env.Task.Now()), left: Leftover{Partition: name}}
			}
			names, parts[name] = append(names, name), p
		}
	}
	l.parts = parts
	ranges, all := env.Target.Logs.Ranges(ctx, names), make([]Leftover, len(names))
	site.Each(len(names), parallel, func(i int) {
		p := parts[names[i]]
		if p.left.Err = cmp.Or(err, p.damage, ranges[i].Err); p.left.Err == nil {
			p.left.Err = p.follow(ctx, env, listing, ranges[i])
		}
		p.left.There, p.left.producer = p.last().There, p.Producer
		all[i] = p.left
	})
	return all
}

func (p *endedPartition) follow(ctx context.Context, env *site.Env, listing site.Listing, here mirror.Range) error {
	if err := p.resolve(ctx, env, listing); err != nil {
		return fmt.Errorf("look for the last batches of the way back: %w", err)
	}
	// The reading ends at the first record, and at offsets that retention has deleted unseen. An open transaction may yet be aborted.
	p.end, p.mappable = here.End, here.Start <= p.Next
	if err := p.passGaps(ctx, env.Target.Logs, searchBytes); err != nil {
		return err
	}
	p.left.From, p.left.End = p.Next, max(p.Next, p.end)
	return nil
}

// resolve moves the position past the intents whose batches are in the old log.
func (p *endedPartition) resolve(ctx context.Context, env *site.Env, listing site.Listing) error {
	if len(p.Intents) == 0 {
		return nil
	}
	there := listing.Offsets(ctx, env.Source, []mirror.Partition{p.Partition})[0]
	if there.Err != nil {
		return there.Err
	}
	for _, in := range p.Intents {
		if in.There > there.End {
			continue
		}
		if _, err := p.explain(ctx, env, site.Offsets{Start: there.Start, End: in.There}); err != nil {
			return err
		}
	}
	return nil
}
