package index

import (
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// Expire removes the records whose age or time to live is over, or lets them lapse, and forgets the message ids that have left
// the window. Call it after a rebuild, not during one: limits would find fewer records than they did originally.
func (x *Index) Expire(now time.Time) {
	nowMs := now.UnixMilli()
	if !x.marking() {
		x.RemoveLapsed()
	}
	x.expireByTTL(nowMs)
	for ; x.endOfAge() <= nowMs; x.aged++ {
		x.evict(func() { x.retire(x.find(x.aged)) })
	}
	x.ids.forget(nowMs-x.limits.DuplicateWindow.Milliseconds(), x.options.MaxIDs)
}

// noteExpired counts a record for TakeExpired. A lapsed one counts only when it is removed, since it can be read until then.
func (x *Index) noteExpired(o record.Offset) {
	x.expired, x.expiredEnd = x.expired+1, max(x.expiredEnd, o+1)
}

// TakeExpired returns how many records were removed since the last call for their time to live, for their age behind a record that
// stays, by a rollup of all subjects, or as noteDisplaced says, and the offset after the last of them.
func (x *Index) TakeExpired() (records int64, end record.Offset) {
	records, end = x.expired, x.expiredEnd
	x.expired, x.expiredEnd = 0, 0
	return records, end
}

// NextExpiry is when Expire may have something to do next; false for never. Message ids count once for each second.
func (x *Index) NextExpiry() (time.Time, bool) {
	ms := min(x.dueMs, x.endOfAge())
	if since, ok := x.ids.since(); ok {
		ms = min(ms, later(since, x.limits.DuplicateWindow.Milliseconds()+1000))
	}
	if ms == never {
		return time.Time{}, false
	}
	return time.UnixMilli(ms), true
}

// endOfAge moves aged to the oldest record that MaxAge does not spare, and returns when it expires. A record without a timestamp
// has no age: it stays as long as the log has it.
func (x *Index) endOfAge() int64 {
	for x.limits.MaxAge > 0 {
		x.aged = x.liveFrom(max(x.aged, x.first))
		_, _, f := x.find(x.aged)
		if f == nil {
			break
		}
		if spared := f.flags&immortal != 0 && x.limits.AllowTTL; !spared && f.ms >= 0 {
			return later(f.ms, x.limits.MaxAge.Milliseconds())
		}
		x.aged++
	}
	return never
}

// expiryMs is when the time to live of a record ends.
func (x *Index) expiryMs(ms int64, more *extra) int64 {
	due := int64(never)
	if more.ttlMs > 0 {
		due = later(ms, more.ttlMs)
	}
	if more.natsTTLMs > 0 && x.limits.AllowTTL {
		due = min(due, later(ms, more.natsTTLMs))
	}
	return due
}

// expireByTTL retires the records whose time to live is over. Only the earliest end in each block is kept in memory.
func (x *Index) expireByTTL(nowMs int64) {
	if x.dueMs > nowMs {
		return
	}
	var due []*block
	x.dueMs = never
	for _, b := range x.blocks {
		if b.dueMs <= nowMs {
			due = append(due, b)
		} else {
			x.dueMs = min(x.dueMs, b.dueMs)
		}
	}
	for _, b := range due {
		x.expireIn(b, nowMs)
		x.dueMs = min(x.dueMs, b.dueMs)
	}
}

func (x *Index) expireIn(b *block, nowMs int64) {
	b.dueMs = never
	facts := x.factsOf(b)
	if facts == nil {
		return
	}
	for i := range facts.list {
		f := &facts.list[i]
		if f.flags&hasTTL == 0 || !b.has(b.base+record.Offset(f.at)) {
			continue
		}
		if due := x.expiryMs(f.ms, &facts.extras[f.extra]); due > nowMs {
			b.dueMs = min(b.dueMs, due)
		} else {
			x.retire(b, facts, f)
		}
	}
}

// later adds a span that is not negative to a time, and saturates at never.
func later(ms, span int64) int64 {
	if ms > never-span {
		return never
	}
	return ms + span
}
