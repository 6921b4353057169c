package segment

import "github.com/millstream-io/millstream/proto/record"

// Stable returns what a reader of committed records may see: v as if its high watermark were the last stable offset.
func (v *View) Stable() *View {
	if v.LastStable >= v.HighWatermark {
		return v
	}
	stable := *v
	stable.HighWatermark = v.LastStable
	return &stable
}

// AbortedAmong returns the aborted transactions that have records in batches that were read from v, ascending by First. It
// names no other: a Kafka client drops all that a named producer wrote until it sees the marker, which compaction may have
// taken once the records were gone.
func (v *View) AbortedAmong(batches [][]byte) []record.Aborted {
	s := v.sieve(batches)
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

// WithAborted returns what a Kafka client gets of batches that were read from v, and AbortedAmong of that. A pass of
// compaction may overtake a read, and take a marker whose records were read before. The answer then ends in front of that
// producer's next batch, which the client would drop with them.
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

// WithoutAborted returns batches that were read from v, with only the headers of those that were aborted. The bytes of
// batches do not change; what stays of them is not copied.
func (v *View) WithoutAborted(batches [][]byte) [][]byte {
	s := v.sieve(batches)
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

// sieve finds the aborted transactions of batches that are shown to it in the order of the log.
type sieve struct {
	aborted []record.Aborted // ascending by First
	begun   int              // how many of them
	newest  map[record.ProducerID]int
}

// sieve returns nil where none of the batches can be aborted.
func (v *View) sieve(batches [][]byte) *sieve {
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
	return &sieve{aborted: aborted, newest: map[record.ProducerID]int{}}
}

// find returns which transaction a batch has aborted records of.
func (s *sieve) find(b record.Batch) (i int, ok bool) {
	if !b.Transactional() || b.Control() || b.Count() == 0 {
		return 0, false
	}
	for ; s.begun < len(s.aborted) && s.aborted[s.begun].First <= b.BaseOffset(); s.begun++ {
		s.newest[s.aborted[s.begun].Producer] = s.begun
	}
	i, ok = s.newest[b.ProducerID()]
	return i, ok && b.BaseOffset() < s.aborted[i].Last
}

// first cuts off the first of some batches, which come from a log and so are whole. It returns nil behind the last.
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
