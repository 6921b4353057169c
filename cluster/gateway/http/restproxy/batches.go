package restproxy

// A batch of 100 KiB may hold 100 MiB of records. So a consumer polls whole batches, and decodes only what its next response needs:
//
//	source → batches (as stored) → the open batch (decompressed) → queue → response
//
// All of these are charged. Large open batches wait for each other: see unsent.Account.Open. A batch stays open between polls, so that it
// is decompressed once; while memory is short, only for openTurn.

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/gateway/internal/unsent"
	"github.com/millstream-io/millstream/proto/record"
)

// openTurn is how long an instance that keeps sending requests may hold a decompressed batch while memory is short.
const openTurn = 2 * reviewInterval

// DecodesBatches makes the client return each batch as one record, whose offset is the first to read.
func (parkingTransport) DecodesBatches() {}

// openBatch is the batch from which the latest records of the queue have come.
type openBatch struct {
	reader       record.Reader
	unread       bool      // it is still the first of the consumer's batches
	decompressed time.Time // zero if it was not compressed
	release      func()
}

func (o *openBatch) close() {
	if o.release != nil {
		o.release()
	}
	*o = openBatch{}
}

// hasEnough reports whether the queue suffices for a response of this many bytes, or for a small one while memory is short.
func (k *consumer) hasEnough(bytes int) bool {
	if len(k.batches) > 0 { // max_bytes counts only keys and values, and these records are here already
		bytes = min(bytes+len(k.queue)*recordOverhead, maxResponseBytes)
	}
	return k.queued >= bytes || k.queued >= unsent.Small && k.port.account.Contended()
}

// decode queues some records of the first batch, and reports whether there was memory for that before ctx ended.
func (k *consumer) decode(ctx context.Context) (bool, error) {
	first := k.batches[0]
	err := k.openFirst(ctx)
	if err == nil {
		err = k.queueRecords()
	}
	if err == nil {
		return true, nil
	}
	k.open.close()
	if errors.Is(err, ctx.Err()) {
		return false, nil
	}
	// A seek to any earlier offset would fetch the same batch again.
	err = fmt.Errorf("%w; POST positions with the offset %d to skip the rest of this batch", err, record.Batch(first.Value).LastOffset()+1)
	return false, &client.PartitionError{Topic: first.Topic, Partition: first.Partition, Offset: k.batches[0].Offset, Err: err}
}

func (k *consumer) openFirst(ctx context.Context) (err error) {
	o, b := &k.open, record.Batch(k.batches[0].Value)
	if o.unread {
		return nil
	}
	o.close()
	o.release, err = k.port.account.Open(ctx, &o.reader, b, 0)
	if o.unread = true; b.Codec() != record.CodecNone {
		o.decompressed = time.Now()
	}
	return err
}

// queueRecords moves about unsent.Small bytes from the open batch to the queue. After its last record the batch stays open until the queue
// is sent or has room for more: that bounds how many instances hold a large record.
func (k *consumer) queueRecords() error {
	first, bytes := &k.batches[0], 0
	defer func() { k.addQueued(bytes) }()
	var rec record.Record
	for k.open.reader.Next(&rec) {
		if rec.Offset < first.Offset {
			continue
		}
		r := client.Record{Topic: first.Topic, Partition: first.Partition, Offset: rec.Offset, Key: rec.Key, Value: rec.Value}
		if sizeOf(r) < maxResponseBytes { // a larger one fills the queue, so its batch stays open
			r = r.Clone()
		}
		k.queue, bytes, first.Offset = append(k.queue, r), bytes+sizeOf(r), rec.Offset+1
		if bytes >= unsent.Small && rec.Offset < record.Batch(first.Value).LastOffset() {
			return nil
		}
	}
	if err := k.open.reader.Err(); err != nil {
		return err
	}
	k.port.account.Give(int64(sizeOf(*first)))
	*first = client.Record{}
	k.batches, k.open.unread = k.batches[1:], false
	return nil
}

// dropBatches drops the batches of some partitions, after their records have left the queue.
func (k *consumer) dropBatches(gone func(client.TopicPartition) bool) {
	var kept []client.Record
	for i, b := range k.batches {
		if !gone(partitionOf(b)) {
			kept = append(kept, b)
			continue
		}
		if i == 0 {
			k.open.unread = false
		}
		k.port.account.Give(int64(sizeOf(b)))
	}
	k.batches = kept
	k.closeIfSent()
}

func (k *consumer) closeIfSent() {
	if len(k.queue) == 0 && !k.open.unread {
		k.open.close()
	}
}

// yield parks an instance whose turn with a decompressed batch is over, if memory is short.
func (k *consumer) yield() {
	if since := k.open.decompressed; !since.IsZero() && time.Since(since) >= openTurn {
		k.review(0)
	}
}
