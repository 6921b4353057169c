package runner

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
)

// A partition that is created after a restore has no fork in its log. But the lost history may have had one of that name, whose offsets
// a target remembers. So a log that shows fewer restores than its cluster or its topic begins with a branch at offset 0.
//
//	original   backup ── add t/2 ── ids t-2-0, t-2-1
//	restored        └─── add t/2 ── ids t-2-0~ID, t-2-1~ID

// ancestry is what a partition's surroundings show of restores and recoveries.
type ancestry struct {
	restores int
	possible bool // retention may have removed the signs of one
}

// ancestryOf asks the first partition of a topic that may have grown, since only its logs show `restore --topic`.
func (k *sink) ancestryOf(ctx context.Context, p *part, own history.Log) (ancestry, error) {
	a := ancestry{restores: k.clusterRestores(p)}
	counts := placement.EarlierCounts(p.topic.GrownFrom, p.topic.Partitions, k.table.NodesEver())
	if p.stored.Offset < 0 && meta.KnowLosses(k.table) != nil { // growth is not recorded during an upgrade
		counts = []int32{1}
	}
	added := len(counts) > 0 && p.number >= int(counts[0])
	if !added && (p.number == 0 || own.Epoch >= history.Gap || !k.seemsRestored(ctx, p.topic)) {
		return a, nil
	}
	if isOnlyRecovered(meta.LossesOf(k.table, p.topic.ID)) {
		return a, nil
	}
	first, err := k.logOf(ctx, p.topic, 0)
	if err != nil {
		return a, err
	}
	if _, a.possible, err = first.FirstFork(0, 0); !a.possible {
		return a, err
	}
	_, forked, err := first.FirstGap()
	if forked || first.Start == 0 {
		a.restores = max(a.restores, int(first.Epoch/history.Gap))
	}
	return a, err
}

// isOnlyRecovered reports whether `topic recover` explains a fork of the first partition. That loses no other one, so their ids must stay.
func isOnlyRecovered(losses []meta.Loss) bool {
	return slices.ContainsFunc(losses, func(l meta.Loss) bool { return l.Partition == 0 && l.Cause == meta.LostByTopicRecover }) &&
		!slices.ContainsFunc(losses, func(l meta.Loss) bool { return l.Cause == meta.LostByRestore })
}

// seemsRestored also knows a restore without a recorded loss: under another name, by 0.3.0, or in an upgrade that has just finished. It
// only probes for that, so that an ordinary topic does not wait for its first partition.
func (k *sink) seemsRestored(ctx context.Context, t *placement.Topic) bool {
	recovered := recoveredIn(t, 0) > 0
	for _, l := range meta.LossesOf(k.table, t.ID) {
		if l.Cause == meta.LostByRestore {
			return true
		}
		recovered = recovered || l.Partition == 0 && l.Term >= meta.TermGap
	}
	return !recovered && k.probeLeaders(ctx, []broker.OffsetQuery{latestOf(t, 0)}, probeTimeout)[0] >= history.Gap
}

// clusterRestores counts the cluster's restores and recoveries by the ids that they skip, also in 0.3.0. It is 0 for a partition whose
// replicas are older than all of them.
func (k *sink) clusterRestores(p *part) int {
	if !slices.ContainsFunc(p.topic.Partitions[p.number].Replicas, func(r placement.Replica) bool { return r.ID > history.ReplicaGap }) {
		return 0
	}
	return int(k.table.NextProducer / history.ProducerGap)
}

// inferLineage is for a sink that has no lineage. It also warns if a fork may have expired. After an upgrade, the ids of 0.3.0 stay.
func (p *part) inferLineage(l history.Log, clusterID string, upgraded bool, now time.Time) error {
	_, possible, err := l.FirstFork(0, 0)
	younger := p.ancestry.restores > int(l.Epoch/history.Gap) || p.ancestry.restores > 0 && !possible
	if err != nil || !possible && !younger && !p.ancestry.possible {
		return err
	}
	if p.forkedAt, p.inferred = now.Unix(), true; upgraded {
		return nil
	}
	if younger { // each restore changes one of these ids, and all sinks agree on them
		p.branch = p.branch.Fork(0, clusterID+p.topic.ID.String())
	}
	fork, forked, err := l.FirstGap()
	if !forked && possible && (l.Start == 0 || p.ancestry.restores > 0) { // no record precedes the fork
		fork, forked = l.Start, true
	}
	if forked {
		p.branch = p.branch.Fork(fork, fmt.Sprint(rand.Uint64()))
	}
	return err
}
