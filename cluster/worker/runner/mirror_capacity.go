package runner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/partition/placement"
)

// usualReplicas is the replication factor that FreeBytes assumes.
const usualReplicas = 3

// mirrorCapacity implements mirror.Capacity.
type mirrorCapacity struct{ *taskEnv }

// Check implements mirror.Capacity. The topics go into one request, so that the controller adds up their replicas.
func (m mirrorCapacity) Check(ctx context.Context, topics []mirror.NewTopic) []error {
	table, wanted := m.Port.Table(), make([]broker.NewTopic, len(topics))
	for i, t := range topics {
		wanted[i] = broker.NewTopic{
			Name: t.Name, Partitions: int32(min(t.Partitions, math.MaxInt32)), Configs: map[string]*string{},
			Replicas: int16(placement.NearestReplicas(table, max(t.Replicas, 1))),
		}
		for key, value := range t.Settings {
			wanted[i].Configs[key] = &value
		}
	}
	errs := requestIdempotent(ctx, m.taskEnv, len(topics), func(deadline time.Time, done func([]error)) {
		m.Port.CreateTopics(m.who, wanted, true, deadline, func(results []broker.CreatedTopic) {
			errs := make([]error, len(results))
			for i, r := range results {
				errs[i] = r.Err
			}
			done(errs)
		})
	})
	for i, t := range topics {
		errs[i] = cmp.Or(m.Allow(PlanTopic, t.Name), errs[i])
	}
	return errs
}

// FreeBytes implements mirror.Capacity. It takes this node's disk for that of every node.
func (m mirrorCapacity) FreeBytes(ctx context.Context) (int64, error) {
	if err := m.Allow(DescribeCluster, ""); err != nil {
		return 0, err
	}
	free, err := request(ctx, m.taskEnv, func(deadline time.Time, done func(int64, error)) {
		m.Port.DescribeLogDir(m.who, []broker.PartitionName{}, deadline, func(d broker.LogDir) { done(d.UsableBytes, d.Err) })
	})
	switch {
	case err != nil:
		return 0, fmt.Errorf("measure the disk: %w", err)
	case free < 0:
		return 0, errors.New("the free space of this node's disk is unknown")
	}
	table := m.Port.Table()
	return free / int64(placement.NearestReplicas(table, usualReplicas)) * int64(max(len(table.Members), 1)), nil
}
