package main

import (
	"strconv"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

// The stream and the bucket, as topics.
var (
	Orders = topology.NewTopic("orders", serde.String, serde.String)
	Totals = topology.NewTopic("KV_totals", serde.String, serde.String)
)

// Counts is the state store of the topology.
var Counts = topology.KV("counts", serde.String, serde.Int64)

// CountOrders keeps the number of orders of each country in the bucket.
func CountOrders() (*topology.Topology, error) {
	b := topology.NewBuilder("count-orders")
	counts := topology.From(b, Orders).GroupByKey().Count(Counts).ToStream()
	topology.MapValues(counts, func(n int64) string { return strconv.FormatInt(n, 10) }).To(Totals)
	return b.Build()
}
