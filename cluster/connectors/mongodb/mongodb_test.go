package mongodb_test

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/millstream-io/millstream/cluster/connectors/mongodb"
	"github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/tests/servers"
	"github.com/millstream-io/millstream/tests/servers/mongoserver"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/connecttest"
	"github.com/millstream-io/millstream/topology/connect/data"
)

func TestMain(m *testing.M) {
	code := m.Run()
	servers.StopAll()
	os.Exit(code)
}

var source, sink = mongodb.Source(), mongodb.Sink()

type database struct {
	mongoserver.Database

	t *testing.T
}

func newDatabase(t *testing.T) database {
	t.Parallel()
	return database{mongoserver.New(t), t}
}

func (d database) task(p connect.Plugin, c connect.Config) connect.Task {
	all := connect.Config{"connection.uri": d.URI, "database": d.Name()}
	maps.Copy(all, c)
	return connecttest.Task(d.t, p, all)
}

func (d database) must(_ any, err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

func (d database) insert(collection string, texts ...string) {
	d.t.Helper()
	for _, text := range texts {
		var document bson.D
		d.must(nil, bson.UnmarshalExtJSON([]byte(text), false, &document))
		d.must(d.Collection(collection).InsertOne(d.t.Context(), document))
	}
}

func (d database) documents(collection string, canonical bool) (all string) {
	d.t.Helper()
	cursor, err := d.Collection(collection).Find(d.t.Context(), bson.D{}, options.Find().SetSort(bson.M{"_id": 1}))
	d.must(nil, err)
	for cursor.Next(d.t.Context()) {
		text, err := bson.MarshalExtJSON(cursor.Current, canonical, false)
		d.must(nil, err)
		all += string(text)
	}
	return all
}

// begin opens a source without a source offset, and acknowledges its first, before which it must give nothing.
func (d database) begin(c connect.Config) *connecttest.Reading {
	d.t.Helper()
	r := connecttest.Read(d.t, source, d.task(source, c), nil)
	first, err := r.Read(d.t.Context())
	second, _ := r.Read(d.t.Context())
	if err != nil || len(first) != 1 || first[0].Topic != "" || len(second) > 0 {
		d.t.Fatal(first, second, err)
	}
	d.must(nil, r.Acked(d.t.Context(), []connect.Position{first[0].Position}))
	return r
}

func (d database) write(c connect.Config, records ...connect.Record) error {
	d.t.Helper()
	s := sink.Sink(d.task(sink, c))
	defer func() { d.must(nil, s.Close()) }()
	d.must(nil, s.Open(d.t.Context(), nil))
	return s.Write(d.t.Context(), records)
}

func asJSON(v data.Value) string { return string(data.AppendJSON(nil, v)) }

func equal(t *testing.T, got, want string) {
	t.Helper()
	if got != want {
		t.Errorf("\n got %s\nwant %s", got, want)
	}
}

func comes(t *testing.T, r *connecttest.Reading, want ...string) {
	t.Helper()
	var got []string
	for _, next := range r.Next(len(want)) {
		c, _ := change.Of(next.Value)
		_, collection, _ := strings.Cut(next.Topic, ".")
		got = append(got, fmt.Sprint(collection, " ", c.Op, asJSON(next.Key), asJSON(c.After)))
	}
	equal(t, strings.Join(got, "\n"), strings.Join(want, "\n"))
}

// Goal: the copy continues where a task attempt has ended, also among ids of several types, and all that has changed meanwhile
// follows it.
// Method: a new task attempt within the copy, with changes between the two; another within the stream; a collection that is not
// named.
func TestSourceCopiesAndFollows(t *testing.T) {
	d := newDatabase(t)
	d.insert("a", `{"_id":1}`, `{"_id":2}`, `{"_id":"x"}`)
	d.insert("b", `{"_id":1}`)
	d.insert("other", `{"_id":1}`)
	c := connect.Config{"collection": "b,a"}
	r := d.begin(c)
	comes(t, r, `a r{"_id":1}{"_id":1}`, `a r{"_id":2}{"_id":2}`)
	d.must(d.Collection("a").DeleteOne(t.Context(), bson.M{"_id": 1}))
	d.insert("other", `{"_id":2}`)
	d.must(d.Collection("a").UpdateByID(t.Context(), 2, bson.M{"$set": bson.M{"v": 1.0}}))
	r = connecttest.Read(t, source, d.task(source, c), r.Positions)
	comes(t, r, `a r{"_id":"x"}{"_id":"x"}`, `b r{"_id":1}{"_id":1}`, `a d{"_id":1}null`)
	r = connecttest.Read(t, source, d.task(source, c), r.Positions) // between a deletion and its tombstone
	comes(t, r, `a d{"_id":1}null`, `a {"_id":1}null`, `a u{"_id":2}{"_id":2,"v":1.0}`)
	d.must(nil, d.Drop(t.Context()))
	d.insert("b", `{"_id":3}`)
	comes(t, r, `b c{"_id":3}{"_id":3}`)
}

// Goal: latest copies nothing, a stream outlives its collection, and a source offset before the oplog is fatal.
// Method: a collection that is dropped and recreated; the time in the token of an event is set back by years. The source's own
// token will not do: it may name a mere time, and a server whose oplog is whole rightly continues from any.
func TestSourceAtTheEdgesOfItsStream(t *testing.T) {
	d := newDatabase(t)
	d.insert("a", `{"_id":1}`)
	d.insert("b", `{"_id":1}`) // a stream begins with the last write
	c := connect.Config{"collection": "a", "startup.mode": "latest"}
	r := d.begin(c)
	d.must(nil, d.Collection("a").Drop(t.Context()))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	events, err := d.Watch(ctx, bson.A{bson.M{"$match": bson.M{"operationType": "insert"}}})
	d.must(nil, err)
	d.insert("a", `{"_id":2}`)
	comes(t, r, `a c{"_id":2}{"_id":2}`)
	if !events.Next(ctx) {
		t.Fatal(events.Err())
	}

	p := r.Positions[d.Name()]
	var note struct{ Token []byte }
	token, err := hex.DecodeString(events.Current.Lookup("_id", "_data").StringValue())
	d.must(nil, err)
	token[1] -= 8
	note.Token, _ = bson.Marshal(bson.M{"_data": strings.ToUpper(hex.EncodeToString(token))})
	old, _ := json.Marshal(note)
	for _, p.Note = range []string{string(old), "nonsense"} {
		s := source.Source(d.task(source, c))
		err := s.Open(ctx, connect.Resume{Positions: map[string]connect.Position{p.Where: p}})
		for err == nil {
			_, err = s.Read(ctx)
		}
		if d.must(nil, s.Close()); !errors.Is(err, connect.ErrFatal) {
			t.Errorf("%s: %v", p.Note, err)
		}
	}
}

// Goal: a document keeps its types from source to sink, and plain has what other systems read.
// Method: one document of many types, through the text of JSON, in each form.
func TestDocumentsKeepTheirTypes(t *testing.T) {
	d := newDatabase(t)
	d.insert("a", `{"_id":{"$oid":"0123456789abcdef01234567"},"n":1,"big":9007199254740993,"f":2.0,"nan":{"$numberDouble":"NaN"},`+
		`"d":{"$numberDecimal":"1.10"},"at":[{"$date":"2024-01-02T03:04:05.678Z"},{"$date":{"$numberLong":"-1000"}}],`+
		`"raw":{"$binary":{"base64":"AP8=","subType":"00"}},"in":{"a.b":null,"ü":{}}}`)
	for _, form := range []string{"relaxed", "canonical", "plain"} {
		got := d.begin(connect.Config{"collection": "a", "output.json": form, "publish.full.document.only": "true"}).Next(1)[0]
		if form == "plain" {
			equal(t, asJSON(got.Value), `{"_id":"0123456789abcdef01234567","n":1,"big":9007199254740993,"f":2.0,"nan":"NaN","d":1.10,`+
				`"at":["2024-01-02T03:04:05.678Z","1969-12-31T23:59:59Z"],"raw":"AP8=","in":{"a.b":null,"ü":{}}}`)
			continue
		}
		c := connect.Config{"collection": form}
		d.must(nil, d.write(c, parse(t, asJSON(got.Key)+" "+asJSON(got.Value))...))
		equal(t, d.documents(form, true), d.documents("a", true))
		d.must(nil, d.write(c, parse(t, asJSON(got.Key)+" null")...))
		equal(t, d.documents(form, true), "")
	}
}

// parse reads records of the topic t from lines of "KEY VALUE" in JSON.
func parse(t *testing.T, lines ...string) []connect.Record {
	t.Helper()
	records := make([]connect.Record, len(lines))
	for i, line := range lines {
		key, value, _ := strings.Cut(line, " ")
		r := connect.Record{Topic: "t", Place: connect.Place{Partition: connect.Partition{Topic: "t"}, Offset: record.Offset(i)}}
		var errs [2]error
		r.Key.Tree, errs[0] = data.ParseJSON([]byte(key))
		r.Value.Tree, errs[1] = data.ParseJSON([]byte(value))
		if records[i] = r; errors.Join(errs[:]...) != nil {
			t.Fatal(line, errs)
		}
	}
	return records
}

// Goal: the sink replaces, merges and deletes in order, the same when it does so again, and a key is never a query.
// Method: one batch of all kinds of records, twice; the other ways to make an _id; values with a schema.
func TestSinkWritesByID(t *testing.T) {
	d := newDatabase(t)
	batch := parse(t, `{"id":1} {"v":1,"old":1}`, `{"id":1} {"v":2,"long":"kept"}`, `null {"v":3,"_id":2}`, `"user" {"v":4}`,
		`{"id":1} {"op":"u","after":{"v":"$x","long":"`+change.Unavailable+`"}}`, `{"a":1,"b":2} {"op":"c","after":{}}`,
		`{"id":3} {}`, `{"id":3} {"op":"d","source":{}}`, `null {"_id":4}`, `4 null`, `null null`,
		`{"_id":{"$regularExpression":{"pattern":".","options":""}}} null`)
	for range 2 {
		d.must(nil, d.write(nil, batch...))
		equal(t, d.documents("t", false), `{"_id":1,"v":"$x","long":"kept"}{"_id":2,"v":3}{"_id":"t-0-3","v":4}{"_id":{"a":1,"b":2}}`)
	}
	batch = parse(t, `"k" {"_id":1}`, `"k" null`)
	d.must(nil, d.write(connect.Config{"collection": "${topic}1", "document.id": "key", "delete.enabled": "false"}, batch...))
	d.must(nil, d.write(connect.Config{"collection": "${topic}1", "document.id": "offset"}, batch...))
	equal(t, d.documents("t1", false), `{"_id":"k"}{"_id":"t-0-0"}`)

	batch[0].Value = data.Value{Schema: &data.Schema{Type: data.TypeStruct, Fields: []data.Field{
		{Name: "day", Schema: &data.Schema{Type: data.TypeInt32, Name: data.NameDays}},
		{Name: "doc", Schema: &data.Schema{Type: data.TypeString, Name: data.NameJSON}},
	}}, Tree: data.Object{{Name: "day", Value: int32(1)}, {Name: "doc", Value: "[1]"}}}
	d.must(nil, d.write(connect.Config{"collection": "t2"}, batch[0]))
	equal(t, d.documents("t2", false), `{"_id":"t-0-0","day":{"$date":"1970-01-02T00:00:00Z"},"doc":[1]}`)
}

// Goal: a record replaces no other record's document unless that is set, and a retry adds none. Method: three records have offset 0.
// Two are then written again in another form.
func TestSinkKeepsOtherDocuments(t *testing.T) {
	d := newDatabase(t)
	for _, n := range strings.Fields("1 1 2 2 3") {
		r := parse(t, `null {"n":`+n+`}`)[0]
		r.Digest = n
		d.must(nil, d.write(nil, r))
		d.must(nil, d.write(connect.Config{"collection": "u", "behavior.on.offset.conflict": "replace"}, r))
	}
	equal(t, d.documents("t", false), `{"_id":"t-0-0","n":1}{"_id":"t-0-0~2","n":2}{"_id":"t-0-0~3","n":3}`)
	equal(t, d.documents("u", false), `{"_id":"t-0-0","n":3}`)

	again := connecttest.Write(t, sink, d.task(sink, nil))
	for _, n := range strings.Fields("1 2") {
		r := parse(t, `null {"m":`+n+`}`)
		r[0].Digest = n
		again.Sink.(history.Rewriter).SentBefore(history.Ends{r[0].Place.Partition: 1})
		again.Put(r)
	}
	equal(t, d.documents("t", false), `{"_id":"t-0-0","m":1}{"_id":"t-0-0~2","m":2}{"_id":"t-0-0~3","n":3}`)
}

// Goal: a document that is rejected costs only itself, and the error does not show it.
// Method: faults that the sink finds and faults that the server finds, between good records.
func TestSinkRefusesSingleDocuments(t *testing.T) {
	d := newDatabase(t)
	d.must(nil, d.CreateCollection(t.Context(), "t", options.CreateCollection().SetValidator(bson.M{"bad": bson.M{"$exists": false}})))
	unique := mongo.IndexModel{Keys: bson.M{"u": 1}, Options: options.Index().SetUnique(true).SetSparse(true)}
	d.must(d.Collection("t").Indexes().CreateOne(t.Context(), unique))
	err := d.write(nil, parse(t, `null {"_id":0,"u":"private"}`, `null {"_id":1,"u":"private"}`, `null "private"`, `null {"_id":3}`,
		`null {"bad":"private"}`, `null {"_id":["private"]}`, `null {"v":{"$oid":"private"}}`, `null {"a\u0000":1}`,
		`null {"op":"t","source":{}}`, `null {"op":"u","after":{}}`, `{"_id":{"$ne":0}} null`, `null {"_id":{"$gt":0}}`,
		`null {"_id":12}`)...)
	refused, _ := errors.AsType[connect.Refused](err)
	var indexes []int
	for _, r := range refused {
		if indexes = append(indexes, r.Index); strings.Contains(r.Err.Error(), "private") {
			t.Error(r.Err)
		}
	}
	if !slices.Equal(indexes, []int{1, 2, 4, 5, 6, 7, 8, 9, 10, 11}) {
		t.Error(indexes, err)
	}
	equal(t, d.documents("t", false), `{"_id":0,"u":"private"}{"_id":3}{"_id":12}`)
}

// Goal: a URI names servers and nothing else, and no error shows its password.
// Method: a table.
func TestURIs(t *testing.T) {
	for uri, want := range map[string]string{
		"mongodb://u:hush@a:1,[::1]:2/admin?replicaSet=r&tls=true":    "[]",
		"mongodb+srv://u:hush@a.invalid/?retryWrites=true&w=majority": "[]",
		"mongodb://u:hush@a/?tlsCAFile=f":                             "tlsCAFile",
		"mongodb://u:hush@a/?tls=true;tlsCertificateKeyFile=f":        "tlsCertificateKeyFile",
		"mongodb://a/?tlsCA%46ile=f":                                  "not supported",
		"mongodb://a/?authMechanism=MONGODB-AWS":                      "only as",
		"mongodb://a/?authMechanismProperties=ENVIRONMENT:k8s":        "not supported",
		"mongodb://a/?w=0":                        "only as",
		"mongodb://u?appName=hush@a/?tlsCAFile=f": "is not a URI",
		"mongodb://%2Frun%2Fm.sock":               "is not a URI",
		"mongodb://u:hush%zz@a":                   "is not a URI",
		"http://u:hush@a":                         "is not a URI",
	} {
		c, _ := connect.Settle(sink.Keys, connect.Config{"connection.uri": uri, "database": "d"})
		if got := fmt.Sprint(sink.Validate(c)); !strings.Contains(got, want) || strings.Contains(got, "hush") {
			t.Errorf("%s: %s, want %q", uri, got, want)
		}
	}
}

// Goal: the server is reached over the task's Dial, by TCP, and with the user of the settings.
// Method: a name that only Dial knows, and that the driver takes for a socket; a right and a wrong password.
func TestConnectionsAreTheTasks(t *testing.T) {
	d := newDatabase(t)
	d.must(nil, d.RunCommand(t.Context(), bson.D{
		{Key: "createUser", Value: "u"}, {Key: "pwd", Value: "p@ss/"}, {Key: "roles", Value: bson.A{"read"}},
	}).Err())
	for password, problems := range map[string]int{"p@ss/": 0, "hush": 1} {
		task := d.task(source, connect.Config{"connection.user": "u", "connection.password": password,
			"connection.uri": "mongodb://db.sock/?directConnection=true&authSource=" + d.Name()})
		dial := task.Dial
		task.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
			if network != "tcp" || !strings.HasPrefix(address, "db.sock") {
				return nil, errors.New("another address")
			}
			return dial(ctx, network, strings.TrimPrefix(d.URI, "mongodb://"))
		}
		if got := source.Check(t.Context(), task); len(got) != problems || strings.Contains(fmt.Sprint(got), password) {
			t.Error(password, got)
		}
	}
}
