//go:build integration

package connect

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/servers"
)

var releasedBinary = flag.String("released", "", "the program of 0.3.0 for TestReleasedViews, which otherwise builds it")

const kindsRows = 12 // no type has more values

// releasedViews is one database under three nodes with the same connectors and script.
type releasedViews struct {
	t     *testing.T
	db    *servers.Session
	types []typed

	reference viewsPipeline // stays with the release
	upgraded  viewsPipeline // begins with the release
	fresh     viewsPipeline // begins with this build

	script, views []string
}

// Goal: what 0.3.0 has stored goes on with its state and types, and consumers of change events and of views read what they did, also
// from a view that is made anew. Method: compare with a node that stays at 0.3.0, on all types, in JSON and Avro.
func TestReleasedViews(t *testing.T) {
	release := *releasedBinary
	if release == "" {
		release = harness.EarlierProgram(t, "6a023fc3", "./cmd/millstream-full")
	}
	for _, s := range onBoth {
		t.Run(s.name, func(t *testing.T) {
			r := newReleasedViews(t, s, release)
			r.upgrade()
			r.insert(100)
			r.db.Rows(t, "UPDATE kinds SET id = id + 200 WHERE id % 3 = 0; DELETE FROM kinds WHERE id < 4")
			r.compareViews("after changes")
			r.compareEvents()
			r.truncate()
		})
	}
}

func newReleasedViews(t *testing.T, s system, release string) *releasedViews {
	from := s.database(t)
	r := &releasedViews{t: t, db: from.Session(t), types: comparedTypes(s, false)}
	for i, k := range r.types { // the release cannot read these
		r.types[i].values = slices.DeleteFunc(k.values, func(v string) bool { return strings.Contains(v, "infinity") })
	}
	r.db.Rows(t, s.typesSetup()+kindsTable(r.types))
	r.insert(0)
	// No view reads the table extremes, which also has the unreadable values.
	r.db.Rows(t, strings.ReplaceAll(kindsTable(r.types)+";"+rowsOfKinds(comparedTypes(s, true), 0), "kinds", "extremes"))
	keys := r.columns(s.either("char(4)|citext|mood|uuid|inet|money|interval|timestamp|timestamptz|time|real|numeric",
		"char(4)|varchar(12)|enum('ok', 'so, so', 'bad')|uuid|inet4|datetime(6)|time(6)|float|decimal(9,3)"))
	r.db.Rows(t, "CREATE TABLE keyed AS SELECT id, "+keys+" FROM kinds WHERE id > 0; ALTER TABLE keyed ADD PRIMARY KEY (id, "+keys+")")
	start := func(program string) viewsPipeline {
		address := harness.FreeAddress(t)
		p := viewsPipeline{newWorldOf(t, program, "--postgres-listen", address).newPipeline(t, s, from), address}
		if r.script == nil {
			r.writeScript(p.space, keys)
		}
		for _, f := range []string{"json", "avro"} {
			p.create(t, p.source.with(fmt.Sprintf("name=%s%s topic.prefix=%[2]s key.converter=%[2]s value.converter=%[2]s", p.to.Name, f)))
			await(t, func() bool { return p.count(f+"."+p.space+".kinds") > kindsRows }, "the snapshot")
			if f == "json" {
				p.run("SELECT id FROM kinds") // declares it, while one connector captures it
			}
		}
		for _, statement := range r.script {
			p.run(statement)
		}
		p.run(insertVisit)
		return p
	}
	r.reference, r.upgraded, r.fresh = start(release), start(release), start(harness.Binary(t))
	return r
}

const insertVisit = "INSERT INTO visits VALUES ('ab', '2024-01-31 10:15:00.125', 0.1, '10:15:00.5')"

// columns lists those of some types, which are separated by |.
func (r *releasedViews) columns(types string) string {
	var all []string
	for name := range strings.SplitSeq(types, "|") {
		all = append(all, fmt.Sprint("c", slices.IndexFunc(r.types, func(k typed) bool { return k.name == name })))
	}
	return strings.Join(all, ", ")
}

func (r *releasedViews) writeScript(space, keys string) {
	r.script = []string{
		"CREATE OR REPLACE TABLE declared WITH (KAFKA_TOPIC = 'avro." + space + ".kinds', FORMAT = 'DEBEZIUM')",
		"CREATE OR REPLACE STREAM visits (code char(4), at timestamp, share real, opens time)",
	}
	for _, f := range []string{"json", "avro"} {
		for _, v := range [][2]string{
			{"whole", "SELECT * FROM kinds WHERE public.kinds.id >= 0"},
			{"joined", "SELECT d.* FROM declared d JOIN kinds k ON k.id = d.id"},
			{"grouped", "SELECT id, " + keys + ", count(*) AS n FROM whole_" + f + " GROUP BY id, " + keys},
			{"grouped_doc", fmt.Sprintf("SELECT id + 0 AS id, %s, %s FROM kinds GROUP BY 1, %[1]s, %[2]s", keys, r.columns("json"))},
			{"nested", "SELECT id, " + r.columns("json") + " -> 'a' -> 0 AS part FROM kinds"},
			{"visited", "SELECT code, at, max(share) AS share, min(opens) AS opens, count(*) AS n FROM visits GROUP BY code, at"},
		} {
			r.views = append(r.views, v[0]+"_"+f)
			r.script = append(r.script, fmt.Sprintf("CREATE OR REPLACE MATERIALIZED VIEW %s_%s WITH (FORMAT = '%[2]s') AS %s", v[0], f, v[1]))
		}
	}
}

// rowsOfKinds inserts a row of NULLs, and then each value at least once.
func rowsOfKinds(types []typed, from int) string {
	text := fmt.Sprintf("INSERT INTO kinds (id) VALUES (%d)", from)
	for i := range kindsRows {
		text += fmt.Sprint("; INSERT INTO kinds VALUES (", from+1+i)
		for _, k := range types {
			text += ", " + k.values[i%len(k.values)]
		}
		text += ")"
	}
	return text
}

func (r *releasedViews) insert(from int) { r.db.Rows(r.t, rowsOfKinds(r.types, from)) }

// awaitRelease stands in for FLUSH. Each change of the test adds or removes an id.
func (r *releasedViews) awaitRelease(p viewsPipeline, visits int) {
	for _, v := range r.views {
		if strings.HasPrefix(v, "visited") {
			p.awaitEqual("SELECT n FROM "+v, fmt.Sprint("SELECT ", visits))
		} else {
			p.awaitEqual("SELECT id FROM "+v, "SELECT id FROM kinds")
		}
	}
}

// upgrade shows that no view is built again, even by its script: none writes a record, and deleted visits stay counted.
func (r *releasedViews) upgrade() {
	p := r.upgraded
	r.awaitRelease(p, 1)
	written := func() (all []string) {
		for _, v := range r.views {
			for _, record := range p.committed(v) {
				all = append(all, fmt.Sprint(v, record.Partition, record.Offset, record.Timestamp.UnixMilli()))
			}
		}
		return slices.Sorted(slices.Values(all))
	}
	before := written()
	ends, err := p.admin.ListEndOffsets(r.t.Context(), "visits")
	succeed(r.t, err)
	deleted, err := p.admin.DeleteRecords(r.t.Context(), ends.Offsets())
	succeed(r.t, err)
	succeed(r.t, deleted.Error())
	p.node.Kill()
	p.binary = harness.Binary(r.t)
	p.start()
	for _, statement := range slices.Concat([]string{"FLUSH"}, r.script, []string{"FLUSH"}) {
		if got := p.ask(statement); falseWarnings(got) != nil {
			r.t.Errorf("%s: %q", statement, got.problems)
		}
	}
	if after := written(); !slices.Equal(before, after) {
		r.t.Errorf("the views had %d records, and have %d others after the upgrade", len(before), len(after))
	}
	for _, node := range []viewsPipeline{r.reference, p, r.fresh} {
		node.run(insertVisit)
	}
}

// trueWarning matches what a repeated declaration is told, and a statement that names a table of both connectors.
var trueWarning = regexp.MustCompile(`^times of .* as they were declared first|^kinds is ambiguous`)

func falseWarnings(r reply) (all []string) {
	for _, text := range r.problems {
		if !trueWarning.MatchString(text) {
			all = append(all, text)
		}
	}
	return all
}

func (r *releasedViews) compareViews(when string) {
	r.awaitRelease(r.reference, 2)
	for name, p := range map[string]viewsPipeline{"upgraded": r.upgraded, "fresh": r.fresh} {
		succeed(r.t, p.flush())
		for _, v := range r.views {
			r.same(fmt.Sprintf("%s, the %s topic %s", when, name, v), r.reference.consume(v, true), p.consume(v, true))
		}
	}
	r.fresh.answersExactly("SELECT * FROM whole_json", "SELECT * FROM kinds")
	r.fresh.answersExactly("SELECT * FROM joined_avro", "SELECT * FROM kinds")
	for _, name := range append([]string{"kinds", "declared"}, r.views...) {
		want, got := r.reference.ask("SELECT * FROM "+name), r.upgraded.ask("SELECT * FROM "+name)
		compares := strings.HasPrefix(name, "grouped") // by columns that lack their database's types
		if why := rowsDiffer(want.rows, got.rows); why != "" || falseWarnings(got) != nil || compares != (got.typeWarnings != nil) {
			r.t.Errorf("%s, %s: %s %q %q", when, name, why, got.problems, got.typeWarnings)
		}
		if !slices.Equal(want.fields, got.fields) {
			r.t.Errorf("%s, %s has the columns %v, not %v", when, name, got.fields, want.fields)
		}
	}
}

func (r *releasedViews) compareEvents() {
	for _, prefix := range []string{"json", "avro"} {
		for _, table := range []string{"kinds", "extremes", "keyed"} {
			topic := prefix + "." + r.fresh.space + "." + table
			await(r.t, func() bool { return len(r.reference.committed(topic)) >= len(r.fresh.committed(topic)) }, "the events of %s", topic)
			want := r.reference.consume(topic, false)
			r.same("the upgraded topic "+topic, want, r.upgraded.consume(topic, false))
			r.same("the fresh topic "+topic, want, r.fresh.consume(topic, false))
		}
	}
}

// truncate empties views whose state the release wrote, and brings the rows back. The release cannot follow that, so it is left behind.
func (r *releasedViews) truncate() {
	for _, f := range []string{"json", "avro"} {
		r.reference.connect("stop", r.reference.to.Name+f)
	}
	r.reference.node.Stop() // so that their tasks have ended
	r.reference.start()
	r.db.Rows(r.t, "CREATE TEMPORARY TABLE saved AS SELECT * FROM kinds; TRUNCATE kinds")
	succeed(r.t, r.upgraded.flush())
	for _, v := range r.views {
		if !strings.HasPrefix(v, "visited") {
			if got := r.upgraded.ask("SELECT id FROM " + v); len(got.rows) > 0 || got.problems != nil {
				r.t.Errorf("%s after TRUNCATE: %q %q", v, got.rows, got.problems)
			}
			if left := r.upgraded.consume(v, true); len(left) > 0 {
				r.t.Errorf("a consumer of %s keeps %d fields after TRUNCATE", v, len(left))
			}
		}
	}
	r.db.Rows(r.t, "INSERT INTO kinds SELECT * FROM saved")
	r.compareViews("after TRUNCATE")
}

// same reports the first difference of each field.
func (r *releasedViews) same(what string, want, got map[[2]string]string) {
	if len(want) == 0 || len(got) != len(want) {
		r.t.Errorf("%s has %d fields, and the release %d", what, len(got), len(want))
	}
	reported := map[string]bool{}
	for at, value := range want {
		if other := got[at]; other != value && !reported[at[1]] {
			reported[at[1]] = true
			from := 0
			for from+60 < min(len(value), len(other)) && value[:from+60] == other[:from+60] {
				from++
			}
			r.t.Errorf("%s, %s: %.150s, not %.150s", what, at, other[from:], value[from:])
		}
	}
}

// committed returns the records of a topic at rest, as a consumer with read_committed gets them.
func (w *world) committed(topic string) (all []*kgo.Record) {
	ctx, cancel := context.WithTimeout(w.t.Context(), timeLimit)
	defer cancel()
	ends, err := w.admin.ListEndOffsets(ctx, topic)
	succeed(w.t, err)
	c := w.client(w.t, kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords())
	defer c.Close()
	left := ends[topic]
	for maps.DeleteFunc(left, func(_ int32, end kadm.ListedOffset) bool { return end.Offset <= 0 }); len(left) > 0; {
		for _, r := range c.PollFetches(ctx).Records() {
			if !r.Attrs.IsControl() {
				all = append(all, r)
			}
			if r.Offset+1 >= left[r.Partition].Offset {
				delete(left, r.Partition)
			}
		}
		succeed(w.t, ctx.Err())
	}
	return all
}

// ofTheMoment matches the fields of a change event that depend on when it was read.
var ofTheMoment = regexp.MustCompile(`\.ts_[mun]s$|\.source\.(lsn|sequence|txId|pos|gtid|version)$`)

// consume returns a topic's fields by record and path: of the latest record for each key, or else of all, with their keys' bytes.
func (w *world) consume(topic string, latest bool) map[[2]string]string {
	records, schemas, all := w.committed(topic), map[uint32]string{}, map[[2]string]string{}
	last, versions := map[string]*kgo.Record{}, map[string]int{}
	for _, r := range records {
		last[fmt.Sprintf("%d %x", r.Partition, r.Key)] = r
	}
	for _, r := range records {
		if latest && (last[fmt.Sprintf("%d %x", r.Partition, r.Key)] != r || r.Value == nil) {
			continue
		}
		fields := map[string]string{}
		w.decodeFields(fields, "key", r.Key, schemas)
		w.decodeFields(fields, "value", r.Value, schemas)
		if latest && fields["key._micros"] != "" { // finer times travel beside the fields
			delete(fields, "key._micros")
		} else if !latest && r.Key[0] != 0 {
			fields["key"] = fmt.Sprint(r.Partition, string(r.Key))
		}
		id := fields["value.id"]
		if !latest {
			id = fields["key.id"]
		}
		versions[id]++
		for path, value := range fields {
			if ofTheMoment.MatchString(path) {
				value = "present"
			}
			if path != "key schema._micros" {
				all[[2]string{fmt.Sprintf("id %s #%d", id, versions[id]), path}] = value
			}
		}
	}
	return all
}

// decodeFields adds the fields of JSON as they are written, or those of Avro with their schemas.
func (w *world) decodeFields(fields map[string]string, path string, b []byte, schemas map[uint32]string) {
	if len(b) == 0 || b[0] != 0 {
		var members map[string]json.RawMessage
		if json.Unmarshal(b, &members) != nil || len(members) == 0 {
			compact, _ := json.Marshal(json.RawMessage(b)) // without white space
			fields[path] = cmp.Or(string(compact), string(b))
		}
		for name, member := range members {
			w.decodeFields(fields, path+"."+name, member, nil)
		}
		return
	}
	id := binary.BigEndian.Uint32(b[1:])
	if schemas[id] == "" {
		_, text := w.call("GET", fmt.Sprintf("/schemas/ids/%d/schema", id), nil)
		schemas[id] = string(text)
	}
	schema, err := avro.Parse(schemas[id])
	succeed(w.t, err)
	var tree any
	rest, err := schema.Decode(b[5:], &tree)
	succeed(w.t, err)
	var record struct {
		Name, Namespace string
		Fields          []map[string]any
	}
	if fields[path+" schema"] = schemas[id]; json.Unmarshal([]byte(schemas[id]), &record) == nil {
		fields[path+" schema"] = record.Namespace + "." + record.Name
	}
	for i, f := range record.Fields {
		fields[fmt.Sprint(path, " schema.", f["name"])] = fmt.Sprint(i, f)
	}
	fields[path+" rest"] = fmt.Sprintf("%x", rest)
	flattenFields(fields, path, tree)
}

func flattenFields(fields map[string]string, path string, tree any) {
	members, _ := tree.(map[string]any)
	if len(members) == 0 {
		fields[path] = fmt.Sprint(tree)
	}
	for name, member := range members {
		flattenFields(fields, path+"."+name, member)
	}
}
