package history

import (
	"sort"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// Ends has, for each partition, the offset after the last record of some kind.
type Ends = map[connect.Partition]record.Offset

// Rewriter is a connect.Bookkeeper that replaces what it has written for an offset, but not what another record has left there.
type Rewriter interface {
	// SentBefore is called before Open with the ends of the records that it, or a connector that it succeeds, may have sent.
	SentBefore(Ends)
}

// Reporter is a connect.Bookkeeper or a connect.Source whose warnings of past events outlast its task attempt.
type Reporter interface {
	// ReportTo is called before Open. keep may block. It may be called only during a call of the plugin's methods, and not concurrently.
	ReportTo(keep func(subject, warning string))
}

// Spreader is a connect.Skipper that may spread a partition over several targets by itself, as transforms do.
type Spreader interface {
	// Spreads may be called before Open, and does no I/O.
	Spreads() bool
}

// RowKeeper is a connect.Bookkeeper that knows whether its target keeps rows by key, and was emptied when the sink's offsets were reset.
type RowKeeper interface {
	// FormerEnd returns how far an earlier reading of a partition has got, if the target still has its rows and tombstones would delete
	// them. Otherwise it returns 0. It does no I/O.
	FormerEnd(p connect.Partition) record.Offset
	// Upserts reports whether a topic's records may replace rows, as far as the target is known by now. It does no I/O.
	Upserts(topic string) bool
}

// KeyFinder is a connect.Sink whose target may name the fields that identify its rows.
type KeyFinder interface {
	// FoundKeys returns those that Write has found for the records of a topic. The list only grows. It does no I/O.
	FoundKeys(topic string) []string
}

// LateStarter is a connect.Bookkeeper that warns if it begins a target after the sink has passed records.
type LateStarter interface {
	// Starts is called before Open, after Receipts.
	Starts(map[connect.Partition]Start)
}

// GapKeeper is a connect.Holder whose target keeps a copy of the task's lasting warnings, which end with the offsets.
type GapKeeper interface {
	// Gaps is called before each Held with the causes of those warnings, by topic. It does no I/O.
	Gaps(causes map[string]string)
}

// Start is where a sink continues in a partition.
type Start struct {
	Offset record.Offset
	IsLate bool // the partition has earlier records
}

// Boundary returns the first offset, from the given one on, at which a leader epoch or the log ends.
func (l Log) Boundary(from record.Offset) (at record.Offset, err error) {
	at = max(from, l.End)
	sort.Search(int(l.Epoch), func(epoch int) bool {
		if err != nil {
			return true
		}
		var end record.Offset
		if _, end, err = l.EpochEnd(record.Epoch(epoch)); end >= from {
			at = min(at, end)
		}
		return end >= from
	})
	return at, err
}
