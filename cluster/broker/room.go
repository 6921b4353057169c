package broker

import "github.com/millstream-io/millstream/proto/fault"

// roomAgain is what must be free beside a write before the log says that a full disk has room again: about nothing it
// would say so, and take it back, many times a second.
const roomAgain = 4 << 20

// room reports whether n bytes may be written, and logs when that changes.
func (b *Broker) room(n int) bool {
	free := b.c.Store.Free()
	if free < int64(n) {
		if b.full.CompareAndSwap(false, true) {
			b.c.Logger.Warn("disk full: writes are refused until there is room", "bytes", n, "free", free)
		}
		return false
	}
	if free >= int64(n)+roomAgain && b.full.Load() && b.full.CompareAndSwap(true, false) {
		b.c.Logger.Info("disk has room again: writes are taken", "free", free)
	}
	return true
}

func diskFull() error {
	return fault.New(fault.DiskFull, "the node's disk is full: nothing was written").
		WithHint("delete or trim topics, shorten their retention, or free space on its data volume; tiered topics lose nothing " +
			"with a lower local.retention.bytes, and release what is uploaded unasked; writes go on by themselves")
}

// underWay makes a refusal of one that only says that time is over: in front of a full disk requests wait for
// others that wait for room.
func (b *Broker) underWay(err error, n int) error {
	if fault.CodeOf(err) != fault.RequestTimedOut || b.room(n) {
		return err
	}
	return fault.New(fault.DiskFull, "the node's disk became full while the batch was in flight: %w", err).
		WithHint("free space on the data volume; writes go on by themselves then, and this one may be among them")
}
