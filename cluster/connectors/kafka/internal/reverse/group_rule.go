package reverse

import "github.com/millstream-io/millstream/proto/record"

// noOffset is the offset of a group that has committed none.
const noOffset record.Offset = -1

// copiedOffset is a group's offset in one partition, with its translation.
type copiedOffset struct {
	mark
	Metadata uint64 `json:"metadata"`          // its hash
	Repeats  int64  `json:"repeats,omitempty"` // how many records the translation may be too low
}

// committed is a group's offset in the other cluster.
type committed struct {
	offset   record.Offset
	metadata uint64 // its hash
}

type action int

const (
	leave    action = iota // nothing has changed here
	remember               // the other cluster has it already
	commit
	conflict // the group has committed in both clusters, and is further there
)

// decide is a three-way merge. last is what was copied before, or nil. It tells a rewind here, which is followed, from progress there,
// which is kept.
func decide(last *copiedOffset, now copiedOffset, there committed) action {
	unchangedThere := last != nil && last.There == there.offset
	switch {
	case there.offset == noOffset: // also when it has expired there
		return commit
	case last != nil && *last == now:
		return leave
	case there.offset == now.There && (there.metadata == now.Metadata || last != nil && !unchangedThere):
		return remember
	case unchangedThere || there.offset <= now.There:
		return commit
	}
	return conflict
}
