package reverse

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	// requestTimeout keeps a broker that does not respond from stopping the partitions of the others for long.
	requestTimeout = 15 * time.Second
	// parallel limits the requests that concern one partition or one group.
	parallel = 8
)

// examine compares the ledgers of partitions with both logs, and attaches those that can be copied.
func examine(ctx context.Context, env *site.Env, parts []*partition) {
	if len(parts) == 0 {
		return
	}
	began := env.Task.Now()
	names, local := make([]string, len(parts)), make([]mirror.Partition, len(parts))
	for i, p := range parts {
		names[i], local[i] = p.Topic, p.Partition
	}
	slices.Sort(names)
	ranges := env.Target.Logs.Ranges(ctx, local)
	listing, offsets, err := listSource(ctx, env, slices.Compact(names), local)
	site.Each(len(parts), parallel, func(i int) {
		p := parts[i]
		if ranges[i].Err != nil {
			p.blocked = unreadableHere(ranges[i].Err)
		} else if p.end, p.checked = ranges[i].End, began; err != nil {
			p.blocked = unreachable(err)
		} else if p.blocked = p.locate(listing); p.blocked == (trouble{}) {
			p.blocked = p.attach(ctx, env, ranges[i], offsets[i])
		}
		if p.attached = p.blocked == (trouble{}) && p.Stop == ""; !p.attached {
			p.detach(env.Task.Now())
		}
	})
}

func listSource(ctx context.Context, env *site.Env, names []string, parts []mirror.Partition) (site.Listing, []site.Offsets, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	listing, err := site.ListTopics(ctx, env.Source, names)
	if err != nil {
		return listing, nil, err
	}
	return listing, listing.Offsets(ctx, env.Source, parts), nil
}

// locate finds the partition in the other cluster.
func (p *partition) locate(listing site.Listing) trouble {
	there, origin := listing.Topics[p.Topic], p.topic.Origin
	switch {
	case p.damage != nil:
		return broken("has a stored position that cannot be read: %v", p.damage)
	case origin.Cluster != "" && listing.ClusterID != origin.Cluster:
		p.mappable = false
		return stopped("came from the cluster %q, but bootstrap.servers leads to %q: correct it", origin.Cluster, listing.ClusterID)
	case there.Missing() || there.Replaces(origin.Topic):
		p.mappable = false
		t := broken("has been deleted in the other cluster")
		t.ofTopic = true
		return t
	case there.Err != nil:
		return waiting("cannot be found in the other cluster: %v", there.Err)
	case int(p.Number) >= len(there.Partitions):
		return stopped("does not exist in the other cluster: give the topic %d partitions there, as with `kafka-topics.sh --alter`",
			p.topic.Partitions)
	}
	// A new leader may lack the end of the log, and an idle partition has no write that would fail.
	p.attached = p.attached && p.leader == there.Partitions[p.Number]
	p.leader, p.sourceID = there.Partitions[p.Number], there.ID
	return trouble{}
}

// attach finds the position from the end of the old log.
func (p *partition) attach(ctx context.Context, env *site.Env, here mirror.Range, there site.Offsets) trouble {
	if there.Err != nil {
		return unreachable(there.Err)
	}
	if p.sourceEnd = there.End; there.End < p.last().There {
		p.mappable = false
		return broken("ends at offset %d in the other cluster, which has lost the records up to %d", there.End, p.last().There)
	}
	if p.Stop == "" {
		if err := p.checkThere(ctx, env, there); err != nil {
			return unreachable(err)
		}
	}
	// Until a batch of ours is there, only the records show that the old log has not lost its end and grown to the cut again. With an
	// epoch, checkHere rules out that the difference is ours; without one, it compares them itself.
	comparesCut := !p.attached && p.Epoch != 0 && there.End == p.Marks[0].There
	if p.Stop == "" {
		if t := p.checkHere(ctx, env, here, there); t != (trouble{}) {
			return t
		}
	}
	if p.Stop == "" && comparesCut {
		if l, err := CompareAtCut(ctx, env, p.topic, p.Number, there); err != nil {
			return waiting("cannot be compared at the cut: %v", err)
		} else if l.Differs {
			p.stop(lostThere)
		}
	}
	p.mappable = p.Stop == "" || p.Stop == foreignWrite
	return trouble{}
}

// checkThere stops the partition unless the old log ends with a batch of ours.
func (p *partition) checkThere(ctx context.Context, env *site.Env, there site.Offsets) error {
	if there.End > p.last().There {
		ours, err := p.explain(ctx, env, there)
		if p.dirty = true; err == nil && !ours {
			p.stop(foreignWrite)
		}
		return err
	}
	// The old log may have lost its end, and have grown by as much. Then our next write fails, which detaches the partition.
	if endsWithOurs := p.Producer != nil && max(p.Producer.Base, there.Start) < there.End; p.attached || !endsWithOurs {
		return nil
	}
	replaced, err := p.endsWithOthers(ctx, env, there.End)
	if replaced {
		p.stop(lostThere)
	}
	return err
}

// endsWithOthers reports whether the last offset of the old log, which the Producer has written, is no longer its own.
func (p *partition) endsWithOthers(ctx context.Context, env *site.Env, end record.Offset) (bool, error) {
	tail, err := p.readThere(ctx, env, end-1)
	return err == nil && (len(tail) == 0 || tail[0].Count() > 0 && !p.Producer.hasWritten(tail[0])), err
}

// explain reports whether the old log has grown by our own batches, and moves the position past them.
func (p *partition) explain(ctx context.Context, env *site.Env, there site.Offsets) (ours bool, _ error) {
	if len(p.endingAt(there.End)) == 0 {
		return false, nil
	}
	if there.Start >= there.End {
		return p.resume(there.End, nil), nil
	}
	tail, err := p.readThere(ctx, env, there.End-1)
	return len(tail) > 0 && p.resume(there.End, tail[0]), err
}

// readThere returns the committed batches of the old log from an offset on: the first one, or none if that is a marker or aborted.
func (p *partition) readThere(ctx context.Context, env *site.Env, from record.Offset) ([]record.Batch, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	read := site.NewReader(env.Source, p.Topic).Read(ctx, p.Number, from, 1)
	if read.Err == nil && read.Next <= from { // a new leader, or an open transaction
		return nil, fmt.Errorf("its offset %d cannot be read yet", from)
	}
	return read.Batches, read.Err
}

// foreign returns how many offsets others have written there.
func (p *partition) foreign() int64 {
	if p.Stop != foreignWrite {
		return 0
	}
	return int64(max(record.Offset(1), p.sourceEnd-p.last().There))
}
