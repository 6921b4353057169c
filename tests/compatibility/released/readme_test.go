//go:build node || integration

package released

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/topology"
)

var (
	lines = topology.NewTopic[string, string]("text-input", nil, nil)
	upper = topology.NewTopic[string, string]("text-output", nil, nil)
)

func transformer() (*topology.Topology, error) {
	b := topology.NewBuilder("text-transformer")
	lines := topology.From(b, lines, topology.FromEarliest())
	kept := lines.Filter(func(_, line string) bool { return strings.Contains(line, "a") })
	topology.MapValues(kept, strings.ToUpper).To(upper)
	return b.Build()
}

// Goal: the program that the release's README shows does what it did. Method: its lines as they stood there, with the
// topics made first, as that release wanted it, and a group that reads what came out.
func TestProgramOfTheReadme(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	m, err := cluster.Start(ctx, cluster.Config{})
	if err != nil {
		t.Fatal(err)
	}
	defer m.Close()
	c := m.Client()
	for _, name := range []string{"text-input", "text-output"} {
		if _, err := c.CreateTopic(ctx, client.NewTopic{Name: name, Partitions: 1}); err != nil {
			t.Fatal(err)
		}
	}
	topo, err := transformer()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := client.Send(ctx, c, lines, "key", "a line"); err != nil {
		t.Fatal(err)
	}
	running, stop := context.WithCancel(ctx)
	ended := make(chan error, 1)
	go func() { ended <- m.Run(running, topo) }()

	g, err := c.Group(ctx, "readers", []string{"text-output"}, client.WithStart(client.FromEarliest()))
	if err != nil {
		t.Fatal(err)
	}
	for line, err := range client.Records(ctx, g, upper) {
		if err != nil || line.Key != "key" || line.Value != "A LINE" {
			t.Errorf("%q %q, %v", line.Key, line.Value, err)
		}
		break
	}
	if err := g.Close(); err != nil {
		t.Error(err)
	}
	stop()
	if err := <-ended; err != nil && !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
}
