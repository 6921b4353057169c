package mongodb

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
)

// heartbeat is how often the source offset of an idle stream advances, so that it stays within the oplog.
const heartbeat = 5 * time.Second

// Codes of the server.
const (
	invalidResumeToken = 260
	streamFatal        = 280
	historyLost        = 286
	noReplicaSet       = 40573
)

var operations = map[string]string{
	"insert": change.OpCreate, "update": change.OpUpdate, "replace": change.OpUpdate, "delete": change.OpDelete,
}

func isSystem(collection string) bool { return strings.HasPrefix(collection, "system.") }

func (s *source) watch(ctx context.Context) (err error) {
	o := options.ChangeStream().SetFullDocument(options.UpdateLookup).SetMaxAwaitTime(idleWait)
	if at, ok := timeOf(s.at.Token); ok && bytes.Equal(s.at.Token, s.collectionState.ByTime) {
		o.SetStartAtOperationTime(&at)
	} else if s.at.Token != nil {
		o.SetStartAfter(bson.Raw(s.at.Token)) // unlike resumeAfter, also after the end of a stream
	}
	s.stream, err = s.openStream(ctx, o)
	return explain(err)
}

func (s *source) openStream(ctx context.Context, o *options.ChangeStreamOptionsBuilder) (*mongo.ChangeStream, error) {
	pipeline := bson.A{bson.M{"$unset": "updateDescription"}} // with it, an event may be larger than a document can be
	watch, wanted := s.db.Watch, s.task.Config.List("collection")
	if len(wanted) == 1 { // needs no privilege on the whole database
		watch = s.db.Collection(wanted[0]).Watch
	} else if wanted != nil {
		named := bson.M{"$in": wanted}
		either := bson.A{bson.M{"ns.coll": named}, bson.M{"to.coll": named}, bson.M{"operationType": "invalidate"}}
		pipeline = append(bson.A{bson.M{"$match": bson.M{"$or": either}}}, pipeline...)
	}
	return watch(ctx, pipeline, o)
}

// timeOf reads the cluster time with which a token begins, after the byte for its type.
func timeOf(token bson.Raw) (at bson.Timestamp, ok bool) {
	text, _ := token.Lookup("_data").StringValueOK()
	_, err := fmt.Sscanf(text, "82%8x%8x", &at.T, &at.I)
	return at, err == nil
}

func explain(err error) error {
	e, ok := errors.AsType[mongo.ServerError](err)
	switch {
	case err == nil:
		return nil
	case ok && (e.HasErrorCode(historyLost) || e.HasErrorCode(streamFatal) || e.HasErrorCode(invalidResumeToken)):
		return connect.Fatal(fmt.Errorf("the oplog does not have the connector's source offset, so changes would be missing: "+
			"%s (error %v)", startOver, e.ErrorCodes()))
	case ok && e.HasErrorCode(noReplicaSet):
		return errors.New("the server is no replica set, so it has no change stream: start it with --replSet, and run rs.initiate()")
	}
	return fmt.Errorf("follow the changes: %w", err)
}

// begin finds the current position of the stream.
func (s *source) begin(ctx context.Context) error {
	if err := s.watch(ctx); err != nil {
		return err
	}
	if s.stream.ResumeToken() == nil { // an event arrived at once, and counts as preceding the start
		s.stream.TryNext(ctx)
	}
	s.at.Token = bytes.Clone(s.stream.ResumeToken())
	if s.at.Token == nil {
		return explain(cmp.Or(s.stream.Err(), errors.New("the server does not tell the place of the stream")))
	}
	s.at.Copying, s.offsetPending, s.unsafe = s.task.Config["startup.mode"] != "latest", true, !s.task.Preview
	s.endStream(ctx) // the server would time it out during a long copy
	return nil
}

func (s *source) endStream(ctx context.Context) {
	_ = s.stream.Close(ctx) // else the server closes it, later
	s.stream = nil
}

func (s *source) follow(ctx context.Context) (records []connect.Record, err error) {
	if s.stream == nil {
		if err := s.watch(ctx); err != nil {
			return nil, err
		}
	}
	if err := s.setGoal(ctx); err != nil {
		return nil, err
	}
	size, cursor, last := 0, s.stream.ID(), s.lastRead
	for size < batchBytes && (size == 0 || s.stream.RemainingBatchLength() > 0) && s.stream.TryNext(ctx) {
		size += len(s.stream.Current)
		records = s.event(records, s.stream.Current)
	}
	if err := s.stream.Err(); err != nil {
		return nil, explain(err)
	}
	if s.stream.ID() != cursor { // the driver resumes by itself, also on a server that has restarted
		if err := s.verify(ctx, last); err != nil {
			return nil, err
		}
	}
	if token := s.stream.ResumeToken(); token != nil && !bytes.Equal(token, s.at.Token) {
		s.at.Token = bytes.Clone(token)
		s.offsetPending = s.offsetPending || s.task.Now().Sub(s.told) >= heartbeat
	}
	s.catchUp.pass(s.at.Token, size == 0)
	if s.collectionState.ByTime != nil && !bytes.Equal(s.collectionState.ByTime, s.at.Token) {
		s.collectionState.ByTime = nil
		s.changed()
	}
	if s.stream.ID() == 0 && s.stream.RemainingBatchLength() == 0 { // its collection or database was dropped, and may come again
		s.endStream(ctx)
	}
	return records, nil
}

func (s *source) event(records []connect.Record, e bson.Raw) []connect.Record {
	kind, _ := e.Lookup("operationType").StringValueOK()
	h := changeEvent{op: operations[kind]}
	h.collection, _ = e.Lookup("ns", "coll").StringValueOK()
	h.document, _ = e.Lookup("fullDocument").DocumentOK()
	switch {
	case kind == "drop" || kind == "rename":
		s.notice(kind, e)
		return records
	case strings.HasPrefix(h.collection, "tmp") && temporary.MatchString(h.collection): // its rename is warned of
		return records
	case h.op == "" || h.op != change.OpDelete && h.document == nil: // it has been deleted since, which a later event reports
		return records
	}
	// The key of a sharded collection has more than _id, and that of a copied document has not.
	h.key, _ = bson.Marshal(bson.M{"_id": e.Lookup("documentKey", "_id")}) // without one, the record is Bad
	seconds, _, _ := e.Lookup("clusterTime").TimestampOK()
	h.time = time.Unix(int64(seconds), 0)
	if e.Lookup("wallTime").Type == bson.TypeDateTime {
		h.time = e.Lookup("wallTime").Time()
	}
	s.lastRead.Event = timeOfEvent(e)
	return s.add(records, h, progress{Token: bytes.Clone(s.stream.ResumeToken())})
}
