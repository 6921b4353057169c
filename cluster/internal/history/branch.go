package history

import (
	"crypto/sha256"
	"fmt"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// Branch is one history of a partition. The zero value is the original.
type Branch struct {
	ID, Parent string
	Start      record.Offset // earlier offsets have the records of Parent
}

// Fork returns the branch that leaves b at an offset. event distinguishes it from others that do.
func (b Branch) Fork(at record.Offset, event string) Branch {
	return Branch{ID: fmt.Sprintf("%.6x", sha256.Sum256(fmt.Appendf(nil, "%s %d %s", b.ID, at, event))), Parent: b.ID, Start: at}
}

// String returns "" for the original, and otherwise "~ID~PARENT~START", which has at most 46 bytes.
func (b Branch) String() string {
	if b.ID == "" {
		return ""
	}
	return fmt.Sprintf("~%s~%s~%d", b.ID, b.Parent, b.Start)
}

// Split parses a text that may end in the String of a Branch.
func Split(text string) (before string, b Branch) {
	parts := strings.Split(text, "~")
	if len(parts) != 4 {
		return text, Branch{}
	}
	start, err := strconv.ParseUint(parts[3], 10, 63)
	if err != nil || parts[1] == "" {
		return text, Branch{}
	}
	return parts[0], Branch{ID: parts[1], Parent: parts[2], Start: record.Offset(start)}
}

// Shared returns how many of the offsets before next are known to have the same records in both branches.
func (b Branch) Shared(other Branch, next record.Offset) record.Offset {
	switch {
	case b.ID == other.ID:
		return next
	case b.ID != "" && b.Parent == other.ID:
		return min(next, b.Start)
	case other.ID != "" && other.Parent == b.ID:
		return min(next, other.Start)
	case b.Parent == other.Parent:
		return min(next, b.Start, other.Start)
	}
	return 0
}

// Suffix returns what makes an id that contains an offset unique among histories. It is "" for a record of the original,
// unless two forks follow that record.
func (b Branch) Suffix(offset record.Offset) string {
	id := b.ID
	if offset < b.Start {
		id = b.Parent
	}
	if id == "" {
		return ""
	}
	return "~" + id
}

// Covered converts the next offset that a target has stored under one identifier of a connect.Bookkeeper to the current identifier.
func Covered(stored string, next record.Offset, current string) record.Offset {
	was, then := Split(stored)
	is, now := Split(current)
	if was != is {
		return 0
	}
	return now.Shared(then, next)
}

// Remembered is Covered for connect.Skipper. If the target has a branch that has left the current one, the sink has gone back to before
// that fork once more. All stored offsets then count, and the first of that branch, so that the runner notices it even if that branch
// has no record.
func Remembered(stored string, next record.Offset, current string) record.Offset {
	was, then := Split(stored)
	is, now := Split(current)
	if was == is && then.ID != "" && then.Parent == now.ID {
		return max(next, then.Start+1)
	}
	return Covered(stored, next, current)
}

// Branches makes the sink that embeds it a connect.Bookkeeper. In the zero value all partitions are originals.
type Branches struct{ byPartition map[connect.Partition]Branch }

// Readings implements connect.Bookkeeper.
func (s *Branches) Readings(names map[connect.Partition]string) {
	s.byPartition = map[connect.Partition]Branch{}
	for p, name := range names {
		if _, b := Split(name); b.ID != "" {
			s.byPartition[p] = b
		}
	}
}

// Branch returns the history of a partition.
func (s *Branches) Branch(p connect.Partition) Branch { return s.byPartition[p] }

// Suffix is Branch.Suffix for a record.
func (s *Branches) Suffix(at connect.Place) string { return s.Branch(at.Partition).Suffix(at.Offset) }

// Rewinder is a source whose external system keeps the read position, which an operator can move back. After a fork of the source's
// offsets it waits for that.
type Rewinder interface {
	// RewindAdvice says how to move the position back. It is called before Open.
	RewindAdvice() string
}
