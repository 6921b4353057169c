package reverse

// A group may first appear in the other cluster after the promotion, and then move here. It has no copied offset, so it begins by
// auto.offset.reset, and may skip records. Its offsets there are the only evidence, so the way back waits until package metasync has
// judged it. If it has none there, it is new. That is stored before the first commit there, which would otherwise look like evidence.
//
// While metasync suspects any group of having skipped records, its lower offsets there stay. It would otherwise skip them there too.

import (
	"fmt"
	"strings"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/metasync"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/topology/connect"
)

// newNote takes the place of a groupNote for a new group, until its first commit there.
func newNote(p mirror.Partition) string { return "new " + p.ID.String() }

// holdUncopied decides about the offsets of a group that have had no copy.
func (s *pass) holdUncopied(g *returning, there fetchedOffsets) {
	isRequest, isHeld := s.env.Store == nil, false
	for i := range g.offsets {
		o, p := &g.offsets[i], g.offsets[i].of.Partition
		isKnown := o.last != nil || s.stored[o.key].Note == newNote(p) || !metasync.NeverCopied(s.marks, g.name, p)
		switch {
		case isKnown || g.share || there.err != nil:
		case there.of(o.of).offset != noOffset || isRequest:
			o.behind, isHeld = true, true
		default:
			s.changes = append(s.changes, connect.Position{Where: o.key, At: connect.Mark{s.stored[o.key].At[0] + 1}, Note: newNote(p)})
		}
	}
	if isHeld && isRequest {
		g.warnings = append(g.warnings, fmt.Sprintf("group %q is not copied back before a task has seen it: resume the mirror if it is "+
			"paused, and wait up to a minute; after --force, set its offsets in the other cluster yourself", g.name))
	}
}

// keepSuspected leaves out the offsets whose first copy would carry a skip to the other cluster. They do not keep the way back from ending.
func keepSuspected(g *returning, there fetchedOffsets) {
	const offsetsInWarning = 16
	var kept []string
	lacksSome := false
	for i := range g.offsets {
		o := &g.offsets[i]
		original := there.of(o.of).offset
		if o.kept = o.suspected && o.last == nil && there.err == nil && (original < o.now.There || o.ahead); !o.kept {
			continue
		}
		offset := fmt.Sprint(o.now.There)
		if o.behind || o.ahead { // it has no exact translation yet
			offset = "(not known yet)"
		}
		kept, lacksSome = append(kept, fmt.Sprintf("%s:%d=%s", o.of.Topic, o.of.Number, offset)), lacksSome || original == noOffset
	}
	if len(kept) == 0 {
		return
	}
	if more := len(kept) - offsetsInWarning; more > 0 {
		kept = append(kept[:offsetsInWarning], fmt.Sprintf("and %d more", more))
	}
	ifBack := "would continue at those if it moved back"
	if lacksSome {
		ifBack = "has none in some partitions, where it would begin by auto.offset.reset if it moved back"
	}
	g.warnings = append(g.warnings, fmt.Sprintf("group %q may have skipped records here, so it keeps its earlier offsets in the other "+
		"cluster, and %s: stop it, and reset it here to its earlier offsets, or to the earliest where it has none; or, if it has "+
		"skipped nothing, set its offsets there to %s. Wait for a refresh before you start it", g.name, ifBack, strings.Join(kept, ", ")))
}
