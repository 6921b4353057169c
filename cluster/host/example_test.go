package host_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/host"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

// A job that prints what it reads. The server is in the same process only to have one.
func ExampleRun() {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	dir, _ := os.MkdirTemp("", "job")
	defer func() { _ = os.RemoveAll(dir) }()
	server, err := cluster.Start(ctx, cluster.Config{DataDir: filepath.Join(dir, "server"), Kafka: "127.0.0.1:0", AutoCreateTopics: true})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer func() { _ = server.Close() }()
	lines := topology.NewTopic("lines", serde.String, serde.String)
	if err := client.SendPairs(ctx, server.Client(), lines, client.P("key", "a line")); err != nil {
		fmt.Println(err)
		return
	}

	b := topology.NewBuilder("printer")
	topology.From(b, lines).ForEach(func(key, line string) {
		fmt.Println(key, line)
		stop()
	})
	topo, err := b.Build()
	if err == nil {
		err = host.Run(ctx, host.Config{Address: server.KafkaAddr(), Dir: filepath.Join(dir, "job")}, topo)
	}
	fmt.Println(err)
	// Output:
	// key a line
	// <nil>
}
