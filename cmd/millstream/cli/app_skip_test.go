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

// Goal: the command that the error of a failed application names fixes it; `group reset`, which cannot, says so before it
// promises anything. Method: a record that is no number; the command is cut out of Run's error, typed as it stands and then with
// --execute, and the application runs again.
func TestAppSkip(t *testing.T) {
	m := clustertest.Start(t, cluster.Config{GRPC: "127.0.0.1:0"})
	numbers, doubled := topology.NewTopic[string, int64]("numbers", nil, nil), topology.NewTopic[string, int64]("doubled", nil, nil)
	b := topology.NewBuilder("doubler")
	topology.MapValues(topology.From(b, numbers), func(n int64) int64 { return 2 * n }).To(doubled)
	topo, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	c := m.Client()
	words := topology.NewTopic[string, string]("numbers", nil, nil)
	for _, err := range []error{
		client.SendPairs(t.Context(), c, numbers, client.P("k", int64(1))), client.SendPairs(t.Context(), c, words, client.P("k", "two")),
		client.SendPairs(t.Context(), c, numbers, client.P("k", int64(3))),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	cmd := func(line string) outcome {
		return commandLine(t, "", []string{"MILLSTREAM_ADDR=" + m.GRPCAddr()}, strings.Fields(line)...)
	}
	why := m.Run(t.Context(), topo)
	named := regexp.MustCompile("`millstream ([^`]+)`").FindStringSubmatch(why.Error())
	if named == nil {
		t.Fatalf("Run names no command: %v", why)
	}
	cmd("group reset doubler --topic numbers:0 --shift 1").must(t, exitConflict).says(t, "millstream app skip doubler numbers/0@")
	dry, told := cmd(named[1]).must(t, 0), cmd(named[1]+" --execute --output json").must(t, 0)
	dry.says(t, "--execute does it")
	told.says(t, "its next run skips")
	golden(t, "app_skip.txt", dry.stdout+told.stdout)
	cmd("app skip doubler numbers/0@9").must(t, exitFailure).says(t, "outside")
	cmd("app skip doubler numbers@9").must(t, exitUsage).says(t, "lines/0@17")
	cmd("app skip doubler lines/0@9").must(t, exitNotFound)

	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- m.Run(ctx, topo) }()
	got, err := client.Read(t.Context(), c, doubled, client.FromEarliest(), 2)
	if err != nil || got[1].Value != 6 {
		t.Errorf("behind the record: %+v, %v", got, err)
	}
	stop()
	if err := <-done; err != nil {
		t.Error(err)
	}
}
