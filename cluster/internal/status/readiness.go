package status

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/health"
	"github.com/millstream-io/millstream/cluster/internal/directory"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
)

// Unhealthy says why the member can do nothing more until it is started again.
func (r *Reporter) Unhealthy() []string {
	if err := r.fenced(); err != nil {
		return []string{fmt.Sprintf("the store is fenced, nothing more is written: %v", err)}
	}
	if r.Ready() {
		if stalled := r.parts.Storage.Log.Stalled(); stalled >= hungDisk {
			return []string{fmt.Sprintf("the disk has not finished a write for %s", stalled.Round(time.Second))}
		}
	}
	return nil
}

// hungDisk is how long the disk may owe a write before the member asks to be restarted.
const hungDisk = time.Minute

// maxUnready bounds the replicas that one question asks, and so the reasons that it gives.
const maxUnready = 10

// Unready says why the member should get no traffic now. A replica that is not at work is asked, which gives
// one that has only just been placed here the time to begin.
func (r *Reporter) Unready(ctx context.Context) []string {
	reasons := r.Unhealthy()
	switch {
	case r.c.Closing():
		return append(reasons, "the node is closing")
	case !r.Ready():
		return append(reasons, "the node is starting: "+*r.stage.Load())
	}
	for _, p := range r.parts.Probes.Problems() {
		reasons = append(reasons, p.Cause+health.BeforeRemedy+p.Remedy)
	}
	here := r.parts.Directory.Residents()
	if err := r.parts.Directory.Await(ctx, here.At(record.TopicPartition{})); err != nil {
		reasons = append(reasons, fmt.Sprintf("the metadata log does not answer: %v", err))
	}
	for p := range here.Replicas() {
		if p.IsReadOnly() && len(reasons) < maxUnready {
			reasons = append(reasons, fmt.Sprintf("partition %s/%d takes no writes: %v",
				p.TopicName(), p.Partition().Partition, p.Failure()))
		}
		if p.IsServing() || !here.Serves(p) || r.incoming(p) {
			continue
		}
		if err := r.parts.Directory.Await(ctx, p); err != nil && r.parts.Directory.Residents().Get(p.ID()) == p {
			reasons = append(reasons, fmt.Sprintf("partition %s/%d does not answer: %v",
				p.TopicName(), p.Partition().Partition, err))
		}
		if len(reasons) >= maxUnready {
			return append(reasons, "there may be more")
		}
	}
	return append(reasons, r.catchingUp()...)
}

// incoming reports whether a replica is new here, and does not vote yet.
func (r *Reporter) incoming(p *directory.Replica) bool {
	_, where, _ := r.parts.Table().Partition(p.Partition())
	return slices.ContainsFunc(where.Incoming(), func(is placement.Replica) bool { return is.ID == p.ID() })
}

// catchingUp holds readiness back after a start, until the leaders say that the replicas here keep up: a StatefulSet stops the
// next node as soon as this one is ready. Later it says nothing, so that a slow node keeps its clients.
func (r *Reporter) catchingUp() []string {
	if r.parts.Peers == nil || r.inSync.Load() {
		return nil
	}
	var behind []string
	here := r.parts.Directory.Residents()
	for p := range here.Served() {
		v := p.View()
		if v == nil || len(v.Voters) < 2 || !slices.Contains(v.Voters, p.ID()) || v.Leader || v.Damaged {
			continue
		}
		// A leader of release 0.2.0 does not tell who keeps up with the metadata.
		lead, known := r.parts.Peers.Elsewhere(p.Partition())
		if (known || v.LeaderReplica != 0) && !slices.Contains(lead.InSync, r.parts.Self) && (p.Topic() != nil || lead.InSync != nil) {
			behind = append(behind, p.Name())
		}
	}
	if len(behind) > 0 {
		return []string{fmt.Sprintf("%d replicas are catching up, such as %s", len(behind), slices.Min(behind))}
	}
	for p := range here.Served() {
		if !p.IsServing() && p.Failure() == nil && !r.incoming(p) {
			return nil // nobody can say yet
		}
	}
	r.inSync.Store(true)
	return nil
}
