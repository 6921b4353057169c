package query

import (
	"github.com/millstream-io/millstream/benchmarks/nexmark/event"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

// OutQ3 has the id of the auction as key.
var OutQ3 = topology.NewTopic("q3-local-items", serde.Int64, localItem)

// The state stores of q3: the seller of each auction, the persons, and the result.
var (
	SellerOf = topology.KV("seller-of", serde.Int64, serde.Int64)
	Locals   = topology.KV("locals", serde.Int64, localItem)
	Items    = topology.KV("items", serde.Int64, localItem)
)

var localItem = event.Serde[LocalItem]()

// LocalItem is the name and location of an item's seller.
type LocalItem struct{ Name, City, State string }

// AppendTo implements event.Row.
func (v *LocalItem) AppendTo(dst []byte) []byte {
	return event.AppendTexts(dst, v.Name, v.City, v.State)
}

// ReadFrom implements event.Row.
func (v *LocalItem) ReadFrom(r *event.Reader) { r.Texts(&v.Name, &v.City, &v.State) }

// LocalItems is q3: a foreign-key join of auctions with their sellers, in either arrival order. Neither side ever changes, so
// both are filtered before they are stored.
func LocalItems(Settings) (*topology.Topology, error) {
	b := topology.NewBuilder("nexmark-q3")
	auctions := topology.From(b, Auctions).Filter(func(_ int64, a event.Auction) bool { return a.Category == category })
	persons := topology.From(b, Persons).
		Filter(func(_ int64, p event.Person) bool { return p.State == "OR" || p.State == "ID" || p.State == "CA" })
	sellers := topology.MapValues(auctions, func(a event.Auction) int64 { return a.Seller }).ToTable(SellerOf)
	locals := topology.MapValues(persons, func(p event.Person) LocalItem { return LocalItem{p.Name, p.City, p.State} }).ToTable(Locals)
	topology.JoinForeign(sellers, locals, func(_, seller int64) (int64, bool) { return seller, true },
		func(_ int64, local LocalItem) LocalItem { return local }, Items).ToStream().To(OutQ3)
	return b.Build()
}
