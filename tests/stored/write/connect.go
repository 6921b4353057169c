package main

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/tests/stored"
)

var connectors = []report.Create{
	{Name: "in", Config: map[string]string{"connector.class": "file-source", "file": "in.txt", "topic": "lines"}},
	{Name: "out", Config: map[string]string{"connector.class": "file-sink", "file": "out.txt", "topics": "lines"}},
	{
		Name: "resting", InitialState: report.Paused,
		Config: map[string]string{"connector.class": "file-source", "file": "in.txt", "topic": "rested"},
	},
}

// copyLines leaves a source and a sink that have copied two lines from one file to another, and a paused source.
func copyLines(ctx context.Context, m *cluster.Member, files string, w *stored.Written) error {
	if err := os.WriteFile(filepath.Join(files, "in.txt"), []byte("one\ntwo\n"), 0o600); err != nil {
		return err
	}
	for _, name := range []string{"lines", "rested"} {
		topic := client.NewTopic{Name: name, Partitions: 1, Configs: map[string]string{"retention.ms": "-1"}}
		if _, err := m.Client().CreateTopic(ctx, topic); err != nil {
			return err
		}
	}
	for _, c := range connectors {
		if _, err := m.Connect().Create(ctx, caller.Who{}, c); err != nil {
			return err
		}
	}
	if err := awaitOffsets(ctx, m); err != nil {
		return err
	}
	entries, err := os.ReadDir(files)
	w.Files = map[string][]byte{}
	for _, e := range entries {
		if w.Files[e.Name()], err = os.ReadFile(filepath.Join(files, e.Name())); err != nil {
			break
		}
	}
	return err
}

// awaitOffsets waits until source and sink have stored their offsets.
func awaitOffsets(ctx context.Context, m *cluster.Member) error {
	for {
		source, err := m.Connect().Offsets(ctx, caller.Who{}, "in")
		if err != nil {
			return err
		}
		sink, err := m.Client().GroupOffsets(ctx, "connect-out")
		if err != nil || len(source.Offsets) == 1 && len(sink) == 1 && sink[0].Offset == 2 {
			return err
		}
		<-time.After(time.Second)
	}
}
