//go:build integration && linux

package matrix

import (
	"context"
	"errors"

	"github.com/nats-io/nats.go/jetstream"
)

var _ = addRow(row{
	name: "bucket", title: "Key-value buckets", group: overNATS, isStorage: true,
	passesBytes: true, isKeyed: true,
	new:       func(p *place) feature { return &bucket{natsClient{place: p}} },
	reactions: []reaction{onePartition},
})

// bucket has each item under its own key.
type bucket struct{ natsClient }

func (b *bucket) inputs() []string { return []string{"KV_" + b.name} }

func (b *bucket) createInputs() error {
	return b.createOverNATS(func(ctx context.Context, js jetstream.JetStream) error {
		_, err := js.CreateKeyValue(ctx, jetstream.KeyValueConfig{Bucket: b.name, TTL: retention})
		return err
	})
}

func (b *bucket) send(ctx context.Context, i item) error {
	kv, err := b.js.KeyValue(ctx, b.name)
	for _, value := range [][]byte{[]byte(draft), i.text()} {
		if err == nil {
			_, err = kv.Put(ctx, i.ownKey(), value)
		}
	}
	return err
}

func (b *bucket) read(ctx context.Context) (tally, error) {
	t := tally{}
	return t, b.asAdmin(func(js jetstream.JetStream) error {
		kv, err := js.KeyValue(ctx, b.name)
		if err != nil {
			return err
		}
		watcher, err := kv.WatchAll(ctx)
		if err != nil {
			return err
		}
		defer func() { _ = watcher.Stop() }()
		for entry := range watcher.Updates() { // it is closed when ctx ends
			if entry == nil { // after the stored values
				return nil
			}
			t.addItem(entry.Value())
		}
		return errors.Join(errors.New("the watcher has ended early"), ctx.Err())
	})
}
