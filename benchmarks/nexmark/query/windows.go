package query

import (
	"cmp"
	"slices"
	"time"

	"github.com/millstream-io/millstream/benchmarks/nexmark/event"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

// The outputs of q8, q11 and q19. The keys are the person, the bidder and the auction.
var (
	OutQ8  = topology.NewTopic("q8-new-sellers", serde.Int64, event.Serde[NewSeller]())
	OutQ11 = topology.NewTopic("q11-sessions", serde.Int64, event.Serde[Visit]())
	OutQ19 = topology.NewTopic("q19-top-bids", serde.Int64, event.Serde[TopBids]())
)

// Their state stores.
var (
	Sellers = topology.WindowKV("sellers", serde.Int64, event.Serde[NewSeller]())
	Visits  = topology.SessionKV("visits", serde.Int64, serde.Int64)
	Top     = topology.KV("top", serde.Int64, event.Serde[TopBids]())
)

// backlog is how far auctions, which go through a repartition topic, may fall behind the persons, which do not.
const backlog = 24 * time.Hour

// NewSellers is q8: persons and the auctions that they open go into the same windows. A person who registers and opens an auction
// in one window is emitted at once, and again with each further auction in that window.
func NewSellers(s Settings) (*topology.Topology, error) {
	b := topology.NewBuilder("nexmark-q8")
	bySeller := topology.GroupBy(topology.From(b, Auctions), serde.Int64, func(_ int64, a event.Auction) int64 { return a.Seller })
	both := topology.Cogroup(func() NewSeller { return NewSeller{} },
		topology.Adding(topology.From(b, Persons).GroupByKey(), func(_ int64, p event.Person, so NewSeller) NewSeller {
			so.Name = p.Name
			return so
		}),
		topology.Adding(bySeller, func(_ int64, _ event.Auction, so NewSeller) NewSeller {
			so.Auctions++
			return so
		}))
	sellers := topology.CogroupWindowed(both, topology.Tumbling(s.Window).Grace(s.Grace+backlog), Sellers).
		Filter(func(_ topology.Windowed[int64], so NewSeller) bool { return so.Name != "" && so.Auctions > 0 })
	topology.Map(sellers.ToStream(), func(w topology.Windowed[int64], so NewSeller) (int64, NewSeller) {
		so.StartMs = w.Start.UnixMilli()
		return w.Key, so
	}).To(OutQ8)
	return b.Build()
}

// UserSessions is q11. As in SQL, a session ends one gap after its last bid.
func UserSessions(s Settings) (*topology.Topology, error) {
	b := topology.NewBuilder("nexmark-q11")
	byBidder := topology.GroupBy(topology.From(b, Bids), serde.Int64, func(_ int64, b event.Bid) int64 { return b.Bidder })
	counts := topology.CountSessions(byBidder, topology.Sessions(s.Gap).Grace(s.Grace), Visits, topology.EmitFinal())
	topology.Map(counts.ToStream(), func(w topology.Session[int64], n int64) (int64, Visit) {
		return w.Key, Visit{Bids: n, StartMs: w.Start.UnixMilli(), EndMs: w.End.Add(s.Gap).UnixMilli()}
	}).To(OutQ11)
	return b.Build()
}

// places is how many bids of an auction q19 keeps.
const places = 10

// TopTen is q19. Of several bids with the same price the earlier comes first, then that of the lower bidder, then the one
// whose extra text does.
func TopTen(Settings) (*topology.Topology, error) {
	b := topology.NewBuilder("nexmark-q19")
	add := func(_ int64, bid event.Bid, top TopBids) TopBids {
		at, _ := slices.BinarySearchFunc(top.Bids, bid, func(a, b event.Bid) int {
			return cmp.Or(cmp.Compare(b.Cents, a.Cents), cmp.Compare(a.TimeMs, b.TimeMs), cmp.Compare(a.Bidder, b.Bidder),
				cmp.Compare(a.Extra, b.Extra))
		})
		if at < places {
			top.Bids = slices.Insert(top.Bids[:min(len(top.Bids), places-1)], at, bid)
		}
		return top
	}
	topology.Aggregate(topology.From(b, Bids).GroupByKey(), func() TopBids { return TopBids{} }, add, Top).ToStream().To(OutQ19)
	return b.Build()
}

// NewSeller is a person who has registered and opened auctions in the window that begins at StartMs.
type NewSeller struct {
	Name     string
	Auctions int64
	StartMs  int64
}

// AppendTo implements event.Row.
func (v *NewSeller) AppendTo(dst []byte) []byte {
	return event.AppendTexts(event.AppendNumbers(dst, v.Auctions, v.StartMs), v.Name)
}

// ReadFrom implements event.Row.
func (v *NewSeller) ReadFrom(r *event.Reader) {
	r.Numbers(&v.Auctions, &v.StartMs)
	r.Texts(&v.Name)
}

// Visit is one session of a bidder.
type Visit struct{ Bids, StartMs, EndMs int64 }

// AppendTo implements event.Row.
func (v *Visit) AppendTo(dst []byte) []byte {
	return event.AppendNumbers(dst, v.Bids, v.StartMs, v.EndMs)
}

// ReadFrom implements event.Row.
func (v *Visit) ReadFrom(r *event.Reader) { r.Numbers(&v.Bids, &v.StartMs, &v.EndMs) }

// TopBids is the highest bids of an auction, from the first place on: at most ten.
type TopBids struct{ Bids []event.Bid }

// AppendTo implements event.Row.
func (v *TopBids) AppendTo(dst []byte) []byte {
	dst = event.AppendNumbers(dst, int64(len(v.Bids)))
	for i := range v.Bids {
		dst = v.Bids[i].AppendTo(dst)
	}
	return dst
}

// ReadFrom implements event.Row.
func (v *TopBids) ReadFrom(r *event.Reader) {
	var n int64
	r.Numbers(&n)
	v.Bids = make([]event.Bid, min(max(n, 0), places))
	for i := range v.Bids {
		v.Bids[i].ReadFrom(r)
	}
}
