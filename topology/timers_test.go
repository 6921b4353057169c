package topology_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/millstream-io/millstream/topology"
	tt "github.com/millstream-io/millstream/topology/topologytest"
)

// reminder forwards each value ten seconds after its record, in event time.
type reminder struct{ timers *topology.Timers }

func (p *reminder) Init(ctx *topology.ProcessorContext[string, string]) (err error) {
	p.timers, err = ctx.Timers(func(ms int64, name string) error {
		ctx.Forward(texts{Key: "k", Value: name, Meta: topology.Meta{Time: time.UnixMilli(ms - 10_000)}})
		return nil
	})
	return err
}

func (p *reminder) Process(ctx *topology.ProcessorContext[string, string], r texts) error {
	if dueMs := r.Time.UnixMilli() + 10_000; !p.timers.Reached(dueMs) {
		return p.timers.Set(dueMs, r.Value)
	}
	ctx.CountLate()
	return nil
}

func (*reminder) Close() error { return nil }

// Goal: timers fire in order, survive the loss of a disk, and their records are not late downstream. Method: two such processors
// in one task.
func TestTimers(t *testing.T) {
	b := topology.NewBuilder("app")
	s := topology.From(b, lefts)
	for _, name := range []string{"first", "second"} {
		s = topology.Process(s, func() topology.Processor[string, string, string, string] { return &reminder{} },
			topology.WithTimers(name, 10*time.Second), topology.Named(name))
	}
	s.To(pairsOut)
	topo, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	d := tt.New(t, topo)
	send := func(seconds ...int64) {
		for _, s := range seconds {
			tt.SendRecord(d, lefts, texts{Key: "k", Value: fmt.Sprint(s), Meta: topology.Meta{Time: time.Unix(s, 0)}})
		}
	}
	send(5, 1, 3, 20)
	tt.ExpectNone(d, pairsOut)
	d.Advance(time.Minute)
	d.LoseState()
	send(10, 100)
	tt.Expect(d, pairsOut, tt.P("k", "1"), tt.P("k", "3"), tt.P("k", "5"), tt.P("k", "20"))
	if got := fmt.Sprint(d.Passed()); got != "map[first: late:1]" {
		t.Errorf("skipped: %s", got)
	}
}
