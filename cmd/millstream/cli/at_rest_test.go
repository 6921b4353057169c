//go:build node || integration

package cli

import (
	"context"
	"regexp"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/topology"
)

// Goal: an application whose program has ended at its very first record, with the node inside, is repaired from the node's
// directory; one that is in use or none is rejected. Method: the command of the error, with --data after it.
func TestAppSkipAtRest(t *testing.T) {
	dir := t.TempDir()
	words, numbers := topology.NewTopic[string, string]("numbers", nil, nil), topology.NewTopic[string, int64]("numbers", nil, nil)
	doubled := topology.NewTopic[string, int64]("doubled", nil, nil)
	b := topology.NewBuilder("doubler")
	topology.MapValues(topology.From(b, numbers), func(n int64) int64 { return 2 * n }).To(doubled)
	topo, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}

	m := clustertest.StartRestartable(t, cluster.Config{DataDir: dir})
	if err := client.SendPairs(t.Context(), m.Client(), words, client.P("k", "one")); err != nil {
		t.Fatal(err)
	}
	if err := client.SendPairs(t.Context(), m.Client(), numbers, client.P("k", int64(2))); err != nil {
		t.Fatal(err)
	}
	why := m.Run(t.Context(), topo)
	named := regexp.MustCompile("`millstream ([^`]+)`").FindStringSubmatch(why.Error())
	if named == nil {
		t.Fatalf("Run names no command: %v", why)
	}
	cmd := func(line string) outcome { return commandLine(t, "", nil, strings.Fields(line)...) }
	cmd(named[1]+" --data "+dir).must(t, exitConflict).says(t, "a node is running", "leave out --data")
	if err := m.Close(); err != nil {
		t.Fatal(err)
	}
	cmd(named[1]+" --addr 127.0.0.1:1").must(t, exitUnreachable).says(t, "--data DIR")
	cmd(named[1]+" --data "+dir+"/none").must(t, exitFailure).says(t, "no data directory")
	cmd(named[1]+" --addr 127.0.0.1:1 --data "+dir).must(t, exitUsage).says(t, "exclude each other")
	cmd(named[1]+" --execute --data "+dir).must(t, 0).says(t, "its next run skips")

	m.Restart(cluster.Config{})
	done := make(chan error, 1)
	ctx, stop := context.WithCancel(t.Context())
	go func() { done <- m.Run(ctx, topo) }()
	got, err := client.Read(t.Context(), m.Client(), doubled, client.FromEarliest(), 1)
	if err != nil || got[0].Value != 4 {
		t.Errorf("behind the record: %+v, %v", got, err)
	}
	stop()
	if err := <-done; err != nil {
		t.Error(err)
	}
}
