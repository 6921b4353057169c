package mongodb

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/millstream-io/millstream/cluster/connectors/messages"
	"github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
)

const documentBytes = 16 << 20

// Sink returns the plugin mongodb-sink, which replaces and deletes documents by their _id.
func Sink() connect.Plugin {
	return connect.Plugin{
		Name: "mongodb-sink", Doc: "Replaces and deletes documents of MongoDB by their _id.",
		Guarantee: connect.AtLeastOnce,
		Keys: append(connectionKeys(),
			connect.Key{Name: "collection", Default: "${topic}", Doc: "the name of the collection, in which ${topic} is the topic"},
			connect.Key{Name: "document.id", Default: "auto", Choices: []string{"auto", "key", "offset"},
				Doc: "the source of _id; auto: the value's _id, else a key with fields, else topic, partition and offset"},
			connect.Key{Name: "delete.enabled", Type: connect.Bool, Default: "true", Doc: "false skips deletes, tombstones and truncations"},
			messages.OffsetConflictKey(),
		),
		Validate: func(c connect.Config) []connect.Problem {
			problems := validateConnection(c)
			if err := checkCollection(strings.ReplaceAll(c["collection"], "${topic}", "topic")); err != nil {
				problems = append(problems, connect.Problem{Key: "collection", Message: err.Error()})
			}
			return problems
		},
		Check: func(ctx context.Context, t connect.Task) []connect.Problem {
			var db connection
			defer func() { _ = db.close() }()
			if err := db.open(ctx, t); err != nil {
				return connect.Problemf(keyURI, "%v", err)
			}
			return nil
		},
		Sink: func(t connect.Task) connect.Sink { return &sink{task: t, byOffset: map[connect.Place]bson.Raw{}} },
	}
}

type sink struct {
	history.Branches
	messages.Rewrites
	task   connect.Task
	db     connection
	losses messages.Losses

	byOffset map[connect.Place]bson.Raw // the documents of this Write whose _id is made of their offset
}

func (s *sink) Open(ctx context.Context, _ []connect.Partition) error { return s.db.open(ctx, s.task) }

func (s *sink) Close() error { return s.db.close() }

func (s *sink) Warnings() []string { return s.losses.Warnings(s.task.Now()) }

// ReportTo implements history.Reporter.
func (s *sink) ReportTo(keep func(subject, warning string)) { s.losses.Keep = keep }

// bulk holds the writes of a batch for one collection.
type bulk struct {
	collection string
	hidden     bool // the user may not read the documents with the ids of offsets
	models     []mongo.WriteModel
	indexes    []int // of their records
}

func (s *sink) Write(ctx context.Context, records []connect.Record) error {
	var refused connect.Refused
	var bulks []*bulk
	clear(s.byOffset)
	for i := range records {
		name := strings.ReplaceAll(s.task.Config["collection"], "${topic}", records[i].Topic)
		model, err := s.modelOf(&records[i], "")
		if err = errors.Join(err, checkCollection(name)); err != nil {
			refused = append(refused, connect.Refusal{Index: i, Err: err})
		} else if model != nil {
			at := slices.IndexFunc(bulks, func(b *bulk) bool { return b.collection == name })
			if at < 0 {
				at, bulks = len(bulks), append(bulks, &bulk{collection: name})
			}
			bulks[at].models, bulks[at].indexes = append(bulks[at].models, model), append(bulks[at].indexes, i)
		}
	}
	for _, b := range bulks {
		if err := s.avoidConflicts(ctx, b, records); err != nil {
			return fmt.Errorf("look up ids in the collection %q: %w", b.collection, err)
		}
		more, err := s.send(ctx, b)
		if err != nil {
			return fmt.Errorf("write to the collection %q: %w", b.collection, err)
		}
		refused = append(refused, more...)
	}
	if refused == nil {
		return nil
	}
	slices.SortFunc(refused, func(a, b connect.Refusal) int { return a.Index - b.Index })
	return refused
}

const (
	misfit   = "a name or a value is not allowed"
	badID    = "its _id is not allowed"
	tooLarge = "it is too large, or nested too deeply"
	badIndex = "an index cannot take it"
)

// documentErrors maps the error codes that concern a document to texts of our own, since the server's messages reveal its values.
var documentErrors = map[int]string{
	2: misfit, 9: misfit, 14: misfit, 22: misfit, 52: misfit, 55: misfit, 56: misfit, 57: misfit, 53: badID, 54: badID,
	15: tooLarge, 10334: tooLarge, 17419: tooLarge, 17420: tooLarge, 171: badIndex, 16746: badIndex, 16755: badIndex, 16766: badIndex,
	17280: badIndex, 17261: badIndex, 17262: badIndex, 61: "it has no shard key", 66: "it would change a field that never changes",
	121: "it fails the validator of the collection", 11000: "another document has the same value in a unique index",
}

// send writes in order. The server stops at the first rejected document, so the rest is sent again.
func (s *sink) send(ctx context.Context, b *bulk) (refused connect.Refused, err error) {
	for from := 0; from < len(b.models); {
		bounded, cancel := context.WithTimeout(ctx, s.db.timeout)
		result, err := s.db.Collection(b.collection).BulkWrite(bounded, b.models[from:])
		cancel()
		if b.hidden && result != nil && result.ModifiedCount > 0 {
			s.losses.AddReplaced(s.task, b.target())
		}
		e, ok := errors.AsType[mongo.BulkWriteException](err)
		if !ok || len(e.WriteErrors) == 0 {
			return refused, err
		}
		first := e.WriteErrors[0]
		switch why := documentErrors[first.Code]; {
		case e.WriteConcernError != nil:
			return nil, e.WriteConcernError
		case why == "" || first.Index < 0 || first.Index >= len(b.models)-from:
			return nil, fmt.Errorf("the server answers with error %d: its log tells more", first.Code)
		default:
			from += first.Index + 1
			refused = append(refused, connect.Refusal{
				Index: b.indexes[from-1], Err: fmt.Errorf("the collection %q rejects the document: %s (error %d)", b.collection, why, first.Code),
			})
		}
	}
	return refused, nil
}

// modelOf returns nil for a record that changes nothing. suffix ends an _id that is made of an offset.
func (s *sink) modelOf(r *connect.Record, suffix string) (mongo.WriteModel, error) {
	c, _ := change.Of(r.Value)
	row, deleted := change.Row(r.Value)
	switch gone := deleted || c.Op == change.OpTruncate; {
	case gone && (!s.task.Config.Bool("delete.enabled") || s.task.Config["document.id"] == "offset"):
		return nil, nil
	case c.Op == change.OpTruncate:
		return nil, errors.New("the record says that its table was truncated, which partitions give no order for: " +
			"delete the documents from before it by hand, and then skip this record")
	case r.Value.Tree == nil && r.Key.Tree == nil:
		return nil, nil
	}
	row, partial := change.Available(row)
	converted, err := bsonOf(row)
	document, ok := converted.(bson.D)
	if err != nil {
		return nil, err
	} else if !ok && !deleted {
		return nil, errors.New("the value has no fields: check value.converter, or give it a name with the transform HoistField")
	}
	id, err := s.idOf(r, document, deleted || c.Op == change.OpUpdate)
	if err != nil {
		return nil, err
	} else if fields, _ := id.(bson.D); slices.ContainsFunc(fields, func(e bson.E) bool { return strings.HasPrefix(e.Key, "$") }) {
		return nil, errors.New("the _id has a field whose name begins with $, which MongoDB does not allow")
	}
	text, byOffset := id.(offsetID)
	if byOffset {
		id = string(text) + suffix
	}
	filter := bson.M{"_id": bson.M{"$eq": id}} // without $eq, a regular expression would be a query
	if deleted {
		return mongo.NewDeleteOneModel().SetFilter(filter), nil
	}
	raw, err := bson.Marshal(append(bson.D{{Key: "_id", Value: id}}, slices.DeleteFunc(document, isID)...))
	if byOffset {
		s.byOffset[r.Place] = raw
	}
	switch {
	case err != nil:
		return nil, errors.New("the value has no form in BSON")
	case len(raw) > documentBytes:
		return nil, errors.New("the document is larger than the 16 MB of MongoDB")
	case partial:
		merged := bson.M{"$mergeObjects": bson.A{"$$ROOT", bson.M{"$literal": bson.Raw(raw)}}}
		return mongo.NewUpdateOneModel().SetFilter(filter).SetUpdate(bson.A{bson.M{"$replaceWith": merged}}).SetUpsert(true), nil
	}
	return mongo.NewReplaceOneModel().SetFilter(filter).SetReplacement(bson.Raw(raw)).SetUpsert(true), nil
}

func isID(e bson.E) bool { return e.Key == "_id" }

// idOf makes an _id. existing says that the record is about a document that was written before.
func (s *sink) idOf(r *connect.Record, document bson.D, existing bool) (any, error) {
	mode := s.task.Config["document.id"]
	fields, structured := r.Key.Tree.(data.Object)
	if i := slices.IndexFunc(document, isID); mode == "auto" && i >= 0 && document[i].Value != nil {
		return document[i].Value, nil
	}
	switch {
	case mode == "offset", mode == "auto" && !structured && !existing:
		return offsetID(fmt.Sprintf("%s-%d-%d%s", r.Place.Topic, r.Place.Number, r.Place.Offset, s.Suffix(r.Place))), nil
	case r.Key.Tree == nil, mode == "auto" && !structured && r.Value.Tree != nil:
		return nil, errors.New("the record has no key to find a document by: check document.id and key.converter")
	case len(fields) == 1 && !wrappers[fields[0].Name]:
		return bsonOf(r.Key.Member(0))
	}
	return bsonOf(r.Key)
}
