package group

import (
	"math"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// CopiedEpoch is the leader epoch of an offset that a mirror has copied from another cluster. Any other commit replaces it, so the row
// itself says whether the group has been used here. Clients are shown record.NoEpoch. Only mirrored topics get it, and those exist only
// when every node knows it.
const CopiedEpoch record.Epoch = math.MinInt32

// Rewound returns the position at an earlier offset, whose leader epoch is unknown. A copied one stays copied, so that its mirror moves it
// on again.
func (p Position) Rewound(to record.Offset) Position {
	if p.Offset = to; p.LeaderEpoch != CopiedEpoch {
		p.LeaderEpoch = record.NoEpoch
	}
	return p
}

// checkCopied keeps a copied offset from replacing one that was committed here. The mirror has looked before, but a consumer may have
// committed since.
func (g *Coordinator) checkCopied(positions []Position) error {
	for _, p := range positions {
		if p.LeaderEpoch != CopiedEpoch {
			continue
		}
		if row, exists := g.rows[p.TopicPartition]; exists && !row.copied {
			return fault.New(fault.IllegalGeneration, "group %q has committed an offset of its own in %s/%d", g.name, p.Topic, p.Partition).
				WithHint("delete the group to have its offsets copied again")
		}
	}
	return nil
}

// authors says who has committed a group's offsets, apart from a mirror. A member continues at a copied offset, but a consumer without
// membership may have started before the copy. The log does not say who has committed, so that is unknown for the rows that are loaded.
type authors struct{ member, unknown bool }

func (a *authors) note(generation int32, row kept) {
	if !row.copied {
		a.member, a.unknown = a.member || generation >= 0, a.unknown || generation < 0
	}
}

func (a authors) areMembers() bool { return a.member && !a.unknown }
