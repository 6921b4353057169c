package topology

import "github.com/millstream-io/millstream/topology/join"

// wait indexes the record that was just buffered as unmatched.
func (b *buffer[K, V]) wait(key []byte, ms int64, number uint32) error {
	b.waiting = min(b.waiting, ms)
	b.row = join.AppendIndex(b.row[:0], key, ms, number)
	return b.rows.wrap("write", b.rows.Put(b.row, []byte{}))
}

// due returns when the first unmatched record is emitted.
func (b *buffer[K, V]) due() (ms int64, ok bool, err error) {
	if err := b.findWaiting(b.waiting); err != nil || b.waiting == noTime {
		return 0, false, err
	}
	return b.side.OverAt(b.waiting), true, nil
}

// overdue returns a time before which no unmatched record is due at a stream time; noTime if none is due.
func (b *buffer[K, V]) overdue(streamTime int64) int64 {
	if b.alone == nil || !b.side.Over(b.waiting, streamTime) {
		return noTime
	}
	return b.waiting
}

// giveUp emits the unmatched records up to a time whose join window has closed, ordered by time and key bytes, and finds the next
// one.
func (b *buffer[K, V]) giveUp(streamTime, last int64) error {
	over := min(b.side.LastOver(streamTime), last) + 1
	b.lo, b.hi = join.AppendIndexTime(b.lo[:0], b.waiting), join.AppendIndexTime(b.hi[:0], over)
	b.failed = nil
	if err := b.rows.Range(b.lo, b.hi, false, b.visitIndex); err != nil {
		return b.rows.wrap("walk", err)
	}
	if b.failed != nil {
		return b.failed
	}
	return b.findWaiting(over)
}

// findWaiting finds the first unmatched record at or after a time.
func (b *buffer[K, V]) findWaiting(from int64) error {
	b.waiting, b.lo = noTime, join.AppendIndexTime(b.lo[:0], from)
	return b.rows.wrap("walk", b.rows.Range(b.lo, nil, false, b.visitNext))
}

func (b *buffer[K, V]) noteNext(index, _ []byte) bool {
	if _, ms, _, err := join.SplitIndex(index); err == nil {
		b.waiting = ms
	}
	return false
}

func (b *buffer[K, V]) giveUpRow(index, _ []byte) bool {
	b.failed = b.giveUpOne(index)
	return b.failed == nil
}

func (b *buffer[K, V]) giveUpOne(index []byte) error {
	key, ms, number, err := join.SplitIndex(index)
	if err != nil {
		return b.rows.wrap("walk", err)
	}
	b.row = b.layout.AppendKey(b.row[:0], key, ms, number)
	row, ok, err := b.rows.Get(b.row)
	if err != nil {
		return b.rows.wrap("read", err)
	}
	if ok {
		k, err := b.rows.keySerde.Decode(key, b.rows.keyInfo)
		if err != nil {
			return b.rows.wrap("decode a key of", err)
		}
		if err := b.read(k, ms, row); err != nil {
			return err
		}
		if err := b.rows.remove(b.row); err != nil {
			return err
		}
	}
	if err := b.rows.remove(index); err != nil || !ok {
		return err
	}
	return b.alone(&b.rec)
}
