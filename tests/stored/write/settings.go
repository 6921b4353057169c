package main

import (
	"context"
	"errors"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
)

// addSettings sets cluster-wide defaults and group settings, and deletes some of each.
func addSettings(ctx context.Context, m *cluster.Member) error {
	type change = client.SettingsChange
	const reset = "share.auto.offset.reset"
	c := m.Client()
	return errors.Join(
		c.AlterClusterConfigs(ctx, change{Set: map[string]string{
			"log.retention.bytes": "9000000000", "group.share.delivery.count.limit": "7", "message.max.bytes": "2000000",
		}}),
		c.AlterClusterConfigs(ctx, change{Delete: []string{"message.max.bytes"}}),
		c.AlterGroupConfigs(ctx, "workers", change{Set: map[string]string{reset: "by_duration:PT1H"}}),
		c.AlterGroupConfigs(ctx, "gone", change{Set: map[string]string{reset: "earliest"}}),
		c.AlterGroupConfigs(ctx, "gone", change{Delete: []string{reset}}))
}
