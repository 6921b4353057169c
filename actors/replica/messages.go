package replica

import (
	"errors"
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// Watch asks for one partition.Reply when at least MinBytes of committed batches lie at or behind From, or at
// Deadline. ID is the asker's own name for it, unique on the member, so that it can be taken back.
type Watch struct {
	ID       uint64
	From     record.Offset
	MinBytes int
	Deadline time.Time

	Near, Committed bool // as in partition.Watch
}

// Unwatch takes a Watch back: the watch is answered at once with an empty partition.Reply. It is told, not
// asked.
type Unwatch struct{ ID uint64 }

// Hung ends a life that was given up because it did not return from a message: other replicas do not rely on it any more.
type Hung struct{}

var errHung = errors.New("it has taken seconds for one message")
