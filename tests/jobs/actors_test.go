//go:build integration

package jobs

import (
	"fmt"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/host"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/actor"
)

// throughActors counts the visits as history.topology does, but slow actors pass each from its page to its section.
func (h *history) throughActors(handled *atomic.Int64, opts ...topology.BuilderOption) *topology.Topology {
	type context = actor.Context[actor.None, string, actor.None]
	pages, sections := actor.NewType[actor.None, string, actor.None]("page"), actor.NewType[actor.None, string, actor.None]("section")
	b, sites := topology.NewBuilder(h.app, opts...), topology.NewTopic("sites", serde.String, serde.String)
	visits := topology.From(b, topology.NewTopic(h.app+"-visits", serde.String, serde.String))
	byPage := topology.SelectKey(visits, serde.String, func(_, page string) string { return page })
	actor.Define(b, pages, func(ctx *context, page string) error {
		n, _ := strconv.Atoi(page)
		handled.Add(1)
		actor.Tell(ctx, sections, strconv.Itoa(n%historySections), "")
		return backoff.Sleep(ctx, time.Duration(n%20)*time.Millisecond)
	}, actor.Concurrent(8), actor.SendsTo(sections)).Feed(byPage)
	emitters := actor.Define(b, sections, func(ctx *context, _ string) error {
		n, err := strconv.Atoi(ctx.ID())
		actor.Emit(ctx, sites, strconv.Itoa(n%7), "")
		return err
	})
	counts := topology.CountWindowed(actor.Output(emitters, sites).GroupByKey(), topology.Tumbling(time.Hour),
		topology.WindowKV("counts", serde.String, serde.Int64), topology.EmitFinal())
	topology.Map(counts.ToStream(), func(w topology.Windowed[string], n int64) (string, string) {
		return fmt.Sprint(w.Key, " ", w.Start.Unix()), fmt.Sprint(n)
	}).To(topology.NewTopic(h.app+"-counts", serde.String, serde.String))
	topo, err := b.Build()
	ok(h.t, err)
	return topo
}

// Goal: windows without grace count every record after slow actors, whose tasks move with unfinished messages. Method: one instance
// begins, a second takes over and closes windows, and a bounded run closes the last.
func TestWindowsAfterMovingActors(t *testing.T) {
	onBoth(t, func(t *testing.T, address string) {
		h := newHistory(t, address)
		h.visit(10_000)
		var handled atomic.Int64
		topo := h.throughActors(&handled)
		_, stopFirst := runHere(t, host.Config{Address: address, Dir: t.TempDir()}, topo)
		harness.Await(t, limit, func() bool { return handled.Load() > 1000 }, "the first messages")
		_, stopSecond := runHere(t, host.Config{Address: address, Dir: t.TempDir()}, topo)
		stopFirst()
		harness.Await(t, limit, func() bool {
			return handled.Load() > 9000 && h.ends(h.app + "-counts")[partition{h.app + "-counts", 0}] > 0
		}, "closed windows")
		stopSecond()
		ok(t, host.Run(t.Context(), host.Config{Address: address, Dir: t.TempDir()}, h.throughActors(&handled, topology.UntilEnd())))
		h.check()
	})
}
