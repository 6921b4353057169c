package mirrorstatus

import (
	"cmp"
	"fmt"

	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/topology/connect"
)

// Losses is what the checkpoints say that the copy of a topic lacks. They outlast its promotion.
type Losses struct {
	Missed     int64
	Drops      mirror.Drops // only a topic of one partition has them
	Tombstones bool
	Unproven   bool   // it may still have records of another log
	Stop       string // the reason of the first partition that has stopped
}

// LossesOf reads a topic's losses from its mirror's source offsets.
func LossesOf(stored map[string]connect.Position, t mirror.Topic) (l Losses) {
	for n := range t.Partitions {
		c, _ := mirror.StoredCheckpoint(stored, t.Partition(n))
		l.Missed, l.Tombstones = l.Missed+c.Missed, l.Tombstones || c.Tombstones
		l.Unproven, l.Drops = l.Unproven || c.UnprovenMs != 0, cmp.Or(l.Drops, c.Drops)
		if l.Stop == "" {
			l.Stop = c.Stop.Reason
		}
	}
	return l
}

// LossWarnings names the losses of topics, for a request after which no status warns of them. Beyond maxOfKind topics, it only counts.
func LossWarnings(stored map[string]connect.Position, topics []mirror.Topic) (warnings []string) {
	var listed, more, moreMissed int64
	for _, t := range topics {
		l := LossesOf(stored, t)
		if !t.Mirrored() {
			l.Stop = "" // its promotion has ended that
		}
		switch {
		case l == Losses{}:
		case listed < maxOfKind:
			listed, warnings = listed+1, append(warnings, l.warnings(t.Name)...)
		default:
			more, moreMissed = more+1, moreMissed+l.Missed
		}
	}
	if more > 0 {
		warnings = append(warnings, fmt.Sprintf("and losses in %s, with %s missed", count(more, "more topic"), count(moreMissed, "offset")))
	}
	return warnings
}

// DropWarnings has a DropWarning for each topic that needs one. Beyond maxOfKind topics, it only counts.
func DropWarnings(stored map[string]connect.Position, topics []mirror.Topic) (warnings []string) {
	var more int64
	for _, t := range topics {
		switch drops := LossesOf(stored, t).Drops; {
		case drops.AtMost == 0:
		case len(warnings) < maxOfKind:
			warnings = append(warnings, DropWarning(t.Name, drops))
		default:
			more++
		}
	}
	if more > 0 {
		warnings = append(warnings, count(more, "more stream")+" may lack messages; `millstream mirror status` with --all lists them")
	}
	return warnings
}

// DropWarning says what the copy of a stream may lack.
func DropWarning(stream string, d mirror.Drops) string {
	return fmt.Sprintf("stream %s may lack up to %s that left the source before they were copied, perhaps unacknowledged and by %s; "+
		"what it has dropped after the copy is removed here too, and is not counted; only the publishers can send either again",
		stream, count(d.AtMost, "message"), d.Cause)
}

func (l Losses) warnings(topic string) (all []string) {
	if l.Missed > 0 {
		all = append(all, fmt.Sprintf("topic %s lacks %s that the source had deleted before the copy", topic, count(l.Missed, "offset")))
	}
	if l.Drops.AtMost > 0 {
		all = append(all, DropWarning(topic, l.Drops))
	}
	if l.Tombstones {
		all = append(all, fmt.Sprintf("topic %s may lack tombstones, so keys that were deleted in the source may remain here", topic))
	}
	if l.Unproven {
		all = append(all, fmt.Sprintf("topic %s may have records of another log, if the source recreated or truncated it during a break", topic))
	}
	if l.Stop != "" {
		all = append(all, fmt.Sprintf("the copy of topic %s had stopped: %s", topic, l.Stop))
	}
	return all
}
