package segment

import "github.com/millstream-io/millstream/proto/record"

// Stable returns what a read_committed consumer may see: v as if its high watermark were the last stable offset.
func (v *View) Stable() *View {
	if v.LastStable >= v.HighWatermark {
		return v
	}
	stable := *v
	stable.HighWatermark = v.LastStable
	return &stable
}

// AbortedAmong returns the aborted transactions that have records in batches read from v, ascending by First. It lists no others:
// a Kafka client drops all records of a listed producer until it sees the marker, which compaction may have removed once the
// records were gone.
func (v *View) AbortedAmong(batches [][]byte) []record.Aborted {
	s := v.abortFilter(batches)
	if s == nil {
		return nil
	}
	found := make([]bool, len(s.aborted))
	for _, rest := range batches {
		for b, rest := first(rest); b != nil; b, rest = first(rest) {
			if i, ok := s.find(b); ok {
				found[i] = true
			}
		}
	}
	var among []record.Aborted
	for i, t := range s.aborted {
		if found[i] {
			among = append(among, t)
		}
	}
	return among
}

// WithAborted returns the part of batches read from v that a Kafka client gets, and AbortedAmong of that part. A compaction pass
// may overtake a read, and remove a marker whose records were already read. The response then ends before that producer's next
// batch, which the client would otherwise drop too.
func (v *View) WithAborted(batches [][]byte) ([][]byte, []record.Aborted) {
	among := v.AbortedAmong(batches)
	if len(among) == 0 {
		return batches, nil
	}
	begun, awaited := 0, map[record.ProducerID]record.Offset{} // the marker of each
	for i, all := range batches {
		for b, rest := first(all); b != nil; b, rest = first(rest) {
			if at, ok := awaited[b.ProducerID()]; ok && b.BaseOffset() > at {
				batches = batches[:i:i]
				if end := len(all) - len(rest) - len(b); end > 0 {
					batches = append(batches, all[:end:end])
				}
				return batches, v.AbortedAmong(batches)
			}
			for ; begun < len(among) && among[begun].First <= b.BaseOffset(); begun++ {
				if t := among[begun]; awaited[t.Producer] == 0 {
					awaited[t.Producer] = t.Last
				}
			}
			if b.Control() && awaited[b.ProducerID()] == b.BaseOffset() {
				delete(awaited, b.ProducerID())
			}
		}
	}
	return batches, among
}

// WithoutAborted returns batches read from v, with the aborted ones reduced to their headers. It does not modify the bytes of
// batches, and does not copy those that it keeps.
func (v *View) WithoutAborted(batches [][]byte) [][]byte {
	s := v.abortFilter(batches)
	if s == nil {
		return batches
	}
	out := make([][]byte, 0, len(batches))
	var headers []byte // of the aborted batches since the last that stays
	put := func(stays []byte) {
		if len(stays) == 0 {
			return
		}
		if len(headers) > 0 {
			out, headers = append(out, headers), nil
		}
		out = append(out, stays)
	}
	for _, all := range batches {
		from := 0
		for b, rest := first(all); b != nil; b, rest = first(rest) {
			if _, ok := s.find(b); ok {
				end := len(all) - len(rest)
				put(all[from : end-len(b) : end-len(b)])
				headers, from = b.AppendEmptied(headers), end
			}
		}
		put(all[from:])
	}
	if len(headers) > 0 {
		out = append(out, headers)
	}
	return out
}

// abortFilter finds the aborted transactions of batches that are passed to it in log order.
type abortFilter struct {
	aborted []record.Aborted // ascending by First
	begun   int              // how many of them have begun
	newest  map[record.ProducerID]int
}

// abortFilter returns nil if none of the batches can be aborted.
func (v *View) abortFilter(batches [][]byte) *abortFilter {
	if v.Aborts.Len() == 0 || len(batches) == 0 {
		return nil
	}
	from, to := record.Batch(batches[0]).BaseOffset(), record.Offset(0)
	for b, rest := first(batches[len(batches)-1]); b != nil; b, rest = first(rest) {
		to = b.LastOffset() + 1
	}
	aborted := v.AbortedIn(from, to)
	if len(aborted) == 0 {
		return nil
	}
	return &abortFilter{aborted: aborted, newest: map[record.ProducerID]int{}}
}

// find returns which transaction a batch has aborted records of.
func (s *abortFilter) find(b record.Batch) (i int, ok bool) {
	if !b.Transactional() || b.Control() || b.Count() == 0 {
		return 0, false
	}
	for ; s.begun < len(s.aborted) && s.aborted[s.begun].First <= b.BaseOffset(); s.begun++ {
		s.newest[s.aborted[s.begun].Producer] = s.begun
	}
	i, ok = s.newest[b.ProducerID()]
	return i, ok && b.BaseOffset() < s.aborted[i].Last
}

// first splits off the first batch. The batches come from a log, and so are complete. It returns nil after the last.
func first(batches []byte) (record.Batch, []byte) {
	if len(batches) == 0 {
		return nil, nil
	}
	b, rest, err := record.Next(batches)
	if err != nil {
		return nil, nil
	}
	return b, rest
}
