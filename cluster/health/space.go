package health

import (
	"fmt"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
)

// Thresholds of the free space of a node, in bytes.
const (
	// FullBelow is where a disk counts as full: it may still take a small batch, and rejects the next large ones.
	FullBelow = placement.RoomToLead
	minFree   = 1 << 30
)

const spaceRemedy = "delete or trim topics, shorten their retention, or free space on the volume"

// space reports the disks that are full or nearly so, in one line: nodes mostly fill up together.
func (j *checker) space() {
	var full []record.MemberID
	var says []string
	for i, m := range j.Members {
		switch free := j.States[i].FreeBytes; {
		case !j.responds(i) || free < 0 || free >= minFree:
		case free < FullBelow:
			full = append(full, m.ID)
		default:
			j.lowOnSpace = append(j.lowOnSpace, m.ID)
			says = append(says, fmt.Sprintf("node %d takes %dMiB more, then no writes", m.ID, free>>20))
		}
	}
	if len(full) == 1 {
		says = slices.Insert(says, 0, "the disk of "+nodes(full)+" is full")
	} else if len(full) > 1 {
		says = slices.Insert(says, 0, "the disks of "+nodes(full)+" are full")
	}
	if len(says) == 0 {
		return
	}
	level := Warning
	if len(full) == len(j.Members) {
		level = Bad // also without a partition
	}
	j.freeSpace = j.say(level, "free space", j.remedyForSpace(), "%s", strings.Join(says, "; "))
	if len(full) > 0 {
		j.fullDisks = j.explains(j.freeSpace, full...)
	}
}
