package mongodb

// A server accepts the resume token of an idle stream even if it has gone back to an earlier state, since that token is only a time. So
// the source offset also names writes that the topics depend on. A server that has lost them has nothing at their cluster times.

import (
	"context"
	"errors"
	"fmt"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/millstream-io/millstream/topology/connect"
)

const startOver = "delete the connector's offsets to copy all again; once it runs, `millstream connect snapshot NAME DATABASE.COLLECTION " +
	"--truncate` removes the documents that are gone"

var errWentBack = connect.Fatal(errors.New("the oplog no longer has a write that was read, so the database went back to an earlier " +
	"state, as after a restore: " + startOver))

// lastRead has the cluster times of those writes. Release 0.3.0 ignores and drops it.
type lastRead struct {
	Event bson.Timestamp `json:"event,omitzero"` // of the last change that became a record
	Write bson.Timestamp `json:"write,omitzero"` // of the server's last majority-committed write that a copy may have seen
}

// noteWrite follows each response of a copy, before its documents become records. The last write may be of any database, and an ordinary
// failover may roll it back unless a majority has it.
func (s *source) noteWrite(ctx context.Context) error {
	server, err := s.lastWrite(ctx)
	if at := server.LastWrite.Majority.TS; !at.IsZero() { // a server that has just started knows none
		s.lastRead.Write = at
	}
	return err
}

// verify returns errWentBack if the server has lost one of the writes.
func (s *source) verify(ctx context.Context, last lastRead) error {
	if last.Write.After(last.Event) {
		if err := s.verifyWrite(ctx, last.Write); err != nil {
			return err
		}
	}
	if last.Event.IsZero() {
		return nil
	}
	found, err := s.hasEvent(ctx, last.Event)
	if e, ok := errors.AsType[mongo.ServerError](err); ok && (e.HasErrorCode(historyLost) || e.HasErrorCode(streamFatal)) {
		return nil // the oplog begins after the event: either the server has had it, or it rejects the resume token too
	} else if err == nil && !found {
		return errWentBack
	}
	return explain(err)
}

// hasEvent needs no privilege beyond those of the stream.
func (s *source) hasEvent(ctx context.Context, at bson.Timestamp) (bool, error) {
	stream, err := s.openStream(ctx, options.ChangeStream().SetStartAtOperationTime(&at).SetBatchSize(1).SetMaxAwaitTime(idleWait))
	if err != nil {
		return false, err
	}
	defer func() { _ = stream.Close(ctx) }() // else the server closes it, later
	for ctx.Err() == nil {
		if stream.TryNext(ctx) {
			return timeOfEvent(stream.Current).Equal(at), nil
		}
		if reached, _ := timeOf(stream.ResumeToken()); reached.After(at) || stream.Err() != nil {
			return false, stream.Err()
		}
	}
	return false, ctx.Err()
}

// timeOfEvent returns the time by which the stream sorts an event, or zero if the server's tokens have another form.
func timeOfEvent(e bson.Raw) bson.Timestamp {
	token, _ := e.Lookup("_id").DocumentOK()
	at, _ := timeOf(token)
	return at
}

// verifyWrite reads the oplog itself, if the user may, because the write may be of any database.
func (s *source) verifyWrite(ctx context.Context, at bson.Timestamp) error {
	oplog := s.db.Client().Database("local").Collection("oplog.rs")
	err := oplog.FindOne(ctx, bson.M{"ts": at}).Err()
	if errors.Is(err, mongo.ErrNoDocuments) {
		var oldest struct{ TS bson.Timestamp }
		if err = oplog.FindOne(ctx, bson.D{}).Decode(&oldest); err == nil && oldest.TS.Before(at) {
			return errWentBack
		}
	}
	if err == nil || isDenied(err) {
		return nil
	}
	if server, failed := s.lastWrite(ctx); failed == nil && server.LastWrite.Applied.TS.IsZero() {
		return nil // it has become a shard, and mongos has no oplog
	}
	return fmt.Errorf("look for the last copied write in the oplog: %w", err)
}
