package mongodb

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/millstream-io/millstream/cluster/connectors/messages"
	"github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
)

const (
	batchBytes = 1 << 20
	idleWait   = 200 * time.Millisecond
)

// Source returns the plugin mongodb-source, which copies collections into topics and then captures their changes.
func Source() connect.Plugin {
	return connect.Plugin{
		Name: "mongodb-source", Doc: "Copies collections of MongoDB into topics, and then follows their changes.",
		Guarantee: connect.AtLeastOnce, Changes: true, Snapshots: true,
		Keys: append(connectionKeys(),
			connect.Key{Name: "collection", Type: connect.List, Doc: "the collections; all of the database if not set"},
			connect.Key{Name: "topic.prefix", Doc: "topics are named by this, a dot, and DATABASE.COLLECTION"},
			connect.Key{Name: "startup.mode", Default: "copy_existing", Choices: []string{"copy_existing", "latest"},
				Doc: "whether existing documents are copied first"},
			connect.Key{Name: "publish.full.document.only", Type: connect.Bool, Default: "false",
				Doc: "write the document instead of an envelope, and only a tombstone for a delete"},
			connect.Key{Name: "output.json", Default: "relaxed", Choices: []string{"relaxed", "canonical", "plain"},
				Doc: "the two forms of Extended JSON, or plain ids, dates, decimals and bytes"},
		),
		Validate: func(c connect.Config) []connect.Problem {
			problems := validateConnection(c)
			for _, name := range c.List("collection") {
				if err := checkCollection(name); err != nil {
					problems = append(problems, connect.Problem{Key: "collection", Message: err.Error()})
				}
			}
			return problems
		},
		Check: func(ctx context.Context, t connect.Task) []connect.Problem {
			s := &source{task: t}
			defer func() { _ = s.Close() }()
			if err := s.Open(ctx, connect.Resume{}); err != nil {
				return connect.Problemf(keyURI, "%v", err)
			}
			return nil
		},
		Writes: func(c connect.Config) (topics []string) {
			for _, name := range c.List("collection") {
				topics = append(topics, topicOf(c, name))
			}
			return topics
		},
		CheckOffset: checkOffset,
		Source:      func(t connect.Task) connect.Source { return &source{task: t} },
	}
}

func topicOf(c connect.Config, collection string) string {
	if prefix := c["topic.prefix"]; prefix != "" {
		return change.Topic(prefix, c["database"], collection)
	}
	return change.Topic(c["database"], collection)
}

// note is the Note of a source offset.
type note struct {
	progress
	Books collectionState `json:"books"`
	Read  lastRead        `json:"read"`
}

func (n *note) parse(text string) bool {
	return json.Unmarshal([]byte(text), n) == nil && bson.Raw(n.Token).Validate() == nil &&
		(n.Last == nil || bson.Raw(n.Last).Validate() == nil)
}

func checkOffset(_ connect.Config, was, to connect.Position) error {
	const instead = "set offsets that you saved earlier; or set them unchanged, resume the connector, and copy each collection again with " +
		"`millstream connect snapshot NAME DATABASE.COLLECTION --truncate`"
	if !new(note).parse(to.Note) {
		return errors.New(`"note" has no resume token: ` + instead)
	}
	return history.CheckCounted(was, to, instead)
}

// progress is how far the copy and the stream have got.
type progress struct {
	Token      []byte `json:"token"`                // of the stream, in BSON
	Copying    bool   `json:"copying,omitempty"`    // the stream waits at Token
	Collection string `json:"collection,omitempty"` // being copied; with Copying, those that sort before it are done
	Last       []byte `json:"last,omitempty"`       // {_id: …} of its last copied document
}

type source struct {
	task            connect.Task
	db              connection
	at              progress
	lastRead        lastRead
	count           uint64
	collectionState collectionState
	noted           []byte // collectionState as JSON; nil after a change
	losses          messages.Losses
	catchUp         catchUp

	offsetPending bool      // at has advanced without a record
	told          time.Time // when a source offset was last returned
	unsafe        bool      // the first source offset is not durable yet
	stream        *mongo.ChangeStream
	cursor        *mongo.Cursor
	waiting       []string // the collections that are still to be copied, the first by cursor
	requested     []string // the collections whose snapshot requests Open has taken
}

func (s *source) Open(ctx context.Context, from connect.Resume) error {
	if err := s.db.open(ctx, s.task); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, s.db.timeout)
	defer cancel()
	var n note
	p, resumes := from.Positions[s.db.Name()]
	if !resumes {
		if err := s.begin(ctx); err != nil {
			return err
		}
	} else if !n.parse(p.Note) {
		return connect.Fatal(errors.New("the source offset does not belong to mongodb-source: delete the connector's offsets to start over"))
	} else {
		s.count, s.at, s.collectionState, s.lastRead = p.At[0], n.progress, n.Books, n.Read
	}
	if err := s.compareNames(ctx); err != nil {
		return err
	}
	if err := s.verify(ctx, s.lastRead); err != nil {
		return err
	}
	if resumes && s.lastRead == (lastRead{}) { // as from release 0.3.0
		if err := s.noteWrite(ctx); err != nil {
			return err
		}
	}
	if s.takeRequests(!resumes && s.at.Copying); len(s.requested) > 0 {
		names, err := s.collections(ctx)
		if err != nil {
			return err
		}
		// A misspelled name may have the topic of a real collection, as a_b has that of "a b".
		s.requested = slices.DeleteFunc(s.requested, func(name string) bool {
			return !slices.Contains(names, name) && slices.ContainsFunc(names, func(n string) bool { return change.Topic(n) == change.Topic(name) })
		})
	}
	if s.at.Copying {
		return s.list(ctx)
	}
	return nil
}

func (s *source) Read(ctx context.Context) (records []connect.Record, err error) {
	ctx, cancel := context.WithTimeout(ctx, s.db.timeout)
	defer cancel()
	switch {
	case s.offsetPending:
		return []connect.Record{{Position: s.position()}}, nil
	case s.unsafe:
		return nil, backoff.Sleep(ctx, idleWait/10)
	case s.at.Copying || len(s.collectionState.Again) > 0:
		if records, err = s.copy(ctx); err != nil {
			return nil, fmt.Errorf("copy the collection %q: %w", s.at.Collection, err)
		}
		return records, nil
	}
	return s.follow(ctx)
}

func (s *source) Acked(_ context.Context, up []connect.Position) error {
	s.unsafe = s.unsafe && len(up) == 0
	return nil
}

func (s *source) position() connect.Position {
	if s.noted == nil {
		s.noted, _ = json.Marshal(s.collectionState) // no field can fail to marshal
	}
	at, _ := json.Marshal(struct {
		progress
		Read lastRead `json:"read,omitzero"`
	}{s.at, s.lastRead})
	s.count, s.offsetPending, s.told = s.count+1, false, s.task.Now()
	return connect.Position{Where: s.db.Name(), At: connect.Mark{s.count}, Note: string(at[:len(at)-1]) + `,"books":` + string(s.noted) + "}"}
}

// changeEvent is a change of one document or, for a truncation, of all.
type changeEvent struct {
	op, collection string
	key, document  bson.Raw
	time           time.Time
}

// add appends the records of a change. Only the last record has the source offset after it, to.
func (s *source) add(records []connect.Record, h changeEvent, to progress) []connect.Record {
	form := s.task.Config["output.json"]
	r := connect.Record{Topic: topicOf(s.task.Config, h.collection), Time: h.time}
	var before, after any
	if h.op == change.OpTruncate {
		r.Pinned = true // to partition 0, like the truncation of a table
	} else if r.Key.Tree, r.Bad = treeOf(h.key, form); h.op == change.OpDelete {
		before = r.Key.Tree
	} else if r.Bad == nil {
		after, r.Bad = treeOf(h.document, form)
	}
	switch {
	case r.Bad != nil:
		r.Key, r.Value = data.Bytes(append([]byte{}, h.key...)), data.Bytes(append([]byte{}, h.document...))
	case s.task.Config.Bool("publish.full.document.only"):
		r.Value.Tree = after
	default:
		r.Value.Tree = data.Object{
			{Name: "before", Value: before}, {Name: "after", Value: after},
			{Name: "source", Value: data.Object{
				{Name: "connector", Value: "mongodb"}, {Name: "name", Value: s.task.Connector}, {Name: "ts_ms", Value: h.time.UnixMilli()},
				{Name: "db", Value: s.db.Name()}, {Name: "collection", Value: h.collection},
			}},
			{Name: "op", Value: h.op}, {Name: "ts_ms", Value: s.task.Now().UnixMilli()},
		}
		if h.op == change.OpDelete {
			r.Position = s.position()
			records, r.Value = append(records, r), data.Value{}
		}
	}
	s.at = to
	r.Position = s.position()
	return append(records, r)
}

func (s *source) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), closeLimit)
	defer cancel()
	// The server times out the cursors that fail to close.
	if s.stream != nil {
		_ = s.stream.Close(ctx)
	}
	if s.cursor != nil {
		_ = s.cursor.Close(ctx)
	}
	s.stream, s.cursor = nil, nil
	return s.db.close()
}
