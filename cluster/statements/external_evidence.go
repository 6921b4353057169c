package statements

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/querymemory"
	"github.com/millstream-io/millstream/cluster/statements/transient/scan"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology/connect/origin"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/debezium"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

const (
	newTopicRemedy = "have Debezium snapshot the table into a new topic, and declare that"
	// unitEntry and the name of a column are the entry of seenTypes for its unit of time.
	unitEntry = "unit of "
	// schemaEntry is there if the newest row has a schema, which tells all units.
	schemaEntry = unitEntry
	// oldestRecords is how many records of each partition show what a table was before its declaration.
	oldestRecords = 10
)

// weigh updates the Seen and SchemaDoubts of s, which are its own copies, and returns its Differs. before are its earlier SchemaDoubts.
func (s *source) weigh(e debezium.Evidence, before doubts, schemaless bool) (differs string) {
	listed := s.listsColumns()
	if delete(s.Seen, schemaEntry); !schemaless && slices.ContainsFunc(s.Columns, isClockTime) {
		s.Seen[schemaEntry] = "schema"
	}
	for _, c := range s.Columns {
		if c.Type.Kind == row.Varchar && c.Type.Rules == nil && s.SchemaDoubts[c.Name].Lacks == "" && listed &&
			e.Padded(c.Name, before[c.Name].Lacks == debezium.LacksPadding) {
			s.SchemaDoubts[c.Name] = debezium.Doubt{Lacks: debezium.LacksPadding, Equality: true}
		}
		mayBeYear := schemaless && s.MySQL && (c.Type.Kind == row.Int || c.Type.Kind == row.BigInt)
		if mayBeYear && e.Years(c.Name, before[c.Name].Lacks == debezium.LacksYear) {
			s.SchemaDoubts[c.Name] = debezium.Doubt{Lacks: debezium.LacksYear}
		}
		units := e.Units(c.Name)
		if !schemaless || len(units) == 0 {
			continue
		}
		if was := s.Seen[unitEntry+c.Name]; was != "" && !slices.Contains(units, was) {
			units = slices.Insert(units, 0, was)
		}
		if s.Seen[unitEntry+c.Name] = units[0]; len(units) > 1 {
			differs = fmt.Sprintf("reads column %s in one unit, and its numbers look like times in %s; %s",
				syntax.QuoteName(c.Name), strings.Join(units, " and "), newTopicRemedy)
		} else if declaresUnit := c.TimeUnit != "" && c.Type.Kind == row.Timestamp; declaresUnit && c.TimeUnit != units[0] {
			differs = fmt.Sprintf("reads column %s as %s, and its numbers look like times in %s; declare it again, with that unit",
				syntax.QuoteName(c.Name), c.TimeUnit, units[0])
		}
	}
	if len(e.Keys) > 1 {
		return fmt.Sprintf("has one key, and its topic has rows with the keys (%s); %s", strings.Join(e.Keys[:2], ") and ("), newTopicRemedy)
	}
	return differs
}

// evidence reads the oldest records of a topic beside its newest. There is none if a connector of Millstream has written them, because
// that supersedes the rows from before a change.
func (s *sampler) evidence(f *debezium.Format, topic string, newest []sql.Record) (debezium.Evidence, error) {
	t, err := s.port.Topic(engineCaller, broker.TopicRef{Name: topic})
	if err != nil {
		return debezium.Evidence{}, err
	}
	var oldest []sql.Record
	var size int64
	own, lease := false, querymemory.FromContext(s.ctx)
	defer func() { lease.Give(size) }()
	head := scan.Tail{Port: s.port, Who: engineCaller, Memory: lease, Offsets: oldestRecords, Oldest: true, Timeout: fitTime}
	err = head.Read(s.ctx, t, func(r record.Record) error {
		if own = own || isOwnChange(r); r.Value == nil || size > sampleBytes {
			return nil
		}
		n := int64(len(r.Key) + len(r.Value))
		if err := lease.Grow(n, "a sample of records"); err != nil {
			return err
		}
		oldest, size = append(oldest, sql.Record{Key: bytes.Clone(r.Key), Value: bytes.Clone(r.Value)}), size+n
		return nil
	})
	if err != nil || own {
		return debezium.Evidence{}, err
	}
	return f.Evidence(topic, append(oldest, newest...)), nil
}

func isOwnChange(r record.Record) bool {
	return slices.ContainsFunc(r.Headers, func(h record.Header) bool { return h.Key == origin.Header || h.Key == origin.HeaderSnapshot })
}

// takesFinding reports whether a declaration has a column, and neither a connector's description nor a warning.
func (s *source) takesFinding(c topicColumn) bool {
	return isCaptured(s.Source) && s.Topic == c.topic && s.Shape == "" && s.Doubts == nil && s.Differs == "" && hasColumn(s.Source, c.column)
}

// awaitsFinding reports whether a topic has no connector, and readers of a column who have no warning yet.
func (e *Engine) awaitsFinding(c topicColumn) bool {
	l := e.lineage(nil)
	unwarned := len(l.captured[c.topic]) == 0 || l.lacksFinding(c, anySource)
	return unwarned && l.of.unreadable() == nil && len(e.captureStates(e.ctx, c.topic)[c.topic]) == 0
}

// lacksFinding reports whether storeFinding would change a declaration.
func (l *lineage) lacksFinding(c topicColumn, concerns func(*source) bool) bool {
	return slices.ContainsFunc(l.captured[c.topic], func(s *source) bool { return s.takesFinding(c) && concerns(s) })
}

func anySource(*source) bool { return true }

// storeFinding sets the Differs of the declarations of a column, for what a reader has found in one record. The reader waits for that, so
// the warning comes before any result that has the record.
func (e *Engine) storeFinding(c topicColumn, differs string, concerns func(*source) bool) error {
	if !e.lineage(nil).lacksFinding(c, concerns) { // as for each further record
		return nil
	}
	ctx, cancel := context.WithTimeout(e.ctx, requestTime)
	defer cancel()
	err := e.change(ctx, func(draft *catalog) error {
		for key, s := range draft.sources {
			if s.takesFinding(c) && concerns(s) {
				updated := *s
				updated.Differs, draft.sources[key] = differs, &updated
			}
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("%w: store a warning about column %s of topic %s: %v", serde.ErrUnavailable, syntax.QuoteName(c.column), c.topic, err)
	}
	e.catalog() // so that readPolicy.run notices the change
	return nil
}

func (e *Engine) warnOfDays(topic, column string) error {
	c := topicColumn{topic, column}
	asTimestamp := func(s *source) bool {
		declared, _ := columnNamed(s.Source, column)
		return declared.Type.Kind == row.Timestamp
	}
	if !e.lineage(nil).lacksFinding(c, asTimestamp) || !e.awaitsFinding(c) {
		return nil
	}
	return e.storeFinding(c, "reads column "+syntax.QuoteName(column)+" as milliseconds, and has a number that looks like days; "+
		"declare it as DATE, or if its type has changed, "+newTopicRemedy, asTimestamp)
}
