package reverse

// A group may first appear in the other cluster after the promotion, and then move here. It has no copied offset, so it begins by
// auto.offset.reset, and may skip records. Its offsets there are the only evidence, so the way back leaves them until package metasync has
// stored them. If it has none there, it is new. That is stored before the first commit there, which would otherwise look like evidence.

import (
	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/metasync"
	"github.com/millstream-io/millstream/topology/connect"
)

// holdUncopied decides about the offsets of a group that have had no copy.
func (s *pass) holdUncopied(g *returning, there fetchedOffsets) {
	for i := range g.offsets {
		o := &g.offsets[i]
		newNote := "new " + o.of.ID.String() // it takes the place of a groupNote until the first commit
		isKnown := o.last != nil || s.stored[o.key].Note == newNote || !metasync.NeverCopied(s.marks, g.name, o.of.Partition)
		switch {
		case isKnown || g.share || there.err != nil:
		case there.of(o.of).offset != noOffset:
			o.behind = true
		default:
			s.changes = append(s.changes, connect.Position{Where: o.key, At: connect.Mark{s.stored[o.key].At[0] + 1}, Note: newNote})
		}
	}
}
