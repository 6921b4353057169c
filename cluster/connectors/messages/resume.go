package messages

import (
	"hash/fnv"
	"maps"

	"github.com/millstream-io/millstream/topology/connect"
)

// Logs is what earlier lives have read of logs that can be deleted and made again under their names. A Mark of such a log is
// {generation, number of the record, something to know the log by}. The generation lets positions grow when the numbers begin anew.
type Logs struct {
	acked  map[string]connect.Position
	newest map[string]connect.Mark
}

// NewLogs looks at all that is in the topics: a life may have begun a generation, and died before any of it was acknowledged.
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

// Start is where to go on in a log.
type Start struct {
	Generation uint64
	Next       uint64 // the number behind the last acknowledged one; 0: from the beginning
	Anew       bool   // it is not the log that was read before
}

// Start asks another whether the log that is there now is not the one in which the newest mark was made.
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

// Forget has where begin as one that was never read.
func (l Logs) Forget(where string) {
	delete(l.acked, where)
	delete(l.newest, where)
}

// Life is a generation above all that where has had, for a source that numbers what it gets in each life from 1.
func (l Logs) Life(where string) uint64 { return l.newest[where][0] + 1 }

// Hash is the same in every process and every release: positions hold it, and tasks share out their work by it.
func Hash(s string) uint64 {
	h := fnv.New32a()
	_, _ = h.Write([]byte(s))
	return uint64(h.Sum32())
}
