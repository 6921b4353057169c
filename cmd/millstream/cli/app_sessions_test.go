//go:build node || integration

package cli

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

// Goal: app query prints sessions with both ends: all, those of a key, and those that begin in a time; app describe shows their
// gap, and sliding windows as they were declared. Method: two sessions of one key and one of another.
func TestAppQuerySessions(t *testing.T) {
	m := clustertest.Start(t, cluster.Config{DataDir: t.TempDir(), Kafka: "127.0.0.1:0", GRPC: "127.0.0.1:0"})
	b := topology.NewBuilder("shop")
	clicks := topology.From(b, topology.NewTopic("clicks", serde.String, serde.String)).GroupByKey()
	topology.CountSessions(clicks, topology.Sessions(time.Second), topology.SessionKV("stays", serde.String, serde.Int64))
	topology.CountWindowed(clicks, topology.Sliding(time.Minute), topology.WindowKV("recent", serde.String, serde.Int64))
	topo, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := m.Client().CreateTopic(t.Context(), client.NewTopic{Name: "clicks", Partitions: 1}); err != nil {
		t.Fatal(err)
	}
	for i, ms := range []int64{1000, 1500, 9000, 9500} {
		r := client.Record{Topic: "clicks", Key: []byte{"aaab"[i]}, Value: []byte("v"), TimestampMs: ms}
		if _, err := m.Client().Produce(t.Context(), r); err != nil {
			t.Fatal(err)
		}
	}
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- m.Run(ctx, topo) }()
	query := func(rest string) outcome {
		return commandLine(t, "", []string{"MILLSTREAM_ADDR=" + m.GRPCAddr()}, strings.Fields("app query -f %k,%w,%W,%v; "+rest)...)
	}
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for limit := time.After(time.Minute); query("shop stays").stdout != "a,1000,1500,2;a,9000,9000,1;b,9500,9500,1;"; {
		select {
		case <-tick.C:
		case <-limit:
			t.Fatalf("the clicks are not counted: %+v", query("shop stays"))
		}
	}
	for rest, want := range map[string]string{
		"shop stays a": "a,1000,1500,2;a,9000,9000,1;", "--since 1970-01-01T00:00:02Z shop stays a": "a,9000,9000,1;",
	} {
		if got := query(rest); got.stdout != want {
			t.Errorf("%s: %+v, want %s", rest, got, want)
		}
	}
	described := commandLine(t, "", []string{"MILLSTREAM_ADDR=" + m.GRPCAddr()}, "app", "describe", "shop")
	if !strings.Contains(described.stdout, "gap 1s") || !strings.Contains(described.stdout, "sliding 1m0s") {
		t.Errorf("described as %+v", described)
	}
	stop()
	if err := <-done; err != nil {
		t.Error(err)
	}
}
