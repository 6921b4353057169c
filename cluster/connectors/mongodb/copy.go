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

// collections returns the collections, sorted. Views and time series have no change events, and are omitted.
func (s *source) collections(ctx context.Context) ([]string, error) {
	names, err := s.db.ListCollectionNames(ctx, bson.M{"type": "collection"}, options.ListCollections().SetAuthorizedCollections(true))
	if err != nil {
		return nil, fmt.Errorf("list the collections: %w", err)
	}
	slices.Sort(names)
	return names, nil
}

// list finds the collections that the initial copy has not covered yet.
func (s *source) list(ctx context.Context) error {
	names, err := s.collections(ctx)
	s.waiting = slices.DeleteFunc(names, func(name string) bool { return name < s.at.Collection || !takes(s.collectionState.Named, name) })
	return err
}

// beginAgain begins or resumes the first of collectionState.Again.
func (s *source) beginAgain(ctx context.Context) ([]connect.Record, error) {
	next := &s.collectionState.Again[0]
	if !next.Truncate {
		names, err := s.collections(ctx)
		if slices.Contains(names, next.Collection) {
			s.waiting = []string{next.Collection}
		} else if err == nil {
			s.endAgain()
		}
		return nil, err
	}
	next.Truncate = false
	s.changed()
	var topic connect.TopicInfo
	if s.task.Topic != nil {
		topic, _ = s.task.Topic(topicOf(s.task.Config, next.Collection))
	}
	if topic.Compacted || s.task.Config.Bool("publish.full.document.only") { // a truncation is an envelope without a key
		s.markStale(next.Collection, hasLeftOver)
		return nil, nil
	}
	if s.collectionState.Stale[next.Collection] == hasLeftOver {
		delete(s.collectionState.Stale, next.Collection)
	}
	return s.add(nil, changeEvent{op: change.OpTruncate, collection: next.Collection, time: s.task.Now()}, s.at), nil
}

func (s *source) endAgain() {
	name := s.collectionState.Again[0].Collection
	if s.cancelCopy(name); s.collectionState.Stale[name] != hasLeftOver {
		delete(s.collectionState.Stale, name)
	}
}

// copy continues copying in the order of _id.
func (s *source) copy(ctx context.Context) (records []connect.Record, err error) {
	if len(s.waiting) == 0 && !s.at.Copying {
		return s.beginAgain(ctx)
	}
	if len(s.waiting) == 0 {
		s.at, s.offsetPending = progress{Token: s.at.Token}, true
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
		fetches := size == 0 || s.cursor.RemainingBatchLength() == 0
		more := s.cursor.Next(ctx)
		if fetches {
			if err := s.noteWrite(ctx); err != nil {
				return nil, err
			}
		}
		if !more {
			if err := s.cursor.Err(); err != nil {
				return nil, err
			}
			_ = s.cursor.Close(ctx) // it is at its end
			s.cursor, s.waiting = nil, s.waiting[1:]
			if !s.at.Copying {
				s.endAgain()
			}
			break
		}
		to := s.at
		if to.Last, err = bson.Marshal(bson.M{"_id": s.cursor.Current.Lookup("_id")}); err != nil {
			return nil, err
		} else if !bytes.Equal(to.Last, s.at.Last) {
			records = s.add(records, changeEvent{change.OpRead, to.Collection, to.Last, s.cursor.Current, s.task.Now()}, to)
		}
	}
	return records, nil
}
