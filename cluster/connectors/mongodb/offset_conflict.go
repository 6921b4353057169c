package mongodb

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"
	"go.mongodb.org/mongo-driver/v2/mongo/readpref"

	"github.com/millstream-io/millstream/cluster/connectors/messages"
	"github.com/millstream-io/millstream/topology/connect"
)

// offsetID is an _id that is made of an offset, which another record may have had.
type offsetID string

// avoidConflicts adds the record's digest to each offsetID under which the collection has a different document. That document stays, so a
// retry decides the same.
func (s *sink) avoidConflicts(ctx context.Context, b *bulk, records []connect.Record) error {
	const unauthorized = 13
	models := map[string]int{}
	for i, index := range b.indexes {
		if raw := s.byOffset[records[index].Place]; raw != nil {
			models[raw.Lookup("_id").StringValue()] = i
		}
	}
	if len(models) == 0 || !messages.KeepsConflicts(s.task.Config) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, s.db.timeout)
	defer cancel()
	cursor, err := s.db.Collection(b.collection, options.Collection().SetReadPreference(readpref.Primary())).
		Find(ctx, bson.M{"_id": bson.M{"$in": slices.Collect(maps.Keys(models))}})
	if e, ok := errors.AsType[mongo.CommandError](err); ok && (e.Code == unauthorized || e.Name == "AtlasError") {
		s.losses.Add(s.task.Now(), "hidden "+b.collection, fmt.Sprintf("the user may not read collection %q, so a record replaces any "+
			"document that has the id of its offset: grant find, or set behavior.on.offset.conflict to replace", b.collection))
		return nil
	} else if err != nil {
		return err
	}
	defer func() { _ = cursor.Close(ctx) }()
	for cursor.Next(ctx) {
		id, _ := cursor.Current.Lookup("_id").StringValueOK()
		i, asked := models[id]
		if r := &records[b.indexes[i]]; asked && !bytes.Equal(cursor.Current, s.byOffset[r.Place]) {
			if b.models[i], err = s.modelOf(r, "~"+r.Digest); err != nil {
				return connect.Unfit(err)
			}
			s.losses.AddConflict(s.task, fmt.Sprintf("collection %q", b.collection))
		}
	}
	return cursor.Err()
}
