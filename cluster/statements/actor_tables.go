package statements

// The states of an actor type are a table over its changelog. It is found and declared like a captured table, with the application as its
// schema:
//
//	SELECT * FROM bank.account;  -- the topic bank-mailbox.account-repartition shows that bank-account-changelog has states
//
// A record does not name its serde, and the bytes of an int64 and a float64 look alike. So the format comes from the first of these:
//
//  1. the application, if it runs, or has run since the node has started;
//  2. a declaration whose format the application has confirmed for this incarnation of the changelog;
//  3. the format that a statement has written;
//  4. JSON, if the newest states are all JSON objects or arrays.
//
// Every use checks that again, because an application may come back from a reset with another type of state.

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/row"
	sqlsource "github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

const fromApplication = "its actor type"

// statesTopic is the changelog of an actor type, whose Schema is the application.
func statesTopic(t tableName) string {
	return t.Schema + "-" + mailbox.StateStore(t.Name) + "-changelog"
}

// actorTypeOf returns the type whose states a topic has. It checks no ACLs.
func (e *Engine) actorTypeOf(topic string) (tableName, bool) {
	t, ok := e.topicNames().actorTypes[topic]
	return t, ok
}

// actorTypes lists the types whose changelogs the principal may describe.
func (b *binder) actorTypes() (all []tableName) {
	types := b.engine.topicNames().actorTypes
	for _, topic := range slices.Sorted(maps.Keys(types)) {
		if b.may(access.Describe, topicNamed(topic)) && b.partitions(topic) > 0 {
			all = append(all, types[topic])
		}
	}
	return all
}

// actorSource is the table of a changelog, before its format is known.
func actorSource(name, topic string) sql.Source {
	return sql.Source{
		Name: name, Table: true, Topic: topic, KeyFormat: sqlsource.KafkaFormat, ValueFormat: sqlsource.ActorFormat,
		Columns: []sql.Column{
			{Column: row.Column{Name: "id", Type: row.Of(row.Varchar)}, Key: true, OnlyInKey: true},
			{Column: row.Column{Name: stateColumn, Type: row.Of(row.JSON)}},
		},
	}
}

// actorsAs finds the actor type that an undeclared name means: APP.TYPE as one name, or topic, which has that name.
func (b *binder) actorsAs(n syntax.Name, topic string) (s sql.Source, found bool, _ error) {
	if _, ok := b.engine.actorTypeOf(topic); ok || topic != "" {
		return actorSource(topic, topic), ok, nil
	}
	candidates := b.actorCandidates(func(t tableName) bool { return n.Matches(t.String()) })
	if len(candidates) == 0 {
		return s, false, nil
	}
	captured, err := b.captureCandidates(n, "")
	if err != nil {
		return s, false, err
	}
	if candidates = append(captured, candidates...); len(candidates) > 1 {
		return s, false, ambiguousTable(n, candidates)
	}
	return actorSource(candidates[0].name, candidates[0].topic), true, nil
}

func (b *binder) actorCandidates(matches func(tableName) bool) (found []capturedCandidate) {
	for _, t := range b.actorTypes() {
		if matches(t) {
			found = append(found, capturedCandidate{name: t.String(), topic: statesTopic(t), origin: t, actors: true})
		}
	}
	return found
}

// nearestActorType completes the error for an unknown name. Without quotes, a name cannot have the dash of an application or a type.
func (b *binder) nearestActorType(n syntax.Name) string {
	for _, t := range b.actorTypes() {
		if slug(t.Name) == slug(n.Text) {
			quote := func(name string) string {
				if slug(name) == name {
					return name
				}
				return `"` + name + `"`
			}
			if b.dialect != syntax.Postgres {
				return "; did you mean " + syntax.QuoteName(t.String()) + "?"
			}
			return "; did you mean " + quote(t.Schema) + "." + quote(t.Name) + "?"
		}
	}
	return ""
}

// serdeReport is what an application has said about the serde of a type.
type serdeReport struct {
	changelog record.TopicID
	asked     time.Time
	maxAge    time.Duration
	known     bool
	name      string // as serde.Format gives it; "" for a program's own serde
}

// reportedSerde asks the application of a changelog, or repeats its recent response. A known serde stays so while the application is down.
func (e *Engine) reportedSerde(ctx context.Context, topic string) serdeReport {
	const (
		maxAge   = 10 * time.Second
		minAge   = 100 * time.Millisecond
		patience = 2 * time.Second
	)
	t, _ := e.ports.Port.Topic(engineCaller, broker.TopicRef{Name: topic}) // the caller reports a missing one
	r := serdeReport{changelog: t.ID}
	if last, ok := e.serdes.Load(topic); ok && last.(serdeReport).changelog == t.ID {
		r = last.(serdeReport)
	}
	began := e.ports.Now()
	actorType, exists := e.actorTypeOf(topic)
	if !exists || began.Sub(r.asked).Abs() < r.maxAge {
		return r
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	d, _ := e.ports.Port.DescribeApp(ctx, engineCaller, actorType.Schema, false) // after an error it has no stores
	if i := slices.IndexFunc(d.Stores, func(s app.Store) bool { return s.Changelog == topic }); i >= 0 {
		r.known, r.name = true, d.Stores[i].ValueFormat
	}
	if r.asked, r.maxAge = e.ports.Now(), maxAge; !r.known { // an application that hangs must not hold up every statement
		r.maxAge = max(minAge, 5*r.asked.Sub(began))
	}
	e.serdes.Store(topic, r)
	return r
}

// format returns "" unless the serde is a built-in one.
func (r serdeReport) format() string {
	if name := formatOfSerde(r.name); actorFormats[name] != nil {
		return name
	}
	return ""
}

// stateFormat finds the format of a changelog. written is the one that a statement has named, or "".
func (b *binder) stateFormat(topic, written string) (string, error) {
	report := b.engine.reportedSerde(b.sampler.ctx, topic)
	declare := func(format string) string {
		return fmt.Sprintf("CREATE TABLE other WITH (KAFKA_TOPIC = %s, FORMAT = '%s')", syntax.QuoteString(topic), format)
	}
	actual := report.format()
	if !report.known {
		actual = b.confirmedFormat(topic, report.changelog)
	}
	switch {
	case actual != "" && written != "" && written != actual && written != actorBytes:
		return "", otherStateFormat(topic, actual, written)
	case written != "":
		return written, nil
	case actual != "":
		return actual, nil
	case report.known:
		what := "a serde of their program"
		if report.name != "" {
			what = "the serde " + report.name
		}
		return "", withState(notSupported, fault.New(fault.InvalidRequest, "the states in topic %s have %s, which SQL cannot read", topic, what).
			WithHint("if it writes JSON: %s; %s reads the bytes", declare(actorJSON), actorBytes))
	}
	records, err := b.sampler.newest(topic, requestTime)
	if err != nil {
		return "", err
	}
	if len(records) > 0 && !slices.ContainsFunc(records, func(r sql.Record) bool { return !isNestedJSON(r.Value) }) {
		return actorJSON, nil
	}
	return "", notYet{fault.New(fault.AppNotRunning,
		"the format of the states in topic %s is unknown, since their application does not respond", topic).
		WithHint("start it, or name the format, as in %s", declare(formatOfSerde("int64")))}
}

func otherStateFormat(topic, actual, declared string) error {
	return fault.New(fault.InvalidRequest, "the states in topic %s have the format %s, not %s", topic, actual, declared).
		WithHint("declare the table again, with FORMAT = '%s'", sqlsource.ActorFormat)
}

func isNestedJSON(value []byte) bool {
	_, state, err := mailbox.DecodeState(value)
	return err == nil && (bytes.HasPrefix(state, []byte("{")) || bytes.HasPrefix(state, []byte("["))) && json.Valid(state)
}

// confirmedFormat returns what a declaration has from the application, or "".
func (b *binder) confirmedFormat(topic string, changelog record.TopicID) string {
	for _, c := range []*catalog{b.draft, b.before} {
		if c == nil {
			continue
		}
		for _, s := range c.allSources() {
			if s.Topic == topic && s.ConfirmedFor == changelog && changelog != (record.TopicID{}) {
				return s.ValueFormat
			}
		}
	}
	return ""
}

// confirmed completes a new declaration, if it has the format that its application names.
func (b *binder) confirmed(s *source) *source {
	if sqlsource.HasActorStates(s.Source) {
		report := b.engine.reportedSerde(b.sampler.ctx, s.Topic)
		if report.format() == s.ValueFormat || !report.known && b.confirmedFormat(s.Topic, report.changelog) == s.ValueFormat {
			s.ConfirmedFor = report.changelog
		}
	}
	return s
}

// fillActors gives a table of states its present format and partitions.
func (b *binder) fillActors(s *sql.Source) (err error) {
	if err := b.need(access.Read, topicNamed(s.Topic)); err != nil {
		return err
	}
	written := s.ValueFormat
	if written == sqlsource.ActorFormat {
		written = ""
	}
	if s.ValueFormat, err = b.stateFormat(s.Topic, written); err != nil {
		return err
	}
	// A task writes its own partition, and has the ids that hash to it. An application stops if partitions are added.
	s.Partitions, s.Hashed = b.partitions(s.Topic), len(b.engine.placementOf(s.Topic).GrownFrom) == 0
	spec := s.ValueSpec()
	if s.ValueFormat != actorJSON && slices.ContainsFunc(spec.Columns, func(c row.Column) bool { return !isWholeState(spec, c) }) {
		if len(spec.Columns) > 1 {
			return fault.New(fault.InvalidRequest, "the states in topic %s have the format %s, and so no fields", s.Topic, s.ValueFormat).
				WithHint("declare the table with one column beside the id")
		}
		s.Unwrapped = true
	}
	return nil
}

// currentActors returns a declared table of states as it must be read now.
func (b *binder) currentActors(declared *source) (sql.Source, error) {
	s := declared.Source
	if declared.Inferred {
		s.ValueFormat = sqlsource.ActorFormat
		err := b.fillActors(&s)
		return s, err
	}
	report := b.engine.reportedSerde(b.sampler.ctx, s.Topic)
	unconfirmedSinceReset := !report.known && declared.ConfirmedFor != (record.TopicID{}) && declared.ConfirmedFor != report.changelog
	if unconfirmedSinceReset {
		if now, err := b.stateFormat(s.Topic, ""); err != nil {
			return s, err
		} else if now != s.ValueFormat {
			return s, otherStateFormat(s.Topic, now, s.ValueFormat)
		}
	}
	err := b.fillActors(&s)
	return s, err
}

// readsAsPlanned reports whether a kept plan still has the format and the partitions of an input.
func (b *binder) readsAsPlanned(in sql.Source) bool {
	if !sqlsource.HasActorStates(in) {
		return true
	}
	declared := b.draft.sources[fold(in.Name)]
	if declared == nil || !b.may(access.Read, topicNamed(in.Topic)) || b.partitions(in.Topic) == 0 {
		return false
	}
	now, err := b.currentActors(declared)
	return err == nil && now.ValueFormat == in.ValueFormat && now.Partitions == in.Partitions && now.Hashed == in.Hashed
}

// declaresActors reports whether a CREATE is for the states of actors. Over their changelog, a table needs no format.
func (b *binder) declaresActors(c *syntax.Create) bool {
	w, _ := sqlsource.ReadWith(c) // Declare reports its errors
	if _, named := written(c, "FORMAT", "VALUE_FORMAT"); named {
		return sqlsource.HasActorStates(w.Source)
	}
	_, ok := b.engine.actorTypeOf(w.Topic)
	return ok && c.Table && b.may(access.Describe, topicNamed(w.Topic))
}

// declaredActors is sql.Declare for such a statement.
func (b *binder) declaredActors(c *syntax.Create) (sql.Source, error) {
	// Declare checks the columns, with a format that needs no application.
	plain := *c
	plain.With = slices.DeleteFunc(slices.Clone(c.With), func(p syntax.Property) bool {
		return strings.EqualFold(p.Name.Text, "FORMAT") || strings.EqualFold(p.Name.Text, "VALUE_FORMAT")
	})
	plain.With = append(plain.With, syntax.Property{Name: syntax.Name{Text: "VALUE_FORMAT"}, Value: actorJSON})
	s, err := sql.Declare(&plain, sql.Env{Formats: b.formats, Functions: b.config.Functions})
	if err != nil {
		return s, err
	}
	s.ValueFormat = sqlsource.ActorFormat
	if p, named := written(c, "VALUE_FORMAT", "FORMAT"); named {
		s.ValueFormat = strings.ToUpper(p.Value)
	}
	whole := actorSource(s.Name, s.Topic).Columns
	if len(c.Columns) == 0 {
		s.Columns = whole
	} else if len(s.ValueSpec().Columns) == 0 {
		s.Columns = append(s.Columns, whole[1])
	}
	keys := slices.DeleteFunc(slices.Clone(s.Columns), func(c sql.Column) bool { return !c.Key })
	hasID := len(keys) == 1 && keys[0].OnlyInKey && keys[0].Type.Kind == row.Varchar && keys[0].Type.Rules == nil
	if !s.Table || !hasID || s.KeyFormat != sqlsource.KafkaFormat {
		return s, fault.New(fault.InvalidRequest, "the states of actors are a table whose only key is the id, as text").
			WithHint("write CREATE TABLE %s (id VARCHAR PRIMARY KEY, …), without a KEY_FORMAT", syntax.QuoteName(s.Name))
	}
	if err := b.need(access.Read, topicNamed(s.Topic)); err != nil {
		return s, err
	}
	if _, ok := b.engine.actorTypeOf(s.Topic); !ok || b.partitions(s.Topic) == 0 {
		return s, notYet{fault.New(fault.UnknownTopicOrPartition, "no actor type has its states in topic %s%s", s.Topic, b.nearestTopic(s.Topic)).
			WithHint("start the application, and write KAFKA_TOPIC = 'APP-TYPE-changelog'")}
	}
	if err := b.knowActorTables(); err != nil {
		return s, err
	}
	if err := b.fillActors(&s); err != nil {
		return s, err
	}
	b.noteAbsentFields(s)
	return s, nil
}

// noteAbsentFields names the listed columns that are NULL in all of the newest states. That is no warning: a field may come later.
func (b *binder) noteAbsentFields(s sql.Source) {
	reader, err := sql.NewRecordReader(s, b.formats)
	if err != nil || b.before != nil { // declare reports it
		return
	}
	records, _ := b.sampler.newest(s.Topic, fitTime) // fit reports it
	absent, read := s.ColumnNames(), 0
	for _, r := range records {
		if values, err := reader.Read(r.Key, r.Value); err == nil {
			read++
			absent = slices.DeleteFunc(absent, func(name string) bool { return values[slices.Index(s.ColumnNames(), name)].Set })
		}
	}
	if read > 0 && len(absent) > 0 {
		b.remark("none of the newest %d states has a value for %s; only a column `state jsonb` is the whole state, and the others are its fields",
			read, strings.Join(absent, ", "))
	}
}

// knowActorTables returns an error while a node has a build without actorFormats.
func (b *binder) knowActorTables() error {
	if b.ports.KnowDatabaseTypes() != nil {
		return notYet{withState(notSupported, fault.New(fault.UnsupportedVersion,
			"until the upgrade of the cluster is finished, only a SELECT can read the states of actors").
			WithHint("finish the upgrade of all nodes, then try again"))}
	}
	return nil
}

// keptByActors rejects a change of a changelog, which is the only durable copy of the states.
func (b *binder) keptByActors(topic, change string) error {
	if _, ok := b.engine.actorTypeOf(topic); ok {
		return withState(wrongKind, fault.New(fault.PolicyViolation, "topic %s has the states of actors, and cannot be %s through SQL",
			topic, change).WithHint("use `millstream actor edit`, `actor delete` or `app reset`"))
	}
	return nil
}
