package query

import (
	"strconv"

	"github.com/millstream-io/millstream/benchmarks/nexmark/event"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

// The side input, state store and output of q13.
var (
	Side      = topology.NewTopic("side-input", serde.Int64, serde.String)
	SideStore = topology.KV("side", serde.Int64, serde.String, topology.InMemory())
	OutQ13    = topology.NewTopic("q13-enriched", serde.Int64, event.Serde[Enriched]())
)

// SideInput returns the records that Side must hold before q13 begins: each number below Settings.SideRows, with its digits.
func SideInput(s Settings) []topology.Record[int64, string] {
	rows := make([]topology.Record[int64, string], s.SideRows)
	for key := range s.SideRows {
		rows[key] = topology.Record[int64, string]{Key: key, Value: strconv.FormatInt(key, 10)}
	}
	return rows
}

// Enrich is q13: every bid with the row of the side input that its auction id maps to.
func Enrich(s Settings) (*topology.Topology, error) {
	b := topology.NewBuilder("nexmark-q13")
	row := func(auction int64, _ event.Bid) int64 { return auction % s.SideRows }
	topology.JoinGlobal(topology.From(b, Bids), topology.GlobalTableFrom(b, Side, SideStore), row, func(b event.Bid, side string) Enriched {
		return Enriched{Auction: b.Auction, Bidder: b.Bidder, Cents: b.Cents, TimeMs: b.TimeMs, Side: side}
	}).To(OutQ13)
	return b.Build()
}

// Enriched is a bid with a value of the side input.
type Enriched struct {
	Auction int64
	Bidder  int64
	Cents   int64
	TimeMs  int64
	Side    string
}

// AppendTo implements event.Row.
func (v *Enriched) AppendTo(dst []byte) []byte {
	return event.AppendTexts(event.AppendNumbers(dst, v.Auction, v.Bidder, v.Cents, v.TimeMs), v.Side)
}

// ReadFrom implements event.Row.
func (v *Enriched) ReadFrom(r *event.Reader) {
	r.Numbers(&v.Auction, &v.Bidder, &v.Cents, &v.TimeMs)
	r.Texts(&v.Side)
}
