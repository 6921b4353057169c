package mongodb

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo/options"
	"go.mongodb.org/mongo-driver/v2/mongo/readpref"

	"github.com/millstream-io/millstream/cluster/connectors/messages"
	"github.com/millstream-io/millstream/topology/connect"
)

// offsetID is an _id that is made of an offset, which another record may have had.
type offsetID string

// avoidConflicts adds the record's digest to each offsetID under which the collection has another record's document. A record that may
// have been sent before replaces that document instead, unless it got the longer id then.
func (s *sink) avoidConflicts(ctx context.Context, b *bulk, records []connect.Record) error {
	if !messages.ChecksConflicts(s.task.Config) {
		return nil
	}
	plain, longer, renamed := map[string]int{}, map[string]int{}, map[int]bool{} // the numbers are indexes of b.models
	for i, index := range b.indexes {
		if raw := s.byOffset[records[index].Place]; raw != nil {
			plain[raw.Lookup("_id").StringValue()] = i
		}
	}
	err := s.find(ctx, b, plain, func(id string, stored bson.Raw) {
		if r := &records[b.indexes[plain[id]]]; !bytes.Equal(stored, s.byOffset[r.Place]) {
			longer[id+"~"+r.Digest] = plain[id]
		}
	})
	if err == nil {
		err = s.find(ctx, b, longer, func(id string, _ bson.Raw) { renamed[longer[id]] = true })
	}
	if err != nil {
		return err
	}
	for _, i := range longer {
		r := &records[b.indexes[i]]
		if !renamed[i] && s.MayReplace(s.task.Config, r.Place) {
			s.losses.AddReplaced(s.task, b.target())
			continue
		}
		if b.models[i], err = s.modelOf(r, "~"+r.Digest); err != nil {
			return connect.Unfit(err)
		}
		s.losses.AddConflict(s.task, b.target())
	}
	return nil
}

func (b *bulk) target() string { return fmt.Sprintf("collection %q", b.collection) }

// find visits the documents with some ids, or sets b.hidden.
func (s *sink) find(ctx context.Context, b *bulk, ids map[string]int, visit func(id string, stored bson.Raw)) error {
	if len(ids) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, s.db.timeout)
	defer cancel()
	cursor, err := s.db.Collection(b.collection, options.Collection().SetReadPreference(readpref.Primary())).
		Find(ctx, bson.M{"_id": bson.M{"$in": slices.Collect(maps.Keys(ids))}})
	if isDenied(err) {
		b.hidden = true
		return nil
	} else if err != nil {
		return err
	}
	defer func() { _ = cursor.Close(ctx) }()
	for cursor.Next(ctx) {
		id, _ := cursor.Current.Lookup("_id").StringValueOK()
		if _, asked := ids[id]; asked { // a collation may match others
			visit(id, cursor.Current)
		}
	}
	return cursor.Err()
}
