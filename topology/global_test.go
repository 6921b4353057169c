package topology_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/plan"
	tt "github.com/millstream-io/millstream/topology/topologytest"
)

var (
	soldItems   = topology.NewTopic("sold", serde.String, serde.String) // shop → article
	priceList   = topology.NewTopic("prices", serde.String, serde.Int64)
	pricedItems = topology.NewTopic("priced", serde.String, serde.String)
	priceStore  = topology.KV("price", serde.String, serde.Int64)
)

func articleOf(_, article string) string { return article }

// pricing joins what is sold with the global table of prices.
func pricing(t testing.TB, left bool, store topology.Store[string, int64], opts ...topology.BuilderOption) *topology.Topology {
	t.Helper()
	b := topology.NewBuilder("app", opts...)
	sold, prices := topology.From(b, soldItems), topology.GlobalTableFrom(b, priceList, store)
	if left {
		topology.LeftJoinGlobal(sold, prices, articleOf, func(a string, p int64, ok bool) string { return fmt.Sprint(a, " ", p, ok) }).
			To(pricedItems)
	} else {
		topology.JoinGlobal(sold, prices, articleOf, func(a string, p int64) string { return fmt.Sprint(a, " ", p) }).To(pricedItems)
	}
	topo, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	return topo
}

func unpriced(d *tt.Driver, article string) {
	tt.SendRecord(d, priceList, topology.Record[string, int64]{Key: article, NullValue: true})
}

// Goal: every task finds every row, as it is when the record comes, whatever the event times and the numbers of partitions are.
// Method: three tasks, five partitions of prices; changes, a deletion, nulls on both sides.
func TestJoinGlobal(t *testing.T) {
	d := tt.New(t, pricing(t, false, priceStore), tt.Partitions(3), tt.TopicPartitions("prices", 5))
	tt.Send(d, soldItems, "a", "tea")
	tt.Send(d, priceList, "tea", 3)
	tt.SendRecord(d, priceList, topology.Record[string, int64]{NullKey: true, Value: 9})
	for _, shop := range []string{"a", "b", "c", "d", "e"} {
		tt.Send(d, soldItems, shop, "tea")
		tt.Expect(d, pricedItems, tt.P(shop, "tea 3"))
	}
	tt.SendRecord(d, priceList, topology.Record[string, int64]{Key: "tea", Value: 4, Meta: topology.Meta{Time: time.UnixMilli(5)}})
	tt.SendRecord(d, soldItems, topology.Record[string, string]{NullKey: true, Value: "tea", Meta: topology.Meta{Time: time.UnixMilli(1)}})
	if got := tt.Read(d, pricedItems); len(got) != 1 || !got[0].NullKey || got[0].Value != "tea 4" || got[0].Time.UnixMilli() != 1 {
		t.Errorf("a record without a key gave %+v", got)
	}
	tt.SendRecord(d, soldItems, topology.Record[string, string]{Key: "a", NullValue: true})
	unpriced(d, "tea")
	tt.Send(d, soldItems, "a", "tea")
	tt.Send(d, soldItems, "a", "")
	tt.Expect(d, pricedItems)
	if rows := tt.StoreAll(d, priceStore); len(rows) != 0 {
		t.Errorf("rows are left: %v", rows)
	}
}

// Goal: a task takes no record before the table has all that its topic had at the start, on the disk or in memory, and whenever
// it crashes. Method: records and prices come while nothing runs, the price last; one crash after each number of events.
func TestGlobalTableIsReadFirst(t *testing.T) {
	for _, store := range []topology.Store[string, int64]{priceStore, topology.KV("price", serde.String, serde.Int64, topology.InMemory())} {
		for crash := range 60 {
			d := tt.New(t, pricing(t, true, store, topology.ExactlyOnce()), tt.Partitions(2))
			tt.Send(d, priceList, "tea", 1)
			tt.Send(d, priceList, "rum", 1)
			d.Stop()
			tt.Send(d, soldItems, "a", "tea")
			tt.Send(d, soldItems, "a", "rum")
			tt.Send(d, priceList, "tea", 2)
			unpriced(d, "rum")
			if crash%2 == 0 {
				d.Restart()
			} else {
				d.LoseState()
			}
			d.CrashAfter(crash / 2)
			tt.Send(d, priceList, "gin", 7)
			tt.Send(d, soldItems, "a", "gin")
			tt.Expect(d, pricedItems, tt.P("a", "tea 2 true"), tt.P("a", "rum 0 false"), tt.P("a", "gin 7 true"))
		}
	}
}

// Goal: a row that cannot be decoded fails the record that asks for it, which can be tried again once the row is repaired.
func TestGlobalRowThatCannotBeDecoded(t *testing.T) {
	var stage topology.Stage
	d := tt.New(t, pricing(t, false, priceStore, topology.OnError(func(_ context.Context, e *topology.RecordError) topology.Decision {
		stage = e.Stage
		return topology.RetryAfter(time.Second)
	})))
	tt.SendRaw(d, "prices", record.Record{Key: []byte("tea"), Value: []byte("x")})
	tt.Send(d, soldItems, "a", "tea")
	tt.Send(d, priceList, "tea", 2)
	tt.Expect(d, pricedItems)
	d.Advance(time.Second)
	if tt.Expect(d, pricedItems, tt.P("a", "tea 2")); stage != topology.StageDecode {
		t.Errorf("it failed at %s", stage)
	}
}

// priceLister forwards all prices for every record, and tries to change one.
type priceLister struct {
	prices  *topology.KeyValue[string, int64]
	refused *error
}

func (p *priceLister) Init(ctx *topology.ProcessorContext[string, string]) (err error) {
	p.prices, err = topology.Open(ctx, priceStore)
	return err
}

func (p *priceLister) Process(ctx *topology.ProcessorContext[string, string], r topology.Record[string, string]) error {
	all := p.prices.All()
	for article, price := range all.Rows() {
		ctx.Forward(topology.Record[string, string]{Key: article, Value: fmt.Sprint(price), Meta: r.Meta})
	}
	*p.refused = p.prices.Put("tea", 0)
	return all.Err()
}

func (*priceLister) Close() error { return nil }

// Goal: processors read a global table, and cannot change it; those that share one need not share a task.
func TestProcessorsReadGlobalTables(t *testing.T) {
	var refused error
	lister := func() topology.Processor[string, string, string, string] { return &priceLister{refused: &refused} }
	b := topology.NewBuilder("app")
	topology.Process(topology.From(b, soldItems), lister, topology.Using(priceStore)).To(pricedItems)
	topology.Process(topology.From(b, topology.NewTopic("other", serde.String, serde.String)), lister, topology.Using(priceStore))
	topology.GlobalTableFrom(b, priceList, priceStore)
	topo, err := b.Build()
	if err != nil || len(topo.Graph().Subs) != 2 || len(topo.Graph().Stores) != 0 {
		t.Fatal(topo, err)
	}
	d := tt.New(t, topo, tt.TopicPartitions("prices", 4))
	tt.Send(d, priceList, "tea", 3)
	tt.Send(d, priceList, "gin", 7)
	tt.Send(d, soldItems, "a", "")
	if tt.Expect(d, pricedItems, tt.P("gin", "7"), tt.P("tea", "3")); !errors.Is(refused, fault.InvalidRequest) {
		t.Errorf("a change: %v", refused)
	}
}

// Goal: what is wrong with a global table is told by Build, with its line.
func TestGlobalTableFaults(t *testing.T) {
	for want, build := range map[string]func(*topology.Builder){
		"other serdes than topic prices": func(b *topology.Builder) {
			topology.GlobalTableFrom(b, priceList, topology.KV("price", serde.String, serde.JSON[int64]()))
		},
		"no store with a usable name": func(b *topology.Builder) {
			topology.GlobalTableFrom(b, priceList, topology.Store[string, int64]{})
		},
		"belongs to global table price": func(b *topology.Builder) {
			topology.GlobalTableFrom(b, priceList, priceStore)
			topology.GlobalTableFrom(b, priceList, priceStore)
		},
		"of a global table belongs to": func(b *topology.Builder) {
			topology.GlobalTableFrom(b, priceList, priceStore)
			topology.TableFrom(b, priceList, priceStore)
		},
		"of another builder": func(b *topology.Builder) {
			other := topology.GlobalTableFrom(topology.NewBuilder("other"), priceList, priceStore)
			topology.JoinGlobal(topology.From(b, soldItems), other, articleOf, func(a string, _ int64) string { return a }).To(pricedItems)
		},
	} {
		b := topology.NewBuilder("app")
		topology.From(b, soldItems).To(pricedItems)
		build(b)
		if _, err := b.Build(); err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "global_test.go:") {
			t.Errorf("%s: %v", want, err)
		}
	}
}

// Goal: every drawing shows a global table, its topic and its readers; it adds no sub-topology and no topic.
func TestGlobalTablesAreDrawn(t *testing.T) {
	g := pricing(t, false, priceStore).Graph()
	described, err := plan.JSON(g)
	if err != nil || len(g.Subs) != 1 || len(g.Repartitions) != 0 || !slices.Equal(g.GlobalTopics(), []string{"prices"}) {
		t.Fatal(plan.Text(g), err)
	}
	for drawing, wants := range map[string][]string{
		plan.Text(g):      {"globals=[price]", "global table price topic=prices (global_test.go:"},
		plan.ASCII(g):     {"[global price]", "global table price <== prices"},
		plan.Mermaid(g):   {`g0[("price<br/>global")]`, `t2(["prices"])`, "t2 --> g0", "g0 --> n1"},
		plan.Dot(g):       {"t2 -> g0", "g0 -> n1"},
		string(described): {`"globalTables"`, `"topic": "prices"`},
	} {
		for _, want := range wants {
			if !strings.Contains(drawing, want) {
				t.Errorf("%q is not in\n%s", want, drawing)
			}
		}
	}
}
