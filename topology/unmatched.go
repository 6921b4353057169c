package topology

import "github.com/millstream-io/millstream/topology/join"

// wait notes in the index that the record which was just kept has met nobody.
func (b *buffer[K, V]) wait(key []byte, ms int64, number uint32) error {
	b.waiting = min(b.waiting, ms)
	b.row = join.AppendIndex(b.row[:0], key, ms, number)
	return b.rows.wrap("write", b.rows.Put(b.row, []byte{}))
}

// due is when the first record that has met nobody is given out.
func (b *buffer[K, V]) due() (ms int64, ok bool, err error) {
	if err := b.findWaiting(b.waiting); err != nil || b.waiting == noTime {
		return 0, false, err
	}
	return b.side.OverAt(b.waiting), true, nil
}

// overdue is a time before which no record is to be given out alone at a stream time; noTime: none is.
func (b *buffer[K, V]) overdue(streamTime int64) int64 {
	if b.alone == nil || !b.side.Over(b.waiting, streamTime) {
		return noTime
	}
	return b.waiting
}

// giveUp gives out the records up to a time that have met nobody and whose window is over, in the order of their times and
// of their keys' bytes, and finds out which of the others is the next.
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

// findWaiting finds the first record from a time on that has met nobody.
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
