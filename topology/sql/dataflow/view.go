package dataflow

import (
	"cmp"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// rowIDColumn is the hidden key column of a view whose own columns have no key.
const rowIDColumn = "_row_id"

// NewView prepares a materialized view from its statement and its bound plan. Compile may still refuse it. Errors are *syntax.Error.
func NewView(st *syntax.CreateView, bound *rel.Plan, env source.Env) (*Query, error) {
	q, err := NewPush(bound, env)
	if err != nil {
		return nil, err
	}
	create := &syntax.Create{Name: st.Name, Table: true}
	for _, p := range st.With {
		switch name := strings.ToUpper(p.Name.Text); name {
		case "STATE_TTL":
			if q.StateTTLMs, err = readTTL(p); err != nil {
				return nil, err
			}
		case "KAFKA_TOPIC", "PARTITIONS", "REPLICAS", "FORMAT", "KEY_FORMAT", "VALUE_FORMAT":
			create.With = append(create.With, p)
		default:
			return nil, syntax.Codef("22023", p.Name.Pos, "a materialized view has no property %s; there are STATE_TTL, KAFKA_TOPIC, "+
				"PARTITIONS, REPLICAS, FORMAT, KEY_FORMAT and VALUE_FORMAT", syntax.QuoteName(p.Name.Text))
		}
	}
	with, err := source.ReadWith(create)
	if err != nil {
		return nil, err
	}
	sink := with.Source
	sink.KeyFormat, sink.WrappedKey = cmp.Or(sink.KeyFormat, source.JSONFormat), len(q.Key) <= 1
	for _, name := range []string{sink.KeyFormat, sink.ValueFormat} {
		if name == source.KafkaFormat || name == source.NoFormat || name == "DELIMITED" {
			return nil, unsupported(st.Name.Pos, "the format %s cannot carry every row of a view, such as a NULL key; use JSON or AVRO", name)
		}
	}
	if scans := scansOf(q.Plan.Root); len(scans) > 0 {
		sink.Partitions = cmp.Or(sink.Partitions, scans[0].Source.Partitions)
	}
	if sink.Columns, err = q.viewColumns(st); err != nil {
		return nil, err
	}
	q.Sink, q.Layout = &sink, Layout
	return q, nil
}

func readTTL(p syntax.Property) (int64, error) {
	if v, err := row.ParseText(row.Of(row.Interval), p.Value); err == nil && v.Set {
		months, days, ms := v.Interval()
		if ms += (months*30 + days) * dayMs; ms >= 1000 && ms <= 100*366*dayMs {
			return ms, nil
		}
	}
	return 0, syntax.Codef("22023", p.ValuePos, "STATE_TTL takes an interval from 1 second to 100 years, such as '7 days'")
}

func (q *Query) viewColumns(st *syntax.CreateView) (all []source.Column, err error) {
	if len(st.Columns) > q.Plan.Visible {
		return nil, syntax.Codef("42601", st.Columns[q.Plan.Visible].Pos, "there are more names than the SELECT has columns")
	}
	columns, taken := slices.Clone(q.Plan.Root.Columns), map[string]bool{}
	for i, name := range st.Columns {
		columns[i].Name = name.Text
	}
	key := q.Key
	if len(key) == 0 {
		key, columns = []int{len(columns)}, withRowID(columns)
	}
	for i, c := range columns {
		hidden, isKey := i >= q.Plan.Visible, slices.Contains(key, i)
		for hidden && taken[strings.ToLower(c.Name)] {
			c.Name += "_"
		}
		if taken[strings.ToLower(c.Name)] {
			return nil, syntax.Codef("42701", st.Name.Pos, "the view has two columns named %s; rename one with AS", syntax.QuoteName(c.Name))
		}
		taken[strings.ToLower(c.Name)] = true
		c.Type = source.ResultType(c.Type, q.Plan.Times)
		c.Type.Kind = cmp.Or(c.Type.Kind, row.Varchar)
		all = append(all, source.Column{Column: c, Key: isKey, Hidden: hidden, OnlyInKey: hidden && isKey})
	}
	return all, nil
}

func withRowID(columns []row.Column) []row.Column {
	return append(slices.Clip(columns), row.Column{Name: rowIDColumn, Type: row.Of(row.Varchar)})
}
