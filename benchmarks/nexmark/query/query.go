package query

import (
	"time"

	"github.com/millstream-io/millstream/benchmarks/nexmark/event"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

// The inputs. A bid has the key of its auction, so that both are in partitions of the same number. Their
// time is that of the event.
var (
	Persons = topology.NewTopic("persons", serde.Int64, event.PersonSerde).
		EventTime(func(r topology.Record[int64, event.Person]) time.Time { return r.Value.Time() })
	Auctions = topology.NewTopic("auctions", serde.Int64, event.AuctionSerde).
			EventTime(func(r topology.Record[int64, event.Auction]) time.Time { return r.Value.Time() })
	Bids = topology.NewTopic("bids", serde.Int64, event.BidSerde).
		EventTime(func(r topology.Record[int64, event.Bid]) time.Time { return r.Value.Time() })
)

// Settings say how the windows are.
type Settings struct {
	Window  time.Duration // of q5, q7 and q8
	Advance time.Duration // of q5
	Gap     time.Duration // of q11's sessions
	Grace   time.Duration // how far an event may come behind a later one and still count
	Apart   time.Duration // how far an auction and its bids are apart at most, for q20

	SideRows int64 // of q13's side input
}

// Defaults are the settings that are usual, for events at 10,000 a second in order: all that is open at a
// time are the last hundred auctions.
func Defaults() Settings {
	return Settings{
		Window: 10 * time.Second, Advance: 2 * time.Second, Gap: 10 * time.Second, Grace: 4 * time.Second, Apart: 2 * time.Second,
		SideRows: 10_000,
	}
}

// Query is one query. Its topology tells which inputs it reads.
type Query struct {
	Name  string
	What  string
	Build func(Settings) (*topology.Topology, error)
}

// All is every query there is.
var All = []Query{
	{"q0", "pass every bid on", PassOn},
	{"q1", "every bid in another currency", Convert},
	{"q2", "bids on some auctions", Select},
	{"q3", "auctions of one category with their sellers, in three states", LocalItems},
	{"q5", "auctions with the most bids, of the last windows", HotItems},
	{"q7", "the highest bid of each window", HighestBid},
	{"q8", "persons who open auctions in the window in which they register", NewSellers},
	{"q11", "bids of each session of a bidder", UserSessions},
	{"q13", "every bid with a row of a side input", Enrich},
	{"q14", "filter, and functions of a bid", Calculate},
	{"q17", "statistics of an auction and day", Statistics},
	{"q18", "the last bid of a bidder on an auction", LastBid},
	{"q19", "the ten highest bids of each auction", TopTen},
	{"q20", "bids with their auctions, of one category", Expand},
	{"q21", "channel id by pattern", ChannelID},
	{"q22", "directories of the URL", Directories},
}
