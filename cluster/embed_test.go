//go:build node || integration

package cluster_test

import (
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/topology"
)

// Goal: a program that embeds a node need not create topics: a consumer may come first, then a producer, and a topology gives an
// input that is missing as many partitions as the one that it is joined with has. Method: a zero configuration, and a join of a
// topic with four partitions and one that does not exist.
func TestEmbeddedMemberMakesTopics(t *testing.T) {
	m := start(t, cluster.Config{})
	ctx, c := testContext(t), m.Client()
	followed := topology.NewTopic[string, string]("followed", nil, nil)
	read := make(chan []client.Typed[string, string], 1)
	go func() {
		got, err := client.Read(ctx, c, followed, client.FromEarliest(), 2)
		if err != nil {
			t.Error(err)
		}
		read <- got
	}()
	if err := client.SendPairs(ctx, c, followed, client.P("a", "1"), client.P("a", "2")); err != nil {
		t.Fatal(err)
	}
	if got := <-read; len(got) != 2 || got[0].Value != "1" || got[1].Value != "2" {
		t.Errorf("read %+v", got)
	}

	makeTopics(t, m, 4, "left")
	b := topology.NewBuilder("join")
	left, right := topology.NewTopic[string, string]("left", nil, nil), topology.NewTopic[string, string]("right", nil, nil)
	out := topology.NewTopic[string, string]("out", nil, nil)
	topology.LeftJoinTable(topology.From(b, left), topology.TableFrom(b, right, topology.KV[string, string]("rights", nil, nil)),
		func(l, _ string, _ bool) string { return l + "!" }).To(out)
	r := run(m, built(t, b))
	if err := client.SendPairs(ctx, c, left, client.P("k", "joined")); err != nil {
		t.Fatal(err)
	}
	if got, err := client.Read(ctx, c, out, client.FromEarliest(), 1); err != nil || got[0].Value != "joined!" {
		t.Fatalf("out has %+v, %v", got, err)
	}
	if d, err := c.Topic(ctx, right.Name); err != nil || len(d.Partitions) != 4 {
		t.Errorf("the missing input has %d partitions, %v", len(d.Partitions), err)
	}
	stopRun(t, r)
}
