package producer

import (
	"math"

	"github.com/millstream-io/millstream/proto/record"
)

// Mirror is the producer that a promotion fences. The controller never hands it out.
const Mirror record.ProducerID = math.MaxInt64

// MirrorFence returns the epoch of the newest fence of Mirror, committed or pending, or 0.
func (s *State) MirrorFence() record.ProducerEpoch {
	if p, _ := s.get(Mirror); p.fenced {
		return p.epoch
	}
	return 0
}
