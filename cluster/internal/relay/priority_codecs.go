package relay

// The claims of a take and their award end their messages, and take no byte if there are none. A node of 0.3.0 never gets any: see
// meta.KnowConsumerFeatures.

import (
	"time"

	"github.com/millstream-io/millstream/partition/stream"
)

// flagAndMore writes a flag, and in its second bit whether the message has such an end.
func (w *writer) flagAndMore(set, more bool) {
	var bits int64
	if set {
		bits |= 1
	}
	if more {
		bits |= 2
	}
	w.number(bits)
}

func (r *reader) flagAndMore() (set, more bool) {
	bits := r.number()
	return bits&1 != 0, bits&2 != 0
}

func (w *writer) claims(c *stream.Claims) {
	if c == nil {
		return
	}
	w.number(int64(c.Gateway))
	w.number(int64(c.PinTTL))
	w.count(len(c.List))
	for _, claim := range c.List {
		w.number(int64(claim.Records))
		w.text(claim.Group)
		w.number(int64(claim.Rank))
		w.number(claim.MinPending)
		w.number(claim.MinOut)
		w.text(claim.PinID)
		w.flag(claim.New)
		w.number(int64(claim.Bytes))
		w.flag(claim.Strict)
	}
}

func (r *reader) claims() *stream.Claims {
	return &stream.Claims{Gateway: uint64(r.number()), PinTTL: time.Duration(r.number()), List: list(r, func() stream.Claim {
		return stream.Claim{
			Records: int(r.number()), Group: r.text(), Rank: int(r.number()), MinPending: r.number(), MinOut: r.number(),
			PinID: r.text(), New: r.flag(), Bytes: int(r.number()), Strict: r.flag(),
		}
	})}
}

func (w *writer) award(a *stream.Award) {
	if a == nil {
		return
	}
	w.number(int64(a.To))
	w.text(a.PinID)
	w.flag(a.PassedOver)
	w.flag(a.OverLimit)
	w.count(len(a.Stale))
	for _, i := range a.Stale {
		w.number(int64(i))
	}
}

func (r *reader) award() *stream.Award {
	return &stream.Award{
		To: int(r.number()), PinID: r.text(), PassedOver: r.flag(), OverLimit: r.flag(),
		Stale: list(r, func() int { return int(r.number()) }),
	}
}
