package topology_test

import (
	"testing"
	"time"

	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/topologytest"
)

// commitJoiner forwards the values of each commit as one.
type commitJoiner struct{ held string }

func (p *commitJoiner) Init(ctx *topology.ProcessorContext[string, string]) error {
	ctx.BeforeCommit(func() error {
		if p.held != "" {
			ctx.Forward(topology.Record[string, string]{Key: "k", Value: p.held})
		}
		p.held = ""
		return nil
	})
	return nil
}

func (p *commitJoiner) Process(_ *topology.ProcessorContext[string, string], r topology.Record[string, string]) error {
	p.held += r.Value
	return nil
}

func (*commitJoiner) Close() error { return nil }

// Goal: what processors hold back in memory is part of the commit, also through a second one. Method: crash after each event.
func TestBeforeCommit(t *testing.T) {
	in, out := topology.Topic[string, string]{Name: "in"}, topology.Topic[string, string]{Name: "out"}
	create := func() topology.Processor[string, string, string, string] { return &commitJoiner{} }
	b := topology.NewBuilder("app", topology.ExactlyOnce())
	topology.Process(topology.Process(topology.From(b, in), create), create).To(out)
	topo, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	for events := range 20 {
		d := topologytest.New(t, topo)
		d.CrashAfter(events)
		topologytest.SendBatch(d, in, topology.Record[string, string]{Value: "a"}, topology.Record[string, string]{Value: "b"})
		d.Advance(time.Second)
		topologytest.Expect(d, out, topologytest.P("k", "ab"))
	}
}
