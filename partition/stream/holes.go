package stream

// A recovery or a restore may give up records in the middle of a log. An origin's index cannot tell such a hole from a harmless gap, so
// a feed gets the holes from the cluster's recorded losses, with each response. It looks at each loss once, and reports a hole unless it
// had passed it before the term in which the hole was made.
//
// A loss may be recorded after the feed has read in that term. So its position also says how far it had come in the term before:
//
//	position   term 3 up to offset 20, then term 7 up to 90
//	holes      of term 7: 10 to 14, which is copied; 40 to 44, which is reported

import (
	"fmt"

	"github.com/millstream-io/millstream/proto/record"
)

// Hole is offsets whose records an origin's log has lost.
type Hole struct {
	Span
	Loss         uint64       // its number in `cluster losses`; later ones have higher numbers
	Term         record.Epoch // earlier terms had the records; 0 if unknown
	Acknowledged bool
}

// warnOfHoles takes all holes of a feed's origin, and reports whether it may lack records of a new one. began is Tailed.Began.
func (c *Core) warnOfHoles(f *feed, holes []Hole, began record.Offset) (lacks bool) {
	known := f.Loss
	for _, h := range holes {
		if h.Loss <= known {
			continue
		}
		f.Loss = max(f.Loss, h.Loss)
		c.positions.touch(f.position)
		if h.To <= c.passedBefore(f, h.Term) || h.Acknowledged && !f.expects() { // the latter is older than the source
			continue
		}
		if f.takesOver && (h.Acknowledged || h.To <= began) && c.settledByReplaced(f, h) { // else it may want more subjects from there
			continue
		}
		if !c.isRecent(f.HoleAt) {
			f.HoleFrom, f.HoleTo = h.From, h.To
		}
		f.HoleFrom, f.HoleTo, f.HoleAt, lacks = min(f.HoleFrom, h.From), max(f.HoleTo, h.To), c.wall.UTC(), true
	}
	if lacks {
		c.out.CopyWarnings = append(c.out.CopyWarnings, f.describeHoles())
	}
	return lacks
}

// settledByReplaced reports whether a source that a feed replaces has looked at a hole, has passed it, and would not report it now.
func (c *Core) settledByReplaced(f *feed, h Hole) bool {
	for _, p := range c.replacedBy(f) {
		reports := c.isRecent(p.HoleAt) && h.From < p.HoleTo && p.HoleFrom < h.To
		if h.Loss <= p.Loss && h.To <= p.Next && !reports {
			return true
		}
	}
	return false
}

// passedBefore returns an offset before which a feed has needed no record from a term of its origin on.
func (c *Core) passedBefore(f *feed, term record.Epoch) record.Offset {
	var passed record.Offset
	if f.Seen.Term < term {
		passed = c.done(f)
	} else if f.Earlier.Term < term {
		passed = min(f.Earlier.End, c.done(f))
	}
	return max(passed, record.Offset(max(f.source.StartSequence, 1)-1))
}

func (f *feed) describeHoles() string {
	return fmt.Sprintf("stream %s has lost messages from sequence %d to %d, and this stream may lack them; see `millstream cluster losses`, "+
		"and publish them to the origin again if you have them", f.source.Name, sequence(f.HoleFrom), f.HoleTo)
}
