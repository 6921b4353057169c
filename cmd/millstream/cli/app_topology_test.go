//go:build node || integration

package cli

import (
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/tests/counter"
)

// Goal: the drawings of an application of actors have its mailboxes only on request. Method: each form, without and with --internal.
func TestTopologyOfActors(t *testing.T) {
	m := clustertest.Start(t, cluster.Config{GRPC: "127.0.0.1:0"})
	counter.Run(t, "shop", m)
	cmd := func(line string) outcome {
		return commandLine(t, "", nil, strings.Fields(line+" --addr "+m.GRPCAddr())...)
	}
	for _, form := range []string{"ascii", "mermaid", "dot"} {
		line := "app topology shop --format " + form
		short, full := cmd(line).must(t, 0).stdout, cmd(line+" --internal").must(t, 0).stdout
		if !strings.Contains(short, "counter") || strings.Contains(short, "mailbox") || !strings.Contains(full, "mailbox") {
			t.Errorf("%s:\n%s\n%s", form, short, full)
		}
	}
}
