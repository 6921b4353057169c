package engine

import (
	"sync/atomic"
	"unsafe"

	"github.com/millstream-io/millstream/state"
)

// provenBytes is the frame size from which a successful verification is remembered. For a smaller frame the checksum costs less
// than the lookup.
const provenBytes = 4 << 10

// proofs records which frames have been verified in the memory of one cached block. That memory does not change while the block
// exists, and data that is read from disk again is another block, without proofs.
//
// No two frames of provenBytes begin in the same provenBytes of a block, so each has a slot of its own. The first slot
// is for the frame that reaches in from the block before. A slot holds where its frame begins and how long it is.
type proofs [1 + blockBytes/provenBytes]atomic.Uint64

// openHeld is state.OpenFrame for a frame that may lie in blocks that its reader holds. If all of them record that it was
// verified there, the checksum is skipped. Damage is never remembered: each reader detects it.
func openHeld(frame []byte, held []state.Hold) (state.Entry, error) {
	if len(frame) < provenBytes {
		return state.OpenFrame(frame)
	}
	proven := 0
	eachProof(frame, held, func(slot *atomic.Uint64, proof uint64, bytes int) {
		if slot.Load() == proof {
			proven += bytes
		}
	})
	if proven == len(frame) {
		return state.ReopenFrame(frame)
	}
	e, err := state.OpenFrame(frame)
	if err == nil {
		eachProof(frame, held, func(slot *atomic.Uint64, proof uint64, _ int) { slot.Store(proof) })
	}
	return e, err
}

// eachProof calls fn for each held block that contains bytes of a frame, with the frame's slot there and the slot's value for a
// verified frame. A copied frame is in no block.
func eachProof(frame []byte, held []state.Hold, fn func(slot *atomic.Uint64, proof uint64, bytes int)) {
	for _, h := range held {
		b, ok := h.(*block)
		if !ok {
			continue
		}
		from := address(frame) - address(b.buf)
		bytes := min(from+int64(len(frame)), blockBytes) - max(from, 0)
		if bytes <= 0 {
			continue
		}
		slot := max(from+provenBytes, 0) / provenBytes
		fn(&b.proofs[slot], uint64(from)<<32|uint64(len(frame)), int(bytes))
	}
}

func address(b []byte) int64 { return int64(uintptr(unsafe.Pointer(unsafe.SliceData(b)))) }
