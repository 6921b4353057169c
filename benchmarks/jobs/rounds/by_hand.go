package rounds

import (
	"context"
	"encoding/binary"
	"errors"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// ByHand is a hand-written consumer loop: poll, count in a map, produce every update, wait for the acknowledgements, commit. It
// persists no state. It blocks until it has counted the given number of lines of the topic from. Errors: ctx's and the server's.
func ByHand(ctx context.Context, address, group, from, to string, lines int) error {
	k, err := kgo.NewClient(
		kgo.SeedBrokers(address), kgo.ConsumerGroup(group), kgo.ConsumeTopics(from), kgo.DisableAutoCommit(),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.DefaultProduceTopic(to),
		kgo.RequiredAcks(kgo.AllISRAcks()), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0),
	)
	if err != nil {
		return err
	}
	defer k.Close()
	counts := map[string]int64{}
	var refused error
	for lines > 0 && err == nil {
		f := k.PollFetches(ctx)
		if err := f.Err(); err != nil {
			return err
		}
		f.EachRecord(func(r *kgo.Record) {
			lines--
			for w := range strings.FieldsSeq(string(r.Value)) {
				counts[w]++
				update := &kgo.Record{Key: []byte(w), Value: binary.BigEndian.AppendUint64(nil, uint64(counts[w]))}
				k.Produce(ctx, update, func(_ *kgo.Record, err error) {
					if refused == nil { // promises run one after another
						refused = err
					}
				})
			}
		})
		if err = k.Flush(ctx); err == nil {
			err = errors.Join(refused, k.CommitUncommittedOffsets(ctx))
		}
	}
	return err
}
