package topology_test

import (
	"fmt"
	"time"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/topologytest"
)

// Line 1 names its author, who comes later, and changes the name.
func ExampleJoinForeign() {
	authors := topology.NewTopic("authors", serde.String, serde.String)
	d := play(func(b *topology.Builder) {
		books := topology.TableFrom(b, Lines, topology.KV("books", serde.String, serde.String))
		names := topology.TableFrom(b, authors, topology.KV("names", serde.String, serde.String))
		topology.JoinForeign(books, names, func(_, author string) (string, bool) { return author, true },
			func(_, name string) string { return "by " + name }, topology.KV("signed", serde.String, serde.String)).ToStream().To(Upper)
	}, "mae")
	topologytest.Send(d, authors, "mae", "Mary Ann Evans")
	topologytest.Send(d, authors, "mae", "George Eliot")
	show(d, Upper)
	// Output:
	// text-output: 1 → by Mary Ann Evans
	// text-output: 1 → by George Eliot
}

// An order that was held up still gets the price of its own time.
func ExampleVersionedKV() {
	prices := topology.NewTopic("prices", serde.String, serde.Int64)
	d := play(func(b *topology.Builder) {
		table := topology.TableFrom(b, prices, topology.VersionedKV("prices", serde.String, serde.Int64, 24*time.Hour))
		topology.JoinTable(topology.From(b, Lines), table, func(order string, price int64) string {
			return fmt.Sprint(order, " pays ", price)
		}).To(Upper)
	})
	morning := d.Now()
	topologytest.Send(d, prices, "curry", 8)
	d.Advance(time.Hour)
	topologytest.Send(d, prices, "curry", 10)
	topologytest.Send(d, Lines, "curry", "Ben")
	topologytest.SendRecord(d, Lines, topology.Record[string, string]{Key: "curry", Value: "Ann", Meta: topology.Meta{Time: morning}})
	show(d, Upper)
	// Output:
	// text-output: curry → Ben pays 10
	// text-output: curry → Ann pays 8
}

func ExampleDeduplicateBy() {
	show(play(func(b *topology.Builder) {
		topology.DeduplicateBy(topology.From(b, Lines), func(_, line string) (string, bool) { return line, true },
			time.Hour, topology.KV("seen", serde.String, serde.Int64)).To(Upper)
	}, "to be", "or not", "to be"), Upper)
	// Output:
	// text-output: 1 → to be
	// text-output: 2 → or not
}
