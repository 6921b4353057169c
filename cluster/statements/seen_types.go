package statements

// A declaration that lists its columns, or that reads an external Debezium, cannot follow its table, so its readers are warned of a change.
// Its author may have chosen another type on purpose. Therefore the table is compared with what it was, not with the declaration:
//
//	declared  at first  now
//	VARCHAR   INTEGER   INTEGER  accepted
//	VARCHAR   VARCHAR   INTEGER  a warning, until it is declared again
//	BIGINT    INTEGER   BIGINT   accepted

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect/convert"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/debezium"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/row"
	sqlsource "github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// externalInterval is how often a node samples the topics of an external Debezium that have grown.
const externalInterval = 5 * time.Second

// seenTypes has the accepted types of a table by column, and its key under keyEntry, where they are not the declared ones.
type seenTypes map[string]string

const keyEntry = ""

// describedType names what decides how values are read and compared. The name is stored.
func describedType(t row.Type) string {
	name := t.String()
	if t.Postgres == "timestamp" {
		name += " local"
	}
	if t.Rules != nil {
		name += " " + strings.TrimSpace(string(t.Rules.Class)+" "+t.Rules.Collation.Name)
	}
	return strings.TrimSpace(name)
}

// jsonType is describedType for JSON without a schema. "" means unknown.
func jsonType(t row.Type) string {
	switch t.Kind {
	case row.Int, row.BigInt, row.Double:
		return "number"
	case row.Varchar:
		return "string"
	case row.Boolean:
		return "boolean"
	}
	return ""
}

// observe updates s.Seen, and lists the entries that have changed. s is not in a catalog yet. With accept, no difference is a change.
func (s *source) observe(table []sql.Column, name func(row.Type) string, accept bool) (changed []string) {
	if len(table) == 0 {
		return nil
	}
	seen := seenTypes{}
	maps.Copy(seen, s.Seen)
	compare := func(entry, declared, now string, fits bool) {
		switch was := cmp.Or(seen[entry], declared); {
		case now == "":
		case now == declared:
			delete(seen, entry)
		case accept || fits || was == "":
			seen[entry] = now
		case now != was:
			changed = append(changed, entry)
		}
	}
	compare(keyEntry, keyNames(s.Source), keyNames(sql.Source{Columns: table}), false)
	for _, now := range table {
		exact := hasColumn(s.Source, now.Name)
		for _, c := range s.Columns {
			if c.Name == now.Name || !exact && strings.EqualFold(c.Name, now.Name) {
				fits := widens(now.Type, c.Type) && name(c.Type) != "" || s.Seen == nil && !debezium.TypeChanged(c.Type, now.Type)
				compare(c.Name, name(c.Type), name(now.Type), fits)
			}
		}
	}
	s.Seen = seen
	return changed
}

// misfit returns the Differs of a declaration that does not follow its table. changed is from observe.
func (s *source) misfit(table []sql.Column, changed []string, keyRemedy string) string {
	declared, now := keyNames(s.Source), keyNames(sql.Source{Columns: table})
	whole := strings.EqualFold(declared, sqlsource.RowKey) || strings.EqualFold(now, sqlsource.RowKey)
	switch {
	case now != "" && declared != now && !whole:
		return fmt.Sprintf("has the key (%s), and the table has (%s); %s", declared, now, keyRemedy)
	case len(changed) == 0:
		return ""
	case changed[0] == keyEntry:
		return "is older than the table's key; " + keyRemedy
	}
	return "does not have the table's new type of column " + syntax.QuoteName(changed[0]) + "; declare it again, with that type"
}

// compareWithRecords compares a declaration that is not in a catalog yet with the newest row of its topic.
func (b *binder) compareWithRecords(s *source) error {
	f, ok := b.formats[sqlsource.DebeziumFormat].(*debezium.Format)
	if !ok || !b.may(access.Read, topicNamed(s.Topic)) {
		return nil
	}
	records, err := b.sampler.newest(s.Topic, fitTime)
	if err != nil {
		return err
	}
	if s.Absent = b.absentFromRows(s, records); b.engine.mayOmitNulls(s.Topic, records) {
		defer s.warnOfOmitted() // another difference comes first
	}
	s.MySQL = s.MySQL || b.isOfMySQL(s.Topic)
	for i, r := range slices.Backward(records) {
		table, guessed, err := f.Infer(s.Topic, records[i:i+1])
		if err != nil {
			return err
		} else if len(table) == 0 { // a delete
			continue
		}
		evidence, err := b.sampler.evidence(f, s.Topic, records)
		if err != nil {
			return err
		}
		s.compareWithRow(table, guessed, r.Value, evidence)
		return nil
	}
	return nil
}

// compareWithRow takes the columns that were inferred from the value of a record.
func (s *source) compareWithRow(table []sql.Column, guessed bool, value []byte, evidence debezium.Evidence) {
	name, before := describedType, s.SchemaDoubts
	if s.SchemaDoubts = s.doubtsBeside(table); guessed {
		name, s.SchemaDoubts = jsonType, doubts{}
		clearUntyped(table, value)
	}
	changed := s.observe(table, name, s.Seen == nil && s.listsColumns())
	s.Differs = cmp.Or(s.misfit(table, changed, newTopicRemedy), s.weigh(evidence, before, guessed))
	if len(s.SchemaDoubts) == 0 {
		s.SchemaDoubts = nil // as it is read back
	}
}

// clearUntyped clears the guessed type of each column whose value in plain JSON does not tell it.
func clearUntyped(table []sql.Column, value []byte) {
	var spec format.Spec
	var slots []int
	for i, c := range table {
		spec.Columns, slots = append(spec.Columns, c.Column), append(slots, i)
	}
	values := make(row.Row, len(table))
	if read, err := debezium.New(convert.Auto(nil)).Reader(spec, slots); err != nil || read(value, values) != nil {
		clear(values)
	}
	for i, v := range values {
		if !v.Set || v.Text == "NaN" || strings.HasSuffix(v.Text, "Infinity") {
			table[i].Type = row.Type{}
		}
	}
}

// compareExternal compares the declarations of those topics that no connector describes. A difference stays until the table is declared
// again, because its records do. A topic that cannot be sampled is left for the next call; its readers meet the same error.
func (e *Engine) compareExternal(ctx context.Context, topics []string) (failed error) {
	l := e.lineage(nil)
	for _, topic := range topics {
		for _, s := range l.captured[topic] {
			if s.Shape == "" && s.Doubts == nil && s.Differs == "" && l.of.unreadable() == nil && len(e.captureStates(ctx, topic)[topic]) == 0 {
				failed = errors.Join(failed, e.compareIfGrown(ctx, l, s))
			}
		}
	}
	return failed
}

func (e *Engine) compareIfGrown(ctx context.Context, l *lineage, s *source) error {
	b, next := e.binder(e.requester(engineCaller), e.sampler(ctx), l.of, Request{}), *s
	defer b.sampler.forget(s.Topic)
	_, ends, err := b.offsets(s.Topic, client.TimestampLatest)
	if was, ok := l.sampled.Load(s); err != nil || ok && slices.Equal(was.([]record.Offset), ends) {
		return ctx.Err()
	}
	if err := b.compareWithRecords(&next); err != nil {
		return ctx.Err()
	}
	err = e.change(ctx, func(draft *catalog) error {
		now := draft.sources[fold(s.Name)]
		if now != nil && now.Differs == "" && now.Shape == "" && now.Sparse == s.Sparse && reflect.DeepEqual(now.Source, s.Source) {
			updated := *now
			updated.Absent = next.Absent
			updated.Seen, updated.Differs, updated.MySQL, updated.SchemaDoubts = next.Seen, next.Differs, next.MySQL, next.SchemaDoubts
			draft.sources[fold(s.Name)] = &updated
		}
		return nil
	})
	if err == nil {
		l.sampled.Store(s, ends)
	}
	return err
}
