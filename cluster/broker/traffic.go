package broker

import (
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/record"
)

// recordsIn counts the records of whole batches by their headers, excluding markers and records before from.
func recordsIn(batches []byte, from record.Offset) (n int) {
	for len(batches) > 0 {
		b, rest, err := record.Next(batches)
		if err != nil {
			break
		}
		batches = rest
		switch {
		case b.Control():
		case from > 0 && b.BaseOffset() < from:
			n += int(max(0, min(int64(b.Count()), int64(b.LastOffset()+1-from))))
		default:
			n += int(b.Count())
		}
	}
	return n
}

// count adds the records of a fetch response to the traffic counts.
func (r *read) count(out []FetchedPartition) {
	if r.got == 0 {
		return
	}
	for i := range out {
		if len(out[i].Batches) == 0 {
			continue
		}
		p := &r.f.Partitions[i]
		t, err := r.b.topic(p.Topic, p.TopicID)
		if err != nil { // the topic has just been deleted
			continue
		}
		to := r.b.c.Traffic.Reader(r.f.Who, t.Name)
		if to == nil {
			return
		}
		for _, batches := range out[i].Batches {
			to.Add(recordsIn(batches, p.From), len(batches))
		}
	}
}

// answer delivers records, and counts them.
func (k *takeCall) answer(t Taken) {
	size := 0
	for i := range t.Records {
		size += record.RecordSize(&t.Records[i])
	}
	k.b.c.Traffic.Taker(k.who, k.s.topic.Name).Add(len(t.Records), size)
	k.done(t, nil)
}

// stored counts the records of a publish that were appended.
func stored(receipts []stream.Receipt) (n int) {
	for i := range receipts {
		if receipts[i].Verdict == stream.Stored {
			n++
		}
	}
	return n
}
