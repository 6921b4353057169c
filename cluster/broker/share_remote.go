package broker

import (
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// readOf is the read of a partition from its reserved offset on.
func (k *shareFetch) readOf(i, maxBytes int, deadline time.Time) Fetch {
	tp, r := k.f.Partitions[i], k.sources[i].reserved
	return Fetch{
		MinBytes: 1, MaxBytes: maxBytes, Deadline: deadline, ReadCommitted: r.Committed, Borrow: true,
		Partitions: []FetchPartition{{
			TopicID: tp.Topic, Partition: tp.Partition, From: r.From, MaxBytes: maxBytes, Epoch: record.NoEpoch, LastEpoch: record.NoEpoch,
		}},
	}
}

// awaitStore waits for the records of a partition that are on their way from the object store, and then reserves again. Meanwhile the
// other partitions take their turns. An outage is no error, as in Fetch: the member would back off from all of them.
func (k *shareFetch) awaitStore(i int) {
	if !k.waiting || k.hasResult() || !k.b.c.Now().Before(k.until) {
		return // the load continues for a later turn or request
	}
	k.pending++
	k.sources[i].endWait = k.b.Fetch(k.readOf(i, 1, k.until), func(f Fetched) {
		pending := f.Partitions[0].Pending
		f.Release()
		k.post(func() {
			k.pending--
			switch k.sources[i].endWait = nil; {
			case k.over:
			case pending:
				k.awaitStore(i)
			default:
				k.reserve(i)
			}
		})
	})
}
