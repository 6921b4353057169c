package statements

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/querymemory"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/convert"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/debezium"
	"github.com/millstream-io/millstream/topology/sql/format"
	sqlsource "github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// CapturedTable is a table of a database whose changes a connector writes to a topic.
type CapturedTable struct {
	Name, Topic string
	// Schema is the table's schema, or its database in MySQL. "" means public.
	Schema string
	// MySQL means that the table also has its name in the schema public.
	MySQL bool
	// Stale means that the database did not respond, and this is an earlier description.
	Stale   bool
	Columns []sql.Column
	Err     error // why it cannot be a SQL table
	// CreateTopic creates the topic, which an empty table does not have yet. It blocks.
	CreateTopic func(context.Context) error
}

// addDebezium adds the format of captured tables. It reads registry schemas if the program has linked package schemaformat.
func addDebezium(formats format.Formats) {
	auto := convert.Auto(nil)
	if f, ok := formats["AVRO"].(interface{ Auto() connect.Format }); ok {
		auto = f.Auto()
	}
	if formats[sqlsource.DebeziumFormat] == nil {
		formats[sqlsource.DebeziumFormat] = debezium.New(auto)
	}
}

// capturedTables lists all captured tables. The connectors are asked once per request.
func (s *sampler) capturedTables(ports *Ports, maxAge time.Duration) (all []CapturedTable, complete bool) {
	if !s.captured.asked {
		s.captured.tables, s.captured.complete = ports.Captured(s.ctx, maxAge)
		s.captured.asked = maxAge == 0
	}
	return s.captured.tables, s.captured.complete
}

// capturedTables lists the captured tables that the principal may describe.
func (b *binder) capturedTables(maxAge time.Duration) (all []CapturedTable, complete bool) {
	tables, complete := b.sampler.capturedTables(b.ports, maxAge)
	for _, t := range tables {
		if b.may(access.Describe, topicNamed(t.Topic)) && !slices.ContainsFunc(all, func(o CapturedTable) bool { return o.Topic == t.Topic }) {
			all = append(all, t)
		}
	}
	return all, complete
}

// capturedAs finds the captured table that an undeclared name means, and returns where its columns come from: "" if there is none.
// topic is the topic with that name, if any. In the dialect ksql such a topic stays a stream of change events, as in 0.2.0.
func (b *binder) capturedAs(n syntax.Name, topic string) (s sql.Source, from string, err error) {
	if b.before != nil {
		if was := b.before.source(n); was != nil && was.Inferred && was.ValueFormat == sqlsource.DebeziumFormat && b.partitions(was.Topic) > 0 {
			s = was.Source
			s.Partitions = b.partitions(s.Topic)
			return s, "an earlier start", nil
		}
	}
	if topic != "" && b.dialect != syntax.Postgres {
		return s, "", nil
	}
	candidates, err := b.captureCandidates(n, topic)
	if err != nil {
		return s, "", err
	}
	public := slices.DeleteFunc(slices.Clone(candidates), func(t capturedCandidate) bool { return t.origin.Schema != publicSchema })
	if len(public) == 1 { // as with PostgreSQL's default search_path
		candidates = public
	}
	switch len(candidates) {
	case 0:
		return s, "", nil
	case 1:
		s = capturedSource(candidates[0].name, candidates[0].topic)
		from, err = b.fillCaptured(&s)
		return s, from, err
	}
	return s, "", ambiguousTable(n, candidates)
}

// capturedCandidate is a captured table, or an actor type, that a name may mean.
type capturedCandidate struct {
	name, topic string
	origin      tableName
	actors      bool
}

// source returns its table without what fillImplicit adds.
func (t capturedCandidate) source(name string) sql.Source {
	if t.actors {
		return actorSource(name, t.topic)
	}
	return capturedSource(name, t.topic)
}

// declaration returns a statement that declares it under a name.
func (t capturedCandidate) declaration(name string) string {
	return fmt.Sprintf("CREATE TABLE %s WITH (KAFKA_TOPIC = %s, FORMAT = '%s')", syntax.QuoteName(name), syntax.QuoteString(t.topic),
		t.source(name).ValueFormat)
}

// fillImplicit completes a captured table or one of actors, and returns where its columns come from.
func (b *binder) fillImplicit(s *sql.Source) (from string, _ error) {
	if sqlsource.HasActorStates(*s) {
		return fromApplication, b.fillActors(s)
	}
	return b.fillCaptured(s)
}

// captureCandidates lists the topics that a name may refer to, each with the spelling of that name. Topics that an external
// Debezium writes are recognized by their names, PREFIX.SCHEMA.TABLE, and their records.
func (b *binder) captureCandidates(n syntax.Name, topic string) (found []capturedCandidate, _ error) {
	candidate := func(origin tableName, of string) (capturedCandidate, bool) {
		for _, name := range []string{origin.Name, origin.String()} {
			if topic == "" && origin.Name != "" && n.Matches(name) {
				return capturedCandidate{name: name, topic: of, origin: origin}, true
			}
		}
		return capturedCandidate{name: of, topic: of, origin: origin}, of == cmp.Or(topic, n.Text)
	}
	own, _ := b.capturedTables(0)
	for _, table := range own {
		if t, ok := candidate(table.origin(), table.Topic); ok {
			found = append(found, t)
		}
	}
	for _, info := range b.port.Topics(b.who) {
		t, ok := candidate(debeziumTable(info.Name), info.Name)
		if !ok || slices.ContainsFunc(found, func(o capturedCandidate) bool { return o.topic == t.topic }) {
			continue
		}
		if has, err := b.hasChangeEvents(t.topic); err != nil {
			return nil, err
		} else if has {
			found = append(found, t)
		}
	}
	return found, nil
}

// hasChangeEvents fails only for lack of memory. An unavailable topic is reported when it is read.
func (b *binder) hasChangeEvents(topic string) (bool, error) {
	if !b.may(access.Read, topicNamed(topic)) {
		return false, nil
	}
	has, err := b.sampler.hasChangeEvents(topic)
	if errors.Is(err, querymemory.ErrFull) {
		return false, err
	}
	return has, nil
}

func (s *sampler) hasChangeEvents(topic string) (bool, error) {
	f, ok := s.formats[sqlsource.DebeziumFormat].(*debezium.Format)
	if !ok || usable(topic) != nil {
		return false, nil
	}
	records, err := s.newest(topic, fitTime)
	has, undecoded := f.HasEvents(topic, records)
	if has { // the partitions that were read suffice
		return true, nil
	}
	return false, cmp.Or(err, undecoded)
}

func capturedSource(name, topic string) sql.Source {
	return sql.Source{Name: name, Table: true, Topic: topic, KeyFormat: sqlsource.DebeziumFormat, ValueFormat: sqlsource.DebeziumFormat}
}

const fromConnector = "its connector"

// fillCaptured gives a table in the format DEBEZIUM its key and columns, and returns where they come from.
func (b *binder) fillCaptured(s *sql.Source) (from string, err error) {
	if err := b.need(access.Read, topicNamed(s.Topic)); err != nil {
		return "", err
	}
	all, complete := b.capturedTables(0)
	if i := slices.IndexFunc(all, func(t CapturedTable) bool { return t.Topic == s.Topic }); i >= 0 {
		if from, s.Columns, err = fromConnector, all[i].Columns, all[i].Err; err == nil && b.partitions(s.Topic) == 0 {
			err = all[i].CreateTopic(b.sampler.ctx)
		}
	} else {
		from = "its newest records"
		b.remark("no connector describes %s, so its text is compared by its bytes, whatever its type and collation in the database",
			called(*s))
		s.Columns, err = b.inferCaptured(s.Topic, complete)
	}
	if err != nil {
		return "", fmt.Errorf("topic %s cannot be read as a captured table: %w", s.Topic, err)
	}
	s.Partitions = b.partitions(s.Topic)
	if b.settleTimes(s); sqlsource.HasMillis(*s) {
		b.remark("the times of %s are read to the millisecond", called(*s))
	}
	b.gateCapturedTypes(s)
	return from, s.Check(b.formats)
}

// inferCaptured does not guess types from plain JSON while a connector that may know them is unavailable, because a declaration stays.
func (b *binder) inferCaptured(topic string, mayGuess bool) ([]sql.Column, error) {
	f, ok := b.formats[sqlsource.DebeziumFormat].(*debezium.Format)
	if !ok {
		return nil, errors.New("the program has its own format DEBEZIUM; declare the columns")
	}
	records, err := b.sampler.newest(topic, requestTime)
	if err != nil {
		return nil, err
	}
	columns, guessed, err := f.Infer(topic, records)
	switch {
	case err != nil:
		return nil, err
	case len(columns) == 0:
		return nil, notYet{errors.New("its newest records have no row to take the columns from; declare them")}
	case guessed && !mayGuess:
		return nil, notYet{errors.New("a connector that may know its types cannot reach its database; try again, or declare the columns")}
	case guessed:
		b.remark("the records of topic %s have no schema, so its types are guessed: a date or a time may be a number in any unit, and a "+
			"decimal may be base64 text; list the columns with their types in CREATE TABLE, or %s", topic, schemaRemedy)
	}
	return columns, nil
}
