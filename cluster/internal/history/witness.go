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
