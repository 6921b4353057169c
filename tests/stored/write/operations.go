package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/tests/stored"
)

// recoverSurvivor makes dir the data directory of the only surviving node of three, after recovery.
func recoverSurvivor(ctx context.Context, dir string) error {
	three := dir + "-of-three"
	nodes, err := stored.StartNodes(ctx, cluster.Config{DataDir: three, BucketBytes: 1 << 20}, true)
	if err != nil {
		return err
	}
	_, err = nodes[0].Client().CreateTopic(ctx, client.NewTopic{Name: "recovered", Partitions: 1, Replicas: 3})
	if err := errors.Join(err, nodes.Close(), os.Rename(filepath.Join(three, "node-1"), dir)); err != nil {
		return err
	}
	_, err = cluster.Recover(ctx, []string{dir}, true)
	return err
}

// configureBalancer changes each setting of the balancer.
func configureBalancer(ctx context.Context, m *cluster.Member) error {
	return m.Client().AlterBalancer(ctx, client.BalancerChange{Mode: client.BalancerPaused, MoveRate: 12345, ReplaceAfter: time.Hour})
}
