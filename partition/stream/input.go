package stream

import (
	"cmp"
	"time"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/stream/index"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// Settings are the topic settings that apply to a stream. They are compared with ==, so Stream stays the same pointer until it
// changes.
type Settings struct {
	Name          string         // as NATS clients know the stream
	Stream        *config.Stream // nil: the topic has none
	Prefix        string         // the part of subjects that keys omit: config.Topic.SubjectPrefix
	Limits        index.Limits   // what the stream keeps
	MaxBatchBytes int            // max.message.bytes
	Compacted     bool           // the log drops a record for a newer one of its key
	TombstonesFor time.Duration  // how long a compacted log keeps a tombstone at least
	MaxSubjects   int            // that fit into the node's memory; 0: any number

	// Shortage is set while the node is nearly out of memory. It is the error for a new queue, and for a new message id once the
	// stream remembers ShortageIDs of them.
	Shortage    error
	ShortageIDs int

	StoresMissed  bool // every node reads rows with a queue.Missed
	StoresGaps    bool // see index.Options
	StoresRollups bool // likewise

	Mirrored    bool          // only a mirror changes the log
	Imported    bool          // the log is, or began as, a copy from another cluster or an archive
	FirstCopied record.Offset // the log never had a record below it, so no queue has missed one there
}

// How many subjects the index counts, at about 200 bytes each. A topic without bound subjects gets fewer: its keys may all
// differ, it may have many partitions, and its queues do not need the counts.
const (
	boundSubjects     = 10_000_000
	plainSubjects     = 100_000
	compactedSubjects = 1_000_000
)

// maxSubjects is index.Options.MaxSubjects.
func (s Settings) maxSubjects() int {
	most := plainSubjects
	switch {
	case s.Stream != nil:
		most = boundSubjects
	case s.Limits.MaxPerSubject > 0:
		most = compactedSubjects
	}
	return min(most, cmp.Or(s.MaxSubjects, most))
}

// View is the state of the log at its leader.
type View struct {
	Leads      bool // the replica is ready in the term of this incarnation; else the rest is meaningless
	Open       bool // a transaction is open at LastStable
	LogStart   record.Offset
	LastStable record.Offset
	End        record.Offset // of the log, including uncommitted records

	HighWatermark record.Offset

	Term      record.Epoch
	TermStart record.Offset // the end of the log that earlier terms have left
}

// Input is one thing that happened: a request, a completion, or time passing.
type Input interface{ input() }

// ReqID pairs a Request with its Reply. The shell assigns a new id to each request of one incarnation.
type ReqID uint64

// Request brings one of the requests of this package, such as Publish or Take. It gets one Reply.
type Request struct {
	Req      ReqID
	Body     any
	Deadline time.Time
	View     View // read when it arrived
}

// Cancel ends the wait of a Take or Reserve, which gets an empty response. It does nothing for one that has completed.
type Cancel struct{ Req ReqID }

// Resume ends a Pause: the leader stays.
type Resume struct{}

// Deposed says that the leader's term is over. The core stops once its appends have their responses.
type Deposed struct{}

// Missing names records that the stream has returned but that are no longer in the log.
type Missing struct{ Offsets []record.Offset }

// Configure replaces the settings.
type Configure struct{ Settings Settings }

// Tick says that the time named by Effects.Wake has come. The shell also delivers one after New, to start the core.
type Tick struct{}

// Loaded is the response to Effects.Load: all rows of the stream, in any order.
type Loaded struct {
	Rows []state.StateRow
	View View // read after the rows
	Err  error
}

// Saved is the response to Effects.Save. After fault.FencedLeaderEpoch the incarnation is over; after any other error the next
// save has its rows too.
type Saved struct{ Err error }

// Fetched is the response to Effects.Fetch: whole batches below the last stable offset, ascending, the first of which may begin
// before the offset that was asked for. Aborted ones have no records. The core keeps none of their bytes.
type Fetched struct {
	Batches [][]byte
	View    View // read after the batches
	Err     error
}

// Read is the response to Effects.Read.
type Read Fetched

// Skipped is the response to Effects.Skip.
type Skipped struct{ Err error }

// Watched is the response to Effects.Watch, also after an error.
type Watched struct{ View View }

// Appended is the response to an Append. Base is the offset of its first record. A fault.ConditionFailed has a record.EndsAt
// inside.
type Appended struct {
	Token uint64
	Base  record.Offset
	Err   error
}

// Trimmed is the response to Effects.Trim.
type Trimmed struct{ Err error }

// Buried is the response to a Bury.
type Buried struct {
	Token uint64
	Err   error
}

func (Request) input()   {}
func (Cancel) input()    {}
func (Missing) input()   {}
func (Configure) input() {}
func (Tick) input()      {}
func (Loaded) input()    {}
func (Saved) input()     {}
func (Fetched) input()   {}
func (Read) input()      {}
func (Skipped) input()   {}
func (Watched) input()   {}
func (Appended) input()  {}
func (Trimmed) input()   {}
func (Buried) input()    {}
func (Resume) input()    {}
func (Deposed) input()   {}
