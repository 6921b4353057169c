package metasync

import (
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
)

// Each stored offset says whether a mirror has copied it. So the rule needs no memory, and holds after a restart and in a promotion:
//
//	here                          there    result
//	nothing                       120      120
//	100, copied                   120      120
//	100, copied                   40       40: a rewind is followed
//	100, copied; the log ends     180      150, and more at later refreshes
//	  at 150
//	130, committed by a consumer  120      stays: the group has moved
//	130, committed by a consumer  140      stays, with a warning: the group would repeat records
//
// This cluster is read before the other one. An offset that has changed there since it was seen in use here has then really been
// committed after the move.

// sinkNote begins the metadata of a Millstream sink. It has the topic's ID, so a sink here would take the copy for a recreated topic.
const sinkNote = "connect epoch="

type partition struct {
	topic  string
	number record.Partition
}

type committed struct {
	offset   record.Offset
	metadata string
}

// sourceGroup is a group of the other cluster, with its offsets in mirrored topics.
type sourceGroup struct {
	name   string
	share  bool
	simple bool // it has offsets, and no member has joined it
	// unlisted means that it is only known by its copied offsets here: it is deleted there, or denied.
	unlisted bool
	offsets  map[partition]committed
	err      error // some offsets may be missing
}

// pendingOffset is an offset of the other cluster that may be copied.
type pendingOffset struct {
	partition
	committed
	here  committed // the offset is -1 if there is none
	renew bool
}

// comparison is what a group needs.
type comparison struct {
	pending []pendingOffset
	inStep  bool                        // some of its offsets follow the other cluster
	used    map[partition]record.Offset // the other cluster's offsets where the group is in use here
	further bool                        // one of those is beyond the offset here
}

// compare finds the offsets that differ. With renew it includes the equal ones, which would otherwise expire.
func compare(there sourceGroup, here mirror.Group, renew bool) comparison {
	stored := make(map[partition]mirror.GroupOffset, len(here.Offsets))
	for _, o := range here.Offsets {
		stored[partition{o.Topic, o.Partition}] = o
	}
	c := comparison{used: map[partition]record.Offset{}}
	renew = renew && !there.share // start offsets do not expire
	shareIsUsed := there.share && len(here.Offsets) > 0 && !here.Offsets[0].Copied
	for p, wanted := range there.offsets {
		o, exists := stored[p]
		if !exists {
			o.Offset = -1
		}
		if here.HasMembers || here.Reserved || shareIsUsed || exists && !o.Copied {
			beginsByReset := !exists && !here.Reserved && !there.share // it may skip records as well as repeat them; see early_start.go
			c.used[p], c.further = wanted.offset, c.further || wanted.offset > max(o.Offset, 0) && !beginsByReset
			continue
		}
		if strings.HasPrefix(wanted.metadata, sinkNote) {
			wanted.metadata = ""
		}
		c.inStep = true
		if now := (committed{o.Offset, o.Metadata}); now != wanted || renew {
			c.pending = append(c.pending, pendingOffset{p, wanted, now, renew})
		}
	}
	return c
}

// span holds the offsets [start, end) of a partition.
type span struct{ start, end record.Offset }

// fit says how an offset of the other cluster relates to the copy.
type fit int

const (
	fitExact     fit = iota
	fitBehind        // the copy has not reached it yet
	fitExpired       // its records are deleted in both clusters
	fitMissing       // its records are deleted only here
	fitBeyondEnd     // the other cluster does not have it either
	fitOtherLog      // the other cluster has fewer records than were copied, so its offsets mean other records
)

// clamp returns the offset at which a consumer skips no record that the copy has or will get. An offset whose records are deleted in
// both clusters stays out of range, so that auto.offset.reset applies as it would there.
//
// A copy that ends before the original's start is about to jump there, and its end would then be out of range. Metadata describes its
// own offset, such as the time of Kafka Streams or the records done after it, so a changed offset gets none.
func clamp(c committed, here, there span) (committed, fit) {
	highest := max(here.end, there.start)
	lowest := here.start
	if here.end < there.start {
		lowest = there.start
	}
	switch {
	case there.end < here.end:
		return c, fitOtherLog
	case c.offset > there.end:
		return committed{offset: highest}, fitBeyondEnd
	case c.offset > highest:
		return committed{offset: highest}, fitBehind
	case c.offset < min(lowest, there.start):
		return c, fitExpired
	case c.offset < lowest:
		return committed{offset: lowest}, fitMissing
	}
	return c, fitExact
}

// sighting remembers a group that is in use here.
type sighting struct {
	used     map[partition]record.Offset
	advanced time.Time // when it last advanced in the other cluster
}

// next returns the sighting after a refresh.
func (s sighting) next(used map[partition]record.Offset, now time.Time) sighting {
	for p, offset := range used {
		if before, known := s.used[p]; known && offset > before {
			s.advanced = now
		}
	}
	return sighting{used, s.advanced}
}
