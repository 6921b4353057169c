package topology_test

import (
	"fmt"
	"testing"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/topologytest"
)

// asking is a serde that has to ask somebody, and fails as often as it is told.
type asking struct {
	serde.Serde[int64]
	failures *int
	with     error
}

func (a asking) ask() error {
	if *a.failures == 0 {
		return nil
	}
	*a.failures--
	return fmt.Errorf("asking: %w", a.with)
}

func (a asking) Append(dst []byte, info serde.Info, v int64) ([]byte, error) {
	if err := a.ask(); err != nil {
		return dst, err
	}
	return a.Serde.Append(dst, info, v)
}

func (a asking) Decode(b []byte, info serde.Info) (int64, error) {
	if err := a.ask(); err != nil {
		return 0, err
	}
	return a.Serde.Decode(b, info)
}

// Goal: a record is not skipped for what is wrong with a registry: it waits for one that does not answer, and a serde that cannot be
// used stops the task. Method: the policy skips all; the serde of the source, a store or the sink fails twice. The control is
// another error.
func TestPolicyIsNotAskedAboutRegistries(t *testing.T) {
	for _, place := range []string{"source", "store", "sink"} {
		for with, want := range map[error]string{serde.ErrUnavailable: "1 false", serde.ErrUnusable: "0 true", fmt.Errorf("bad"): "0 false"} {
			failures := 2
			at := func(here string) serde.Serde[int64] {
				if here == place {
					return asking{serde.Int64, &failures, with}
				}
				return serde.Int64
			}
			b := topology.NewBuilder("asking", topology.OnError(topology.Skip.Always))
			topology.From(b, topology.NewTopic("in", serde.String, at("source"))).GroupByKey().
				Reduce(func(a, b int64) int64 { return a + b }, topology.KV("sums", serde.String, at("store"))).
				ToStream().To(topology.NewTopic("out", serde.String, at("sink")))
			topo, err := b.Build()
			if err != nil {
				t.Fatal(err)
			}
			d := topologytest.New(t, topo)
			topologytest.Send(d, topology.NewTopic("in", serde.String, serde.Int64), "k", 1)
			d.Advance(5000 * ms)
			out := topologytest.Read(d, topology.NewTopic("out", serde.String, serde.Int64))
			if err := d.Failed(); fmt.Sprint(len(out), err != nil) != want {
				t.Errorf("%s, %v: %d records and the failure %v, want %s", place, with, len(out), err, want)
			}
		}
	}
}
