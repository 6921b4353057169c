package main

import (
	"context"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/tests/stored"
)

var shop stored.Shop

// captureShop leaves a paused source that has read tags a second time, warns of that table, and has yet to read items again.
func captureShop(ctx context.Context, m *cluster.Member) error {
	w, who := m.Connect(), caller.Who{}
	await := func(done func(report.TaskState) bool) error {
		for {
			s, err := w.Status(ctx, who, "shop")
			if err != nil || len(s.Tasks) == 1 && done(s.Tasks[0]) {
				<-time.After(3 * time.Second) // offsets without records are stored a little later
				return err
			}
			<-time.After(100 * time.Millisecond)
		}
	}
	running := func(t report.TaskState) bool { return t.State == report.Running && t.Records > 0 }
	for _, step := range []func() error{
		func() error {
			_, err := w.Create(ctx, who, report.Create{Name: "shop", Config: map[string]string{
				"connector.class": "shop-cdc", "database.hostname": "shop", "database.user": "reader", "topic.prefix": "db",
				"topic.creation.default.partitions": "1", "topic.creation.default.retention.ms": "-1",
				"value.converter": "org.apache.kafka.connect.json.JsonConverter", "value.converter.schemas.enable": "true",
			}})
			return err
		},
		func() error { return await(running) },
		func() error { return w.Snapshot(ctx, who, "shop", report.Snapshot{Table: "shop.tags"}) },
		func() error { return await(running) },
		func() error {
			shop.Attached.Store(true)
			return await(func(t report.TaskState) bool { return len(t.Warnings) > 0 })
		},
		func() error { return w.Pause(ctx, who, "shop") },
		func() error { return await(func(t report.TaskState) bool { return t.State == report.Paused }) },
		func() error { return w.Snapshot(ctx, who, "shop", report.Snapshot{Table: "shop.items"}) },
	} {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}
