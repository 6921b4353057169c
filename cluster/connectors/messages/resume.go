package messages

import (
	"hash/fnv"
	"maps"

	"github.com/millstream-io/millstream/topology/connect"
)

// Logs records what earlier task attempts have read from logs that can be deleted and recreated under the same name. A Mark in
// such a log is {generation, record number, fingerprint of the log}. The generation keeps source offsets increasing when the
// numbers restart.
type Logs struct {
	acked  map[string]connect.Position
	newest map[string]connect.Mark
}

// NewLogs considers everything that is in the topics, since a task attempt may have begun a generation and crashed before any of
// it was acknowledged.
func NewLogs(from connect.Resume) Logs {
	l := Logs{maps.Clone(from.Positions), map[string]connect.Mark{}}
	for where, p := range from.Positions {
		l.newest[where] = p.At
	}
	for _, p := range from.Written {
		l.newest[p.Where] = p.At
	}
	return l
}

// Start is where to resume in a log.
type Start struct {
	Generation uint64
	Next       uint64 // the number after the last acknowledged one; 0: from the beginning
	Anew       bool   // it is not the log that was read before
}

// Start returns where to resume. It calls another to learn whether the current log differs from the log of the newest mark.
func (l Logs) Start(where string, another func(newest connect.Mark) bool) Start {
	newest, known := l.newest[where]
	acked, ok := l.acked[where]
	switch {
	case known && another(newest):
		return Start{Generation: newest[0] + 1, Anew: true}
	case ok && acked.At[0] == newest[0]:
		return Start{Generation: newest[0], Next: acked.At[1] + 1}
	}
	return Start{Generation: newest[0]}
}

// Forget makes the source partition where start as if it had never been read.
func (l Logs) Forget(where string) {
	delete(l.acked, where)
	delete(l.newest, where)
}

// NewGeneration returns a generation above all that where has had, for a source that numbers its records from 1 in each task attempt.
func (l Logs) NewGeneration(where string) uint64 { return l.newest[where][0] + 1 }

// Hash is stable across processes and releases, since source offsets store it and tasks divide their work by it.
func Hash(s string) uint64 {
	h := fnv.New32a()
	_, _ = h.Write([]byte(s))
	return uint64(h.Sum32())
}
