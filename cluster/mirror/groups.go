package mirror

import (
	"context"
	"errors"

	"github.com/millstream-io/millstream/proto/record"
)

// Groups gives access to the consumer groups and share groups of a Target. A method that takes a slice returns one result for each
// element, in order. The mirror's owner must be allowed to read a group.
type Groups interface {
	// List returns the names of the groups that the owner may read, ascending.
	List(ctx context.Context) ([]string, error)
	// Describe returns groups with their offsets. A group that does not exist has none, and no error.
	Describe(ctx context.Context, names []string) []Group
	// Copy stores offsets of mirrored topics with the leader epoch -1, and skips those of other topics. It never replaces an offset
	// that is not GroupOffset.Copied. After an error, some of a group's offsets may be stored. Error: ErrGroupInUse.
	Copy(ctx context.Context, groups []GroupCopy) []error
}

// ErrGroupInUse means that a group has members, is Reserved, or has offsets of its own where others were to be copied.
var ErrGroupInUse = errors.New("the group is in use in this cluster")

// Group is a group of the Target. The caller owns it.
type Group struct {
	Name       string
	Share      bool // it is a share group, and its offsets are start offsets
	HasMembers bool
	Joined     bool // it has members, or has had some
	Reserved   bool // it belongs to an application or a sink connector of the Target
	// OnlyMembersCommit means that members have committed, and nobody else. It is false if the coordinator has restarted since.
	OnlyMembersCommit bool
	Offsets           []GroupOffset
	Err               error
}

// GroupOffset is the offset that a group reads next in one partition.
type GroupOffset struct {
	Topic     string
	Partition record.Partition
	Offset    record.Offset // may be negative if a tool has committed that
	Metadata  string
	// Copied means that a mirror has stored the offset, and nobody has committed over it. For a share group it means that the group
	// has never had a member.
	Copied bool
	// Early means that a consumer has asked for this offset while there was none. The Target forgets that when the group is deleted, when
	// its coordinator moves or restarts, and after a day or two.
	Early bool
}

// GroupCopy asks for offsets of a group to be stored.
type GroupCopy struct {
	Name    string
	Share   bool
	Offsets []OffsetCopy
}

// OffsetCopy is one offset of a GroupCopy.
type OffsetCopy struct {
	Partition
	Offset   record.Offset
	Metadata string
	// Seen is the offset that Describe returned before the other cluster was read, or -1. A task and a promotion copy side by side,
	// so an offset that has changed since then is only moved forward.
	Seen record.Offset
}
