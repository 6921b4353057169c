package mongodb

// The source has caught up when its resume token has passed the time of the server's last write. The token also advances over the writes
// that the stream leaves out, so no marker is written.

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/millstream-io/millstream/cluster/internal/capturestate"
)

// goal is the server's last write at some time.
type goal struct {
	write   bson.Timestamp
	at      time.Time
	request uint64 // the flush request that it fulfils
}

// catchUp pursues one goal at a time, so that later ones cannot prolong the wait.
type catchUp struct {
	requested     uint64
	next, reached goal
}

// setGoal does so for a flush, and otherwise with each heartbeat.
func (s *source) setGoal(ctx context.Context) error {
	c, now := &s.catchUp, s.task.Now()
	if c.next != c.reached || c.requested == c.reached.request && now.Sub(c.reached.at) < heartbeat {
		return nil
	}
	server, err := s.lastWrite(ctx)
	if err != nil {
		return err
	}
	if c.next = (goal{server.LastWrite.Applied.TS, now, c.requested}); c.next.write.IsZero() {
		c.next.write.T = uint32(server.LocalTime.Unix()) + 1
	}
	return nil
}

// serverTimes has zero writes for mongos, which does not know those of its shards.
type serverTimes struct {
	LocalTime time.Time `bson:"localTime"`
	LastWrite struct {
		Applied  struct{ TS bson.Timestamp } `bson:"opTime"`
		Majority struct{ TS bson.Timestamp } `bson:"majorityOpTime"`
	} `bson:"lastWrite"`
}

func (s *source) lastWrite(ctx context.Context) (server serverTimes, _ error) {
	if err := s.db.RunCommand(ctx, bson.M{"isMaster": 1}).Decode(&server); err != nil {
		return server, fmt.Errorf("ask for the time of the last write: %w", err)
	}
	return server, nil
}

// pass takes the stream's token. The events of a transaction share their time, so an equal one counts only if the stream is idle.
func (c *catchUp) pass(token bson.Raw, idle bool) {
	if at, ok := timeOf(token); ok && (at.After(c.next.write) || idle && at.Equal(c.next.write)) {
		c.reached = c.next
	}
}

var (
	_ capturestate.Mirror   = (*source)(nil)
	_ capturestate.Refiller = (*source)(nil)
)

// Refilled implements capturestate.Refiller.
func (s *source) Refilled() (topics []string) {
	for _, name := range s.requested {
		topics = append(topics, topicOf(s.task.Config, name))
	}
	return topics
}

// Mirrored implements capturestate.Mirror. The first table stands for all collections.
func (s *source) Mirrored(requested uint64) *capturestate.Checkpoint {
	s.catchUp.requested = requested
	topics := func(collections ...string) (all []string) {
		if len(collections) == 0 || collections[0] == everything {
			return []string{topicOf(s.task.Config, "") + "*"}
		}
		for _, name := range collections {
			all = append(all, topicOf(s.task.Config, name))
		}
		return all
	}
	tables := []capturestate.SourceTable{{Topics: topics(s.task.Config.List("collection")...), Snapshot: s.at.Copying}}
	for _, r := range s.collectionState.Again {
		tables = append(tables, capturestate.SourceTable{Topics: topics(r.Collection), Snapshot: true})
	}
	for _, name := range slices.Sorted(maps.Keys(s.collectionState.Stale)) {
		if warnings := s.addWarnings(nil, name); warnings != nil {
			tables = append(tables, capturestate.SourceTable{Topics: topics(name), Warnings: warnings})
		}
	}
	return &capturestate.Checkpoint{Tables: tables, CompleteAt: s.catchUp.reached.at, Flushed: s.catchUp.reached.request}
}
