package stream

import (
	"time"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/stream/index"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// Settings are what a stream obeys of its topic. They are compared with ==, so Stream stays the same pointer until it changes.
type Settings struct {
	Stream        *config.Stream // nil: the topic has none
	Prefix        string         // what keys leave out of subjects: config.Topic.SubjectPrefix
	Limits        index.Limits   // what the stream keeps
	MaxBatchBytes int            // max.message.bytes
}

// How many subjects the index counts, at some 200 bytes each, for a topic that is not bound. Its keys may all differ, it may have
// many partitions, and its queues do without the counts.
const (
	plainSubjects     = 100_000
	compactedSubjects = 1_000_000
)

// maxSubjects is index.Options.MaxSubjects.
func (s Settings) maxSubjects() int {
	switch {
	case s.Stream != nil:
		return 0
	case s.Limits.MaxPerSubject > 0:
		return compactedSubjects
	}
	return plainSubjects
}

// View is where the log stands at its leader.
type View struct {
	Leads      bool // the replica is ready in the term of this life; else the rest says nothing
	Open       bool // a transaction is open at LastStable
	LogStart   record.Offset
	LastStable record.Offset
	End        record.Offset // of the log, with what is not committed yet
}

// Input is one thing that happened: a request, a completion, or time passing.
type Input interface{ input() }

// ReqID pairs a Request with its Reply. The shell gives a new one to each request of one life.
type ReqID uint64

// Request brings one of the requests of this package, such as Publish or Take. It gets one Reply.
type Request struct {
	Req      ReqID
	Body     any
	Deadline time.Time
	View     View // read when it arrived
}

// Cancel ends the wait of a Take, which is answered empty. For one that was answered it does nothing.
type Cancel struct{ Req ReqID }

// Missing names records that the stream has answered with and the log does not have any more.
type Missing struct{ Offsets []record.Offset }

// Configure replaces the settings.
type Configure struct{ Settings Settings }

// Tick says that the time named by Effects.Wake has come. The shell also gives one after New, to begin.
type Tick struct{}

// Loaded answers Effects.Load with all rows of the stream, in any order.
type Loaded struct {
	Rows []state.StateRow
	View View // read after the rows
	Err  error
}

// Saved answers Effects.Save. After fault.FencedLeaderEpoch the life is over; after any other error the next save has its rows too.
type Saved struct{ Err error }

// Fetched answers Effects.Fetch with whole batches below the last stable offset, ascending, the first of which may begin before
// the offset that was asked for. Aborted ones have no records. The core keeps none of their bytes.
type Fetched struct {
	Batches [][]byte
	View    View // read after the batches
	Err     error
}

// Appended answers an Append. Base is the offset of its first record. A fault.ConditionFailed has a record.EndsAt inside.
type Appended struct {
	Token uint64
	Base  record.Offset
	Err   error
}

// Trimmed answers Effects.Trim.
type Trimmed struct{ Err error }

// Buried answers a Bury.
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
func (Appended) input()  {}
func (Trimmed) input()   {}
func (Buried) input()    {}
