package sql

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/connect"
)

// Sink returns the plugin sql-sink, which writes records to tables in the databases of the given dialects.
func Sink(dialects ...Dialect) connect.Plugin {
	return connect.Plugin{
		Name: "sql-sink", Tables: true,
		Aliases: []string{"io.confluent.connect.jdbc.JdbcSinkConnector", "io.aiven.connect.jdbc.JdbcSinkConnector", debeziumSink},
		Foreign: foreignSink, Adapt: adaptSink, Warn: warnOfDefaults,
		Doc:       "Writes rows, changes and deletions into tables of PostgreSQL, MySQL, MariaDB or SQLite.",
		Guarantee: connect.ExactlyOnce,
		Keys:      append(connectionKeys(), sinkKeys()...),
		Validate: func(c connect.Config) []connect.Problem {
			_, _, problems := locate(dialects, c)
			return append(problems, validateSink(c)...)
		},
		Check: func(ctx context.Context, t connect.Task) []connect.Problem {
			var db session
			defer func() { _ = db.close() }()
			if err := db.open(ctx, dialects, t, false); err != nil && !errors.Is(err, fs.ErrNotExist) { // opening would create the file
				return connect.Problemf(keyURL, "%v", err)
			}
			return nil
		},
		Tasks: func(c connect.Config, limit int) int {
			if d, _, _ := locate(dialects, c); d != nil && d.Port == "" {
				return 1 // a file has one writer
			}
			return limit
		},
		Sink: func(t connect.Task) connect.Sink { return &sink{dialects: dialects, task: t} },
	}
}

func sinkKeys() []connect.Key {
	return []connect.Key{
		{Name: "table.name.format", Default: "${topic}", Doc: "NAME or SCHEMA.NAME; ${topic} is the topic, with _ for its dots"},
		{Name: "insert.mode", Choices: []string{"insert", "upsert", "update"}, Doc: "if not set, upsert for a row with a key, else insert"},
		{Name: "pk.mode", Choices: []string{"none", "kafka", "record_key", "record_value"},
			Doc: "where a row's key comes from; if not set, the table's primary key or the fields of the record's key"},
		{Name: "pk.fields", Type: connect.List, Doc: "the columns of the key"},
		{Name: "fields.whitelist", Type: connect.List, Doc: "the only fields of a row that are written, besides its key"},
		{Name: "auto.create", Type: connect.Bool, Default: "true", Doc: "create a missing table"},
		{Name: "auto.evolve", Type: connect.Bool, Default: "true", Doc: "add missing columns, and widen columns in the sink's own tables"},
		{Name: "delete.enabled", Type: connect.Bool, Default: "true", Doc: "false skips deletes, tombstones and truncations"},
		{Name: "truncate.enabled", Type: connect.Bool, Default: "false",
			Doc: "true: a truncation empties the table; false: it is skipped; if not set, the table waits at a truncation"},
		{Name: "quote.identifiers", Type: connect.Bool, Default: "true", Doc: "false writes names in lower case, as PostgreSQL folds them"},
		{Name: "defaults", Default: "millstream", Choices: []string{"millstream", "confluent"}, Doc: "whose defaults apply to unset settings"},
		{Name: "offsets.table", Default: offsetsTable, Doc: "the table that the offsets are kept in"},
	}
}

func validateSink(c connect.Config) []connect.Problem {
	fields, mode := len(c.List("pk.fields")), c["pk.mode"]
	switch {
	case strings.Contains(sourceField.ReplaceAllString(strings.ReplaceAll(c["table.name.format"], "${topic}", ""), ""), "${"):
		return connect.Problemf("table.name.format", "knows only ${topic} and ${source.FIELD}: the transform RegexRouter makes other names of it")
	case mode == "none" && fields > 0:
		return connect.Problemf("pk.fields", "is of no use where pk.mode is none")
	case mode == "none" && (c["insert.mode"] == "upsert" || c["insert.mode"] == "update"):
		return connect.Problemf("pk.mode", "is none, but to update a row takes its key")
	case mode == "kafka" && fields != 0 && fields != 3:
		return connect.Problemf("pk.fields", "takes three names where pk.mode is kafka: for topic, partition and offset")
	}
	return nil
}

// sink takes every batch through the same steps: records → edits by table → tables that fit → rows → one transaction.
type sink struct {
	dialects    []Dialect
	task        connect.Task
	db          session
	offsetStore offsetStore
	tables      map[tableName]*table
	buffers     *buffers // during writePart

	keyFields []string        // pk.fields
	only      map[string]bool // fields.whitelist
	lastTopic string          // of this batch
	lastInfo  connect.TopicInfo
	lower     bool              // names are folded
	warnings  map[string]string // by subject

	assumedNew bool // this transaction has tried an INSERT in the place of an upsert; see areNew
	upsertsNew bool // such a transaction was rejected, so there are no more

	superseded  map[connect.Place]bool // changes that are left out if the database rejects them
	waiting     map[connect.Place]waiting
	differences map[string]difference   // by id
	foundKeys   map[string][]string     // by topic; see noteTableKey
	copies      map[string]*copiedTopic // by name
	recreated   map[string]bool         // by topic; see findRecreated
}

// warn sets a warning for the rest of the task attempt.
func (s *sink) warn(subject, format string, args ...any) {
	if _, known := s.warnings[subject]; !known && len(s.warnings) < maxTables {
		s.warnings[subject] = fmt.Sprintf(format, args...)
	}
}

// Warnings implements connect.Warner.
func (s *sink) Warnings() []string {
	all := s.differenceWarnings()
	for subject, text := range s.warnings {
		if _, isStored := s.differences[subject]; !isStored {
			all = append(all, text)
		}
	}
	slices.Sort(all)
	return all
}

func (s *sink) Readings(names map[connect.Partition]string) { s.offsetStore.readings = names }

func (s *sink) Open(ctx context.Context, parts []connect.Partition) error {
	s.tables, s.only, s.keyFields = map[tableName]*table{}, map[string]bool{}, s.task.Config.List("pk.fields")
	s.superseded, s.waiting, s.differences = map[connect.Place]bool{}, map[connect.Place]waiting{}, map[string]difference{}
	s.foundKeys = map[string][]string{}
	if err := s.db.open(ctx, s.dialects, s.task, true); err != nil {
		return err
	}
	s.warnings, s.lower = map[string]string{}, !s.db.Fold && s.task.Config["quote.identifiers"] == "false"
	for _, name := range s.task.Config.List("fields.whitelist") {
		s.only[s.name(name)] = true
	}
	for i, name := range s.keyFields {
		s.keyFields[i] = s.name(name)
	}
	s.offsetStore.keyed = s.task.Config["pk.mode"] == "kafka"
	s.offsetStore.db, s.offsetStore.name = &s.db, parseTableName(s.task.Config["offsets.table"])
	return s.db.bounded(ctx, func() error {
		if err := s.offsetStore.open(s.task.Connector, parts); err != nil {
			return err
		}
		if err := s.findRecreated(parts); err != nil {
			return err
		}
		if err := s.findOldCopies(parts); err != nil {
			return err
		}
		return s.loadDifferences()
	})
}

// name converts the name of a table or a column for the database.
func (s *sink) name(name string) string {
	if s.lower {
		return strings.ToLower(name)
	}
	return name
}

// Write rejects records only with Unfit and Early. With Refused, the offset would move past a record that may be retried.
func (s *sink) Write(ctx context.Context, records []connect.Record) error {
	return s.db.bounded(ctx, func() error {
		for from, i := 0, 0; i < len(records); i++ {
			newKey := beginsNewKey(&records[i]) // the table is altered between two transactions
			if !newKey && i < len(records)-1 {
				continue
			}
			if err := s.writePart(records[from : i+1]); err != nil {
				early, _ := errors.AsType[connect.Early](err)
				for j := range early {
					early[j].Index += from
				}
				return err
			}
			if from = i + 1; newKey {
				clear(s.tables)
			}
		}
		return nil
	})
}

func (s *sink) writePart(records []connect.Record) error {
	s.buffers = spareBuffers.Get().(*buffers)
	defer func() {
		s.buffers.release()
		s.buffers = nil
	}()
	err := s.write(records, false)
	if len(records) == 1 && errors.Is(err, connect.ErrUnfit) { // someone may have altered the table to take it
		if !s.superseded[records[0].Place] {
			clear(s.tables)
		}
		err = s.write(records, true)
	}
	if err != nil {
		return s.rejected(records, err)
	}
	return nil
}

func (s *sink) write(records []connect.Record, again bool) error {
	s.lastTopic = ""
	targets, err := s.sort(records)
	if err != nil {
		return err
	}
	for _, t := range targets {
		if err := s.prepare(t); err != nil {
			return tableError{fmt.Errorf("table %q: %w", t.name, err), t}
		}
		// An upsert that lacks a NOT NULL column is rejected, even if the row exists and has a value in that column.
		if e := &t.edits[len(t.edits)-1]; again && e.verb == upsert && e.keys < len(e.columns) && len(e.columns) < len(s.tables[t.name].columns) {
			e.verb = patch
		}
	}
	edits := s.unwritten(targets)
	if err := s.checkOrder(records, edits); err != nil {
		return err
	}
	return s.commit(records, edits)
}

// commit applies edits in one transaction, in another order if a constraint needs that.
func (s *sink) commit(records []connect.Record, edits []*edit) error {
	s.assumedNew = false
	err := s.transact(records, edits, s.apply)
	if s.assumedNew && errors.Is(err, connect.ErrUnfit) {
		s.upsertsNew = true
		err = s.transact(records, edits, s.apply)
	}
	if !errors.Is(err, ErrConstraint) || !slices.ContainsFunc(edits, func(e *edit) bool { return e.isChange }) {
		return err
	}
	if len(edits) > 1 {
		err = s.transact(records, edits, s.applyDeferring)
	}
	// A constraint that is checked at the commit names no row.
	if errors.Is(err, ErrConstraint) && len(records) == 1 && edits[0].verb != truncate {
		return connect.Early{{Err: fmt.Errorf("table %q: %w", edits[0].target.name, s.withRemedy(edits[0], err))}}
	}
	return err
}

func (s *sink) Close() error { return s.db.close() }

func unfit(format string, args ...any) error { return connect.Unfit(fmt.Errorf(format, args...)) }
