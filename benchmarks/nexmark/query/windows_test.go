//go:build integration

package query

import (
	"cmp"
	"slices"
	"time"

	"github.com/millstream-io/millstream/benchmarks/nexmark/event"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/topologytest"
)

func newSellers(events []event.Event, s Settings) (lines []line) {
	size := s.Window.Milliseconds()
	for _, p := range events {
		if p.Kind != event.KindPerson {
			continue
		}
		seller := NewSeller{Name: p.Person.Name, StartMs: p.TimeMs / size * size}
		for _, a := range events {
			if a.Kind == event.KindAuction && a.Auction.Seller == p.Person.ID && a.TimeMs/size == p.TimeMs/size {
				seller.Auctions++
			}
		}
		if seller.Auctions > 0 {
			lines = append(lines, line{p.Person.ID, seller})
		}
	}
	return lines
}

func userSessions(events []event.Event, s Settings) (lines []line) {
	for bidder, bids := range grouped(events, func(b event.Bid) []int64 { return []int64{b.Bidder} }) {
		slices.SortFunc(bids, func(a, b event.Bid) int { return cmp.Compare(a.TimeMs, b.TimeMs) })
		first := 0
		for i, b := range bids {
			if end := b.TimeMs + s.Gap.Milliseconds(); i == len(bids)-1 || bids[i+1].TimeMs > end {
				lines = append(lines, line{bidder, Visit{Bids: int64(i + 1 - first), StartMs: bids[first].TimeMs, EndMs: end}})
				first = i + 1
			}
		}
	}
	return lines
}

func topTens(events []event.Event, _ Settings) (lines []line) {
	for auction, bids := range grouped(events, func(b event.Bid) []int64 { return []int64{b.Auction} }) {
		slices.SortFunc(bids, func(a, b event.Bid) int {
			return cmp.Or(-cmp.Compare(a.Cents, b.Cents), cmp.Compare(a.TimeMs, b.TimeMs), cmp.Compare(a.Bidder, b.Bidder),
				cmp.Compare(a.Extra, b.Extra))
		})
		lines = append(lines, line{auction, TopBids{bids[:min(len(bids), 10)]}})
	}
	return lines
}

// closeRepartitioned ends all windows after repartition topics, with records that operators skip.
func (w world) closeRepartitioned(d *topologytest.Driver, topo *topology.Topology) {
	d.Advance(time.Second)
	over := make([]record.Record, w.partitions)
	for i := range over {
		over[i].TimestampMs = w.events[0].TimeMs + time.Hour.Milliseconds()
	}
	for _, r := range topo.Graph().Repartitions {
		topologytest.SendRaw(d, r.Topic, over...)
	}
}
