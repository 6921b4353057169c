package capture

// Only the runner knows where the transforms send a record, and whether it is dropped. It tells the source, which adds that to its
// checkpoints at once, and stores it in the table's sync state after the current transaction. A crash could come
// between, and a dead letter is not made twice. So the runner first stores a numbered marker for the topic, which the next attempt
// reads. The marker looks like the sync state of a table without a schema, which release 0.3.0 ignores.

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"

	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// outcome is what has become of a table's records.
type outcome struct {
	topics  []string
	omitted string // as syncState.Omitted
	spread  bool   // as syncState.Spread
}

// observer belongs to the goroutine that calls Read. Its maps are by the topic before the transforms.
type observer struct {
	route         func(connect.Record) string
	predicted     map[string]string
	outcomes      map[string]outcome
	writers       map[string]string  // other connectors that had written before this one began, by the final topic
	deleteDropped bool               // the last record was a delete event, so its tombstone is needed
	overflowed    *progress          // a table whose earlier settings had more topics than it remembers
	placed        map[placement]bool // that the queue has got

	marker  uint64             // the number of this attempt's markers
	markers []connect.Position // that the runner has not taken

	last *capturestate.Checkpoint
	due  bool // last or outcomes has changed
}

// Observe implements capturestate.Source. A delete needs only one of its event and its tombstone.
func (s *source) Observe(r, out *connect.Record) {
	needsTombstone := s.observer.deleteDropped || s.settings.Bool("unwrap")
	_, deletes := change.Row(r.Value)
	kept := out != nil
	if kept {
		if o := s.observer.outcomes[r.Topic]; len(o.topics) < capturestate.MaxRoutes && !slices.Contains(o.topics, out.Topic) {
			o.topics = append(slices.Clip(o.topics), out.Topic)
			s.setOutcome(r.Topic, o)
		}
		if s.observeRoute(r, out.Topic); deletes { // it may have been rewritten as a row
			_, kept = change.Row(out.Value)
		}
	}
	s.observer.deleteDropped = !kept && deletes && r.Value.Tree != nil && r.Key.Tree != nil && s.settings.Bool("tombstones.on.delete")
	if !kept && !s.observer.deleteDropped && (r.Value.Tree != nil || needsTombstone) {
		s.noteDropped(r, "a transform has dropped some of its changes")
	}
}

// DeadLettered implements capturestate.Source.
func (s *source) DeadLettered(r *connect.Record) {
	s.noteDropped(r, "some of its changes have become dead letters")
}

func (s *source) noteDropped(r *connect.Record, why string) {
	if o := s.observer.outcomes[r.Topic]; o.omitted == "" {
		o.omitted = why
		s.setOutcome(r.Topic, o)
		note, _ := json.Marshal(syncState{Omitted: why}) // no field can fail to marshal
		s.observer.markers = append(s.observer.markers,
			connect.Position{Where: Name{Table: r.Topic}.syncStateWhere(), At: connect.Mark{s.observer.marker}, Note: string(note)})
	}
}

// TakeOmissions implements capturestate.Source.
func (s *source) TakeOmissions() (all []connect.Position) {
	all, s.observer.markers = s.observer.markers, nil
	return all
}

// loadTables reads the source offsets, and applies the markers that are new to their tables.
func (s *source) loadTables(from connect.Resume) (progresses, error) {
	tables, err := readProgress(from)
	s.observer.marker = 1
	for n, p := range tables {
		if n.Space == "" {
			p.Marker = p.version
		} else if m := tables[Name{Table: s.settings.Topic(n)}]; m != nil && m.version > p.Marker {
			p.addOmission(m.Omitted)
			p.Marker = m.version
		}
		s.observer.marker = max(s.observer.marker, p.Marker+1)
	}
	maps.DeleteFunc(tables, func(n Name, _ *progress) bool { return n.Space == "" })
	return tables, err
}

func (s *source) setOutcome(topic string, o outcome) {
	s.observer.outcomes[topic], s.observer.due = o, true
	s.queue.putOutcome(topic, o)
	s.barrier.Wake()
}

// Checkpoint implements capturestate.Source.
func (s *source) Checkpoint() *capturestate.Checkpoint {
	o := &s.observer
	if !o.due || o.last == nil {
		return nil
	}
	c := *o.last
	c.Tables, o.due = s.withOutcomes(c.Tables), false
	return &c
}

func (s *source) withOutcomes(tables []capturestate.SourceTable) []capturestate.SourceTable {
	tables = slices.Clone(tables)
	for i := range tables {
		t := &tables[i]
		n := Name{t.Schema, t.Name}
		topic := s.settings.Topic(n)
		o := s.observer.outcomes[topic]
		if t.Topics = union(t.Topics, o.topics); len(t.Topics) == 0 {
			t.Topics = []string{s.observer.predict(n, topic)}
		}
		if o.omitted != "" {
			t.Warnings = union(t.Warnings, []string{s.omissionWarning(n, o.omitted)})
		}
	}
	return tables
}

// predict routes a table that has had no record yet. A tombstone passes the transforms that need columns.
func (o *observer) predict(n Name, topic string) string {
	if o.predicted[topic] == "" {
		source := data.Object{{Name: "db", Value: n.Space}, {Name: "schema", Value: n.Space}, {Name: "table", Value: n.Table}}
		event := data.Object{{Name: "after", Value: data.Object{}}, {Name: "source", Value: source}, {Name: "op", Value: change.OpRead}}
		o.predicted[topic] = cmp.Or(o.route(connect.Record{Topic: topic, Value: data.Value{Tree: event}}), o.route(connect.Record{Topic: topic}),
			topic)
	}
	return o.predicted[topic]
}

func union(a, b []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}

// saveOutcomes stores what the runner has reported since the last call.
func (s *source) saveOutcomes(ctx context.Context) error {
	if err := s.savePlacements(ctx); err != nil {
		return err
	}
	outcomes := s.queue.takeOutcomes()
	if outcomes == nil {
		return nil
	}
	for _, n := range Sorted(s.tables) {
		p, o := s.tables[n], outcomes[s.settings.Topic(n)]
		if p.Routing != s.routing {
			p.Topics = nil
		}
		if topics := union(p.Topics, o.topics); len(topics) > len(p.Topics) && len(p.Topics) < capturestate.MaxRoutes {
			p.Topics, p.Routing = topics, s.routing
			if err := s.save(ctx, n); err != nil {
				return err
			}
		}
		if err := s.omit(ctx, n, o.omitted); err != nil {
			return err
		}
	}
	return nil
}

// omit records that the settings have kept a change of a table from its topic.
func (s *source) omit(ctx context.Context, n Name, why string) error {
	p := s.tables[n]
	if p == nil || !p.addOmission(why) {
		return nil
	}
	return s.save(ctx, n)
}

// addOmission keeps the first reason, and reports whether that is why. unproven gives way, since a comparison may clear it.
func (p *progress) addOmission(why string) bool {
	first := why != "" && (p.Omitted == "" || p.Omitted == unproven)
	if first {
		p.Omitted = why
	}
	return first
}
