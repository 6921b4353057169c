package stored

import (
	"context"
	"fmt"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/record"
)

// Marked is a topic whose stream writes subject delete markers. Its log has pairs of an expired record and its marker.
type Marked struct {
	Topic string
	Pairs int
}

// Expire writes a record that has already expired, and waits for its marker. That is not the next record if an earlier one is
// duplicated.
func (x *Marked) Expire(ctx context.Context, m *cluster.Member) error {
	key := fmt.Sprint("key", x.Pairs)
	_, err := m.Client().Produce(ctx, client.Record{
		Topic: x.Topic, Key: []byte(key), Value: []byte("brief"), TimestampMs: 1,
		Headers: []record.Header{{Key: record.HeaderTTL, Value: []byte("1s")}},
	})
	if err != nil {
		return err
	}
	k := m.Client().Consumer()
	defer k.Close()
	if err := k.Assign(ctx, x.Topic, client.FromOffset(record.Offset(2*x.Pairs+1))); err != nil {
		return err
	}
	read, err := k.Poll(ctx)
	if err != nil {
		return err
	}
	if len(read) != 1 || string(read[0].Key) != key || read[0].Value != nil {
		return fmt.Errorf("%s ends with %+v, not with the marker of %s", x.Topic, read, key)
	}
	x.Pairs++
	return nil
}
