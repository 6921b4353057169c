//go:build integration && linux

package matrix

import (
	"bytes"
	"context"
	"errors"
	"strings"

	"github.com/nats-io/nats.go/jetstream"
)

var _ = addRow(row{
	name: "objects", title: "Object stores", group: overNATS, isStorage: true,
	passesBytes: true, isKeyed: true,
	new:       func(p *place) feature { return &objects{natsClient{place: p}} },
	reactions: []reaction{onePartition},
})

// objects has each item in an object of several chunks, whose digest the client verifies.
type objects struct{ natsClient }

// fetchEvery spares a consumer for each object: the others have their item in the listing too.
const fetchEvery = 16

func (o *objects) inputs() []string { return []string{"OBJ_" + o.name} }

func (o *objects) createInputs() error {
	return o.createOverNATS(func(ctx context.Context, js jetstream.JetStream) error {
		_, err := js.CreateObjectStore(ctx, jetstream.ObjectStoreConfig{Bucket: o.name, TTL: retention})
		return err
	})
}

func (o *objects) send(ctx context.Context, i item) error {
	store, err := o.js.ObjectStore(ctx, o.name)
	object := jetstream.ObjectMeta{Name: i.ownKey(), Opts: &jetstream.ObjectMetaOptions{ChunkSize: 24}}
	if i.ID%fetchEvery > 0 {
		object.Description = string(i.text())
	} else if err == nil {
		_, err = store.Put(ctx, object, strings.NewReader(draft))
	}
	if err == nil {
		_, err = store.Put(ctx, object, bytes.NewReader(i.text()))
	}
	return err
}

func (o *objects) read(ctx context.Context) (tally, error) {
	t := tally{}
	return t, o.asAdmin(func(js jetstream.JetStream) error {
		store, err := js.ObjectStore(ctx, o.name)
		if err != nil {
			return err
		}
		listed, err := store.List(ctx)
		if err != nil && !errors.Is(err, jetstream.ErrNoObjectsFound) {
			return err
		}
		for _, object := range listed {
			if object.Description != "" {
				t.addItem([]byte(object.Description))
				continue
			}
			content, err := store.GetBytes(ctx, object.Name)
			if err != nil {
				return err
			}
			t.addItem(content)
		}
		return nil
	})
}
