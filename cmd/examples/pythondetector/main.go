package main

import (
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	osexec "os/exec"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/connectors/exec"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/cmd/examples/stage"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/connect"
)

var (
	//go:embed detector.py
	detector string
	//go:embed detector.json
	connector []byte
)

func main() { stage.Main("pythondetector", run) }

func run(ctx context.Context, out io.Writer) (err error) {
	python, err := osexec.LookPath("python3")
	if err != nil {
		return err
	}
	m, err := cluster.Start(ctx, cluster.Config{AutoCreateTopics: true, Connect: &worker.Config{
		Plugins:  []connect.Plugin{exec.Task()},
		Programs: map[string]connect.Program{"detector": {Command: []string{python, "-c", detector}, Env: os.Environ()}},
	}})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, m.Close()) }()
	for _, celsius := range []string{"20", `"broken"`, "21", "22", "48.5"} {
		reading := client.Record{Topic: "readings", Key: []byte("boiler"), Value: fmt.Appendf(nil, `{"celsius":%s}`, celsius)}
		if _, err := m.Client().Produce(ctx, reading); err != nil {
			return err
		}
	}
	shown := []topology.Topic[string, string]{
		topology.NewTopic("alerts", serde.String, serde.String), topology.NewTopic("connect-detector-dead-letter", serde.String, serde.String),
	}
	var create report.Create
	if err := json.Unmarshal(connector, &create); err != nil {
		return err
	}
	if _, err := m.Connect().Create(ctx, caller.Who{}, create); err != nil {
		return err
	}
	for _, topic := range shown {
		found, err := client.Read(ctx, m.Client(), topic, client.FromEarliest(), 1)
		if err != nil {
			return err
		}
		fmt.Fprintln(out, topic.Name, found[0].Key, found[0].Value)
	}
	return nil
}
