package dataflow_test

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/sql/batch"
	"github.com/millstream-io/millstream/topology/sql/batch/batchtest"
	"github.com/millstream-io/millstream/topology/sql/bind"
	"github.com/millstream-io/millstream/topology/sql/dataflow"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/pgtext"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
	"github.com/millstream-io/millstream/topology/topologytest"
)

const shopSchema = `
	CREATE TABLE orders (id BIGINT PRIMARY KEY, customer BIGINT, amount BIGINT, note VARCHAR);
	CREATE TABLE customers (id BIGINT PRIMARY KEY, region BIGINT, credit BIGINT, name VARCHAR) WITH (KEY_FORMAT = 'JSON');
	CREATE STREAM visits (page BIGINT, customer BIGINT, seconds BIGINT, agent VARCHAR);
	CREATE STREAM clicks (page BIGINT, customer BIGINT, seconds BIGINT, agent VARCHAR);`

var layouts = []int{dataflow.FirstLayout, 2, dataflow.Layout}

// shop runs one query over shopSchema, and keeps the same rows for the batch evaluator.
type shop struct {
	t       testing.TB
	env     source.Env
	sources []source.Source
	db      *batchtest.Database

	plan    *dataflow.Plan
	driver  *topologytest.Driver
	results map[string]row.Row
	written []record.Record // by the view

	layout  int // 0: that of a new query
	cluster dataflow.Cluster
	log     *laggingLog // nil: records go to their topics at once
}

func newShop(t testing.TB, partitions ...int) *shop {
	s := &shop{t: t, env: source.Env{Formats: format.BuiltIn()}, results: map[string]row.Row{}}
	statements, err := syntax.Parse(shopSchema)
	s.check(err)
	for i, st := range statements {
		declared, err := source.Declare(st.(*syntax.Create), s.env)
		s.check(err)
		declared.Partitions = partitions[i%len(partitions)]
		s.sources = append(s.sources, declared)
	}
	s.db = batchtest.New(s.sources...)
	return s
}

func (s *shop) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *shop) source(name string) *source.Source {
	return &s.sources[slices.IndexFunc(s.sources, func(s source.Source) bool { return s.Name == name })]
}

// bind takes a SELECT, or a CREATE MATERIALIZED VIEW.
func (s *shop) bind(text string) (*syntax.CreateView, *rel.Plan) {
	statements, err := syntax.ParseDialect(text, syntax.Postgres)
	s.check(err)
	query, _ := statements[0].(*syntax.Query)
	view, _ := statements[0].(*syntax.CreateView)
	if view != nil {
		query = view.Query
	}
	env := bind.Env{Relation: func(_, name syntax.Name) (bind.Relation, error) {
		return bind.Relation{Source: s.source(name.Text)}, nil
	}}
	env.Scope.Dialect = syntax.Postgres
	plan, err := bind.Query(query, env)
	s.check(err)
	return view, plan
}

func asView(query string) string { return "CREATE MATERIALIZED VIEW v AS " + query }

// prepare returns the stored form of a view or a push query.
func (s *shop) prepare(text string) (_ []byte, err error) {
	var q *dataflow.Query
	if view, bound := s.bind(text); view != nil {
		q, err = dataflow.NewView(view, bound, s.env)
	} else {
		q, err = dataflow.NewPush(bound, s.env)
	}
	if err != nil {
		return nil, err
	}
	q.Layout = cmp.Or(s.layout, q.Layout)
	return json.Marshal(q)
}

func (s *shop) load(stored []byte) (err error) {
	var q dataflow.Query
	s.check(json.Unmarshal(stored, &q))
	s.plan, err = dataflow.Compile(&q, s.env, dataflow.Options{App: "app", Cluster: s.cluster, Emit: s.emit})
	return err
}

func (s *shop) emit(key string, r row.Row, deleted bool) error {
	if !s.plan.Upsert {
		key = fmt.Sprint(len(s.results))
	}
	if s.results[key] = slices.Clone(r); deleted {
		delete(s.results, key)
	}
	return nil
}

func (s *shop) compile(text string) error {
	stored, err := s.prepare(text)
	if err != nil {
		return err
	}
	return s.load(stored)
}

func (s *shop) run(text string, opts ...topologytest.Option) *shop {
	s.check(s.compile(text))
	return s.start(opts...)
}

func (s *shop) start(opts ...topologytest.Option) *shop {
	all := []topologytest.Option{topologytest.Partitions(2)}
	for _, in := range s.sources {
		all = append(all, topologytest.TopicPartitions(in.Topic, in.Partitions))
	}
	s.driver = topologytest.New(s.t, s.plan.Topology, append(all, opts...)...)
	return s
}

// record applies a change to the batch evaluator's rows, and encodes it. A row with only its key is a delete.
func (s *shop) record(name string, r row.Row) record.Record {
	in, out := s.source(name), record.Record{TimestampMs: s.driver.Now().UnixMilli()}
	encode := func(name string, spec format.Spec, values row.Row) []byte {
		write, err := s.env.Formats[strings.Replace(name, source.DebeziumFormat, source.JSONFormat, 1)].Writer(spec)
		s.check(err)
		b, err := write(nil, values)
		s.check(err)
		return b
	}
	if in.Table {
		out.Key = encode(in.KeyFormat, in.KeySpec(), r[:1])
	}
	if len(r) == 1 {
		s.db.Delete(name, r)
	} else {
		s.db.Insert(name, r)
		out.Value = encode(in.ValueFormat, in.ValueSpec(), r)
	}
	return out
}

func shopRow(a, b, c int64, text string) row.Row {
	return row.Row{row.FromInt(a), row.FromInt(b), row.FromInt(c), row.FromText(text)}
}

func (s *shop) send(name string, rows ...row.Row) {
	var records []record.Record
	for _, r := range rows {
		records = append(records, s.record(name, r))
	}
	topologytest.SendRaw(s.driver, name, records...)
}

// mutate sends n random changes to each source. Tasks merge their inputs by time, so random times vary the interleaving.
func (s *shop) mutate(random *rand.Rand, n int) {
	for _, in := range s.plan.Sources {
		var records []record.Record
		for range n {
			r := shopRow(random.Int64N(12), random.Int64N(4), random.Int64N(6), []string{"a", "b", "", "cd"}[random.IntN(4)])
			if at := 1 + random.IntN(8); at < len(r) {
				r[at] = row.Value{}
			}
			if in.Table && random.IntN(3) == 0 {
				r = r[:1]
			}
			out := s.record(in.Name, r)
			out.TimestampMs -= random.Int64N(1000)
			if s.log != nil {
				s.log.write(in.Name, out)
			} else {
				records = append(records, out)
			}
		}
		topologytest.SendRaw(s.driver, in.Topic, records...)
	}
}

func (s *shop) read(topic string) []topology.Record[[]byte, []byte] {
	return topologytest.Read(s.driver, topology.Topic[[]byte, []byte]{Name: topic})
}

// rows lets the query catch up, and returns its result as sorted text.
func (s *shop) rows() []string {
	if s.driver.Advance(2 * time.Second); s.plan.Sink.Topic != "" {
		reader, err := source.NewRecordReader(s.plan.Sink, s.env.Formats)
		s.check(err)
		for _, r := range s.read(s.plan.Sink.Topic) {
			s.written = append(s.written, record.Record{Key: r.Key, Value: r.Value, TimestampMs: r.Time.UnixMilli()})
			s.results[string(r.Key)], err = reader.Read(r.Key, r.Value)
			if s.check(err); r.NullValue {
				delete(s.results, string(r.Key))
			}
		}
	}
	return s.format(slices.Collect(maps.Values(s.results)))
}

func (s *shop) format(rows []row.Row) (lines []string) {
	for _, r := range rows {
		texts := make([]string, len(s.plan.Columns))
		for i, c := range s.plan.Columns {
			if texts[i] = "NULL"; r[i].Set {
				texts[i] = string(pgtext.Append(nil, c.Type, r[i], nil))
			}
		}
		lines = append(lines, strings.Join(texts, "|"))
	}
	slices.Sort(lines)
	return lines
}

// selected evaluates a query without any rewrite.
func (s *shop) selected(query string) []string {
	var rows []row.Row
	_, plan := s.bind(query)
	s.check(batch.Run(context.Background(), plan, batch.Env{Scanner: s.db, MemoryBytes: 1 << 30}, func(r row.Row) error {
		rows = append(rows, r)
		return nil
	}))
	return s.format(rows)
}

func (s *shop) expect(want ...string) {
	s.t.Helper()
	if got := s.rows(); !slices.Equal(got, want) {
		s.t.Fatalf("rows:\n%.60q\nwant:\n%.60q", got, want)
	}
}
