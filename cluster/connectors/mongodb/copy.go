package mongodb

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
)

// list finds the collections that are not copied yet. Views and time series have no changes, and are left out.
func (s *source) list(ctx context.Context) error {
	names, err := s.db.ListCollectionNames(ctx, bson.M{"type": "collection"}, options.ListCollections().SetAuthorizedCollections(true))
	if err != nil {
		return fmt.Errorf("list the collections: %w", err)
	}
	wanted := s.task.Config.List("collection")
	s.waiting = slices.DeleteFunc(names, func(name string) bool {
		return name < s.at.Collection || wanted != nil && !slices.Contains(wanted, name) || isSystem(name)
	})
	slices.Sort(s.waiting)
	return nil
}

// copy reads on in the order of _id.
func (s *source) copy(ctx context.Context) (records []connect.Record, err error) {
	if len(s.waiting) == 0 {
		s.at, s.untold = progress{Token: s.at.Token}, true
		return nil, nil
	}
	if s.cursor == nil {
		if s.at.Collection != s.waiting[0] {
			s.at.Collection, s.at.Last = s.waiting[0], nil
		}
		o := options.Find().SetSort(bson.M{"_id": 1}).SetHint(bson.M{"_id": 1})
		if s.at.Last != nil {
			o.SetMin(bson.Raw(s.at.Last)) // $gt would find only ids of the same type
		}
		if s.cursor, err = s.db.latest(s.at.Collection).Find(ctx, bson.D{}, o); err != nil {
			return nil, err
		}
	}
	for size := 0; size < batchBytes; size += len(s.cursor.Current) {
		if !s.cursor.Next(ctx) {
			if err := s.cursor.Err(); err != nil {
				return nil, err
			}
			_ = s.cursor.Close(ctx) // it is at its end
			s.cursor, s.waiting = nil, s.waiting[1:]
			break
		}
		to := s.at
		if to.Last, err = bson.Marshal(bson.M{"_id": s.cursor.Current.Lookup("_id")}); err != nil {
			return nil, err
		} else if !bytes.Equal(to.Last, s.at.Last) {
			records = s.add(records, happening{change.OpRead, to.Collection, to.Last, s.cursor.Current, s.task.Now()}, to)
		}
	}
	return records, nil
}
