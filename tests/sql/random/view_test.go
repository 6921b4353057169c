package random

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/sql/batch/batchtest"
	"github.com/millstream-io/millstream/topology/sql/dataflow"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
	"github.com/millstream-io/millstream/topology/topologytest"
)

// idleAfter is how long a silent input holds the watermark back.
const idleAfter = 3 * time.Second

// runningView is a materialized view in a test driver.
type runningView struct {
	*dataflow.Plan
	driver  *topologytest.Driver
	columns []row.Column
	failed  error // of an expression

	compile    func() error
	partitions map[string]int // that its sources have now
}

// startView compiles a view from its stored form, as a node does.
func startView(t *testing.T, r dice, v View, sources []source.Source) (*runningView, error) {
	create, err := parse[*syntax.CreateView](Case{Views: []View{v}}.String())
	if err != nil {
		return nil, err
	}
	bound, err := bindQuery(batchtest.New(sources...), v.Query)
	if err != nil {
		return nil, err
	}
	prepared, err := dataflow.NewView(create, bound, env)
	if err != nil {
		return nil, err
	}
	prepared.Sink.Hashed, prepared.Sink.Partitions = true, max(prepared.Sink.Partitions, 1)
	if len(v.Query)%3 == 0 { // not by the dice, so that a seed keeps its case
		prepared.Layout = dataflow.FirstLayout
	}
	stored, err := json.Marshal(prepared)
	loaded, running, reporting := new(dataflow.Query), &runningView{columns: bound.Root.Columns}, env
	if err = cmp.Or(err, json.Unmarshal(stored, loaded)); err != nil {
		return nil, err
	}
	reporting.Failed = func(at syntax.Pos, why string) { running.failed = syntax.Errorf(at, "%s", why) }
	running.partitions = map[string]int{}
	running.compile = func() (err error) {
		running.Plan, err = dataflow.Compile(loaded, reporting, dataflow.Options{App: v.Name, Cluster: running.cluster()})
		return err
	}
	if err := running.compile(); err != nil {
		return nil, err
	}
	options := []topologytest.Option{
		topologytest.Shuffle(r.Uint64()), topologytest.IdleInputsAfter(idleAfter),
		topologytest.TopicPartitions(running.Sink.Topic, running.Sink.Partitions),
	}
	for _, s := range sources {
		running.partitions[s.Topic] = s.Partitions
		options = append(options, topologytest.TopicPartitions(s.Topic, s.Partitions))
	}
	running.driver = topologytest.New(t, running.Topology, options...)
	return running, nil
}

// feed sends the records of the view's sources in random pieces, with crashes and added partitions. It returns what the view writes.
func (v *runningView) feed(r dice, topics map[string][]record.Record) (written []record.Record, err error) {
	pending := maps.Clone(topics)
	maps.DeleteFunc(pending, func(topic string, records []record.Record) bool {
		return len(records) == 0 || !slices.ContainsFunc(v.Sources, func(s source.Source) bool { return s.Topic == topic })
	})
	for len(pending) > 0 {
		topic := oneOf(r, slices.Sorted(maps.Keys(pending))...)
		n := 1 + r.IntN(len(pending[topic]))
		v.send(r, topic, pending[topic][:n])
		if pending[topic] = pending[topic][n:]; len(pending[topic]) == 0 {
			delete(pending, topic)
		}
		switch r.IntN(20) {
		case 0:
			v.driver.Crash()
		case 1:
			v.driver.LoseState()
		case 2, 3:
			v.driver.CrashAfter(1 + r.IntN(60))
		case 4, 5, 6, 7:
			v.driver.Advance(100 * time.Millisecond)
		case 8, 9:
			if err := v.grow(r); err != nil {
				return nil, err
			}
		}
	}
	// Rows that wait for the watermark come once the inputs are idle. A planned crash in that wait begins it anew.
	v.driver.Advance(2*idleAfter + 2*time.Second)
	for what, count := range v.driver.Passed() {
		if strings.HasSuffix(what, "late") {
			err = fmt.Errorf("%d rows within the grace period were dropped by %s", count, what)
		}
	}
	if letters := v.driver.DeadLetters(); len(letters) > 0 {
		err = fmt.Errorf("a dead letter: %v", letters[0].About)
	}
	for _, out := range topologytest.Read(v.driver, topology.Topic[[]byte, []byte]{Name: v.Sink.Topic}) {
		written = append(written, record.Record{Key: out.Key, Value: out.Value, Headers: out.Headers, TimestampMs: out.Time.UnixMilli()})
	}
	return written, errors.Join(err, v.driver.Failed(), v.failed)
}

// materialize runs the views of a case, each on the records of those before it, and returns the rows of the last.
func materialize(t *testing.T, r dice, c Case, rounds [Rounds][]Change) (all results, err error) {
	partitions := oneOf(r, []int{1}, []int{3}, []int{1, 2, 4})
	sources, views := declare(t, func() int { return oneOf(r, partitions...) }), make([]*runningView, len(c.Views))
	captured := capture(r, sources)
	for i, v := range c.Views {
		if views[i], err = startView(t, r, v, sources); err != nil {
			return all, err
		}
		sources = append(sources, views[i].Sink)
	}
	last, rows := views[len(views)-1], map[string]row.Row{}
	for round, changes := range rounds {
		topics := map[string][]record.Record{}
		for _, change := range changes {
			key, value := change.Record()
			ms := firstMs + r.Int64N(Rounds*roundMs) // unrelated to the event times
			records := captured[change.Name].records(r, record.Record{Key: key, Value: value, TimestampMs: ms})
			topics[change.Name] = append(topics[change.Name], records...)
		}
		for _, v := range views {
			if topics[v.Sink.Topic], err = v.feed(r, topics); err != nil {
				return all, err
			}
		}
		for _, out := range topics[last.Sink.Topic] {
			if delete(rows, string(out.Key)); out.Value != nil {
				rows[string(out.Key)] = decode(t, last.Sink, out.Key, out.Value, out.Headers...)
			}
		}
		all[round] = asText(last.columns, slices.Collect(maps.Values(rows)))
	}
	return all, nil
}
