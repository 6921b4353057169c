//go:build integration

package jobs

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/host"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/tests/stateful"
	"github.com/millstream-io/millstream/topology"
)

// history is visits of six days in three partitions, each in time order, and a job that counts them by site and hour. A table has the
// section of each page, and a global table the site of each section.
type history struct {
	*observer
	app    string
	begin  time.Time
	sent   int
	counts map[string]string // the batch computation
}

const historyPages, historySections = 300, 40

func newHistory(t *testing.T, address string) *history {
	h := &history{
		observer: look(t, address, kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.ProducerBatchMaxBytes(8<<10)),
		app:      fmt.Sprintf("history%08x", rand.Uint32()), begin: time.Now().Add(-6 * 24 * time.Hour), counts: map[string]string{},
	}
	h.create(partitions, h.app+"-visits", h.app+"-pages", h.app+"-sections", h.app+"-counts")
	var rows []*kgo.Record
	row := func(topic string, key, value int) {
		rows = append(rows, &kgo.Record{
			Topic: h.app + topic, Key: fmt.Append(nil, key), Value: fmt.Append(nil, value), Timestamp: h.begin.Add(-time.Second),
		})
	}
	for page := range historyPages {
		row("-pages", page, page%historySections)
	}
	for section := range historySections {
		row("-sections", section, section%7)
	}
	ok(t, h.client.ProduceSync(h.ctx, rows...).FirstErr())
	return h
}

func (h *history) visit(n int) {
	var records []*kgo.Record
	for range n {
		page, at := h.sent*13%historyPages, h.begin.Add(time.Duration(h.sent)*17*time.Second)
		records = append(records, &kgo.Record{Topic: h.app + "-visits", Value: fmt.Append(nil, page), Timestamp: at})
		key, count := fmt.Sprint(page%historySections%7, " ", at.Truncate(time.Hour).Unix()), 0
		_, _ = fmt.Sscan(h.counts[key], &count) // the first has none
		h.counts[key], h.sent = fmt.Sprint(count+1), h.sent+1
	}
	ok(h.t, h.client.ProduceSync(h.ctx, records...).FirstErr())
}

func (h *history) topology(bounds ...topology.SourceOption) *topology.Topology {
	b := topology.NewBuilder(h.app, topology.ExactlyOnce())
	topic := func(end string) topology.Topic[string, string] {
		return topology.NewTopic(h.app+end, serde.String, serde.String)
	}
	value, right := func(_, v string) string { return v }, func(_, r string) string { return r }
	pages := topology.From(b, topic("-pages"), bounds...).Repartition("pages").ToTable(topology.KV("pages", serde.String, serde.String))
	sections := topology.GlobalTableFrom(b, topic("-sections"), topology.KV("sections", serde.String, serde.String))
	visits := topology.SelectKey(topology.From(b, topic("-visits"), bounds...), serde.String, value)
	sites := topology.JoinGlobal(topology.JoinTable(visits, pages, right), sections, value, right).WithSerdes(serde.String, serde.String)
	counts := topology.CountWindowed(topology.GroupBy(sites, serde.String, value), topology.Tumbling(time.Hour).Grace(time.Minute),
		topology.WindowKV("counts", serde.String, serde.Int64))
	topology.Map(counts.ToStream(), func(w topology.Windowed[string], n int64) (string, string) {
		return fmt.Sprint(w.Key, " ", w.Start.Unix()), fmt.Sprint(n)
	}).To(topic("-counts"))
	topo, err := b.Build()
	ok(h.t, err)
	return topo
}

// runToEnd runs the job, without any rows on its disk, until it has processed all that there is.
func (h *history) runToEnd(address string) {
	topo := h.topology()
	_, stop := runHere(h.t, host.Config{Address: address, Dir: h.t.TempDir()}, topo)
	var read []string
	for _, sub := range topo.Graph().Subs {
		read = append(read, sub.SourceTopics()...)
	}
	h.awaitQuiet(h.app, read...)
	stop()
}

func (h *history) check() {
	h.t.Helper()
	got := map[string]string{}
	for _, l := range stateful.ReadAll(h.t, h.address, h.app+"-counts") {
		for _, r := range l.Records {
			got[string(r.Key)] = string(r.Value)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(h.counts)) {
		if got[key] != h.counts[key] || len(got) != len(h.counts) {
			h.t.Fatalf("%d windows for %d; %q has %q visits, not %s", len(got), len(h.counts), key, got[key], h.counts[key])
		}
	}
}

// Goal: a job counts every stored record after a join and a re-keying, on both servers. Method: 30,000 visits, with a grace of a
// minute.
func TestStoredRecordsAreCounted(t *testing.T) {
	onBoth(t, func(t *testing.T, address string) {
		h := newHistory(t, address)
		h.visit(30_000)
		h.runToEnd(address)
		h.check()
	})
}

// Goal: no legal fetch response changes a result: not of an input, a repartition topic, a changelog or a global table. Method: a
// proxy that empties, shortens and delays responses. The second run restores the last windows and continues in them; a bounded
// job does the same.
func TestAnyFetchResponse(t *testing.T) {
	onBoth(t, func(t *testing.T, address string) {
		proxy := startFetchProxy(t, address)
		through := proxy.listener.Addr().String()
		h := newHistory(t, address)
		for _, visits := range []int{5000, 50} {
			h.visit(visits)
			h.runToEnd(through)
			h.check()
		}
		h = newHistory(t, address)
		h.visit(5000)
		ok(t, host.Run(t.Context(), host.Config{Address: through, Dir: t.TempDir()}, h.topology(topology.UntilEnd())))
		h.check()
		if proxy.empty.Load() < 20 || proxy.short.Load() == 0 || proxy.late.Load() == 0 {
			t.Errorf("the proxy has changed too little: %d empty, %d short, %d late", proxy.empty.Load(), proxy.short.Load(), proxy.late.Load())
		}
	})
}
