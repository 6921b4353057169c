package diagnosis

import (
	"slices"
	"strings"
	"sync"

	"github.com/millstream-io/millstream/cluster/app"
)

const (
	// keptPerOutcome is how many errors of each outcome a task keeps, so that a flood of retries evicts no dead letter.
	keptPerOutcome  = 3
	maxMessageBytes = 500
)

// ErrorLog keeps the last errors of a task. The zero value is empty, and it is safe for concurrent use.
type ErrorLog struct {
	mu     sync.Mutex
	errors []app.TaskError // newest first
}

// Add records one error. It ignores e.Count.
func (l *ErrorLog) Add(e app.TaskError) {
	if len(e.Message) > maxMessageBytes {
		e.Message = e.Message[:maxMessageBytes] + "…"
	}
	e.Message, e.Operator, e.Count = strings.ToValidUTF8(e.Message, "?"), strings.ToValidUTF8(e.Operator, "?"), 1
	l.mu.Lock()
	defer l.mu.Unlock()
	kept := 1
	l.errors = slices.DeleteFunc(l.errors, func(old app.TaskError) bool {
		if old.Outcome != e.Outcome {
			return false
		}
		if old.Message == e.Message && old.Operator == e.Operator {
			e.Count += old.Count
			return true
		}
		kept++
		return kept > keptPerOutcome
	})
	l.errors = slices.Insert(l.errors, 0, e)
}

// Last returns the errors, newest first. The caller owns them. A nil log has none.
func (l *ErrorLog) Last() []app.TaskError {
	if l == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.errors)
}
