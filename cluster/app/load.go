package app

import (
	"fmt"

	"github.com/millstream-io/millstream/proto/record"
)

// Load says how a task has spent its last half minute. Busy and Backpressure are shares of that time, from 0 to 1; for the rest, the task
// had nothing to do.
type Load struct {
	Records  int64 `json:"records"`   // that it has processed in that time
	WindowMs int64 `json:"window_ms"` // shorter for a task that has just started

	Busy         float64 `json:"busy"`            // its operators ran, which includes user code and reads of state
	Backpressure float64 `json:"backpressure"`    // it could take no record
	Cause        string  `json:"cause,omitempty"` // of most of the backpressure
	Topic        string  `json:"topic,omitempty"` // that Cause refers to, if any
}

// The causes of backpressure.
const (
	CauseOutput    = "output"    // too many output records are not acknowledged yet
	CauseCommit    = "commit"    // changed rows or a transaction wait for a commit
	CauseCalls     = "calls"     // asynchronous calls or virtual actors have as many records as they may
	CauseRetry     = "retry"     // the next record has failed, and waits for its retry
	CauseTable     = "table"     // a joined table has to be read first
	CauseAlignment = "alignment" // an input is too far ahead of the slowest partition in event time
	CauseGrowth    = "growth"    // other tasks must first read what an input had before it got more partitions
	CauseCPU       = "cpu"       // other tasks occupy all task workers of its host
)

// Rate is the records processed per second.
func (l Load) Rate() float64 {
	if l.WindowMs <= 0 {
		return 0
	}
	return 1000 * float64(l.Records) / float64(l.WindowMs)
}

// TaskError is one of the last errors of a task. Repetitions share an entry, which has the time and the record of the last one.
type TaskError struct {
	AtMs     int64  `json:"at_ms"`
	Outcome  string `json:"outcome"`
	Operator string `json:"operator,omitempty"`
	Message  string `json:"message"`
	Count    int64  `json:"count"`

	// The input record; Topic is empty if there was none.
	Topic     string           `json:"topic,omitempty"`
	Partition record.Partition `json:"partition"`
	Offset    record.Offset    `json:"offset"`
}

// The outcomes of a TaskError.
const (
	OutcomeSkipped    = "skipped"
	OutcomeDeadLetter = "dead letter"
	OutcomeRetried    = "retried"
	OutcomeRestarted  = "restarted" // the task has crashed, and gets another attempt
	OutcomeFailed     = "failed"    // the task has stopped

	OutcomeCallFailed   = "call failed"   // its caller has got the error
	OutcomeActorBlocked = "actor blocked" // the task goes on with the other actors
)

// Record names the input record as `millstream app skip` takes it, or is empty.
func (e TaskError) Record() string {
	if e.Topic == "" {
		return ""
	}
	return fmt.Sprintf("%s/%d@%d", e.Topic, e.Partition, e.Offset)
}

// Finding is one reason why an application is slow.
type Finding struct {
	Kind  string   `json:"kind"`  // paused, failed, restoring, backpressure, busy, skew or watermark
	Tasks []string `json:"tasks"` // never null
	Text  string   `json:"text"`
	Hint  string   `json:"hint"` // what to try
}
