package postgres

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/topology/sql/pgcatalog"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// report is the result of SHOW, DESCRIBE or EXPLAIN. Its columns follow from the syntax, since clients ask for them first.
type report struct {
	tag     string
	columns []row.Column
	rows    func(context.Context, statements.Request) ([]row.Row, error)
}

// layout presents a result of the engine.
type layout struct {
	columns []row.Column
	rows    func(statements.Result) []row.Row
}

var (
	sourceLayout    = layout{columns("name", "type", "topic", "key_format", "value_format", "readers", "writers"), sourceRows}
	extendedLayout  = layout{slices.Concat(sourceLayout.columns, columns("#records", "statement")), extendedSourceRows}
	functionLayout  = layout{columns("name", "type", "signature", "description"), functionRows}
	connectorLayout = layout{columns("name", "type", "class", "state", "#tasks", "topics", "error"), connectorRows}
	columnLayout    = layout{columns("name", "type", "key"), columnRows}
	explainLayout   = layout{columns("QUERY PLAN"), explanationRows}
	detailLayout    = layout{columns("description"), explanationRows}

	// listings has the layouts of SHOW, but those of streams, tables and views.
	listings = map[string]layout{
		"TOPICS":     {columns("name", "#partitions", "#replicas"), topicRows},
		"QUERIES":    {columns("id", "type", "state", "reason", "owner", "sink", "statement"), queryRows},
		"FUNCTIONS":  functionLayout,
		"PROPERTIES": {columns("name", "value"), propertyRows},
	}
)

// columns returns text columns, and a BIGINT for each name after a #.
func columns(names ...string) []row.Column {
	all := make([]row.Column, len(names))
	for i, name := range names {
		all[i] = row.Column{Name: name, Type: row.Of(row.Varchar)}
		if number, ok := strings.CutPrefix(name, "#"); ok {
			all[i] = row.Column{Name: number, Type: row.Of(row.BigInt)}
		}
	}
	return all
}

// reportOf returns nil for a statement without a report.
func (c *conn) reportOf(parsed syntax.Statement) (*report, error) {
	if command, ok := parsed.(*syntax.SessionCommand); ok && command.Verb == "SHOW" {
		return c.settingReport(command.Name.Text)
	}
	tag, l := layoutOf(parsed)
	if tag == "" {
		return nil, nil
	}
	return &report{tag, l.columns, func(ctx context.Context, r statements.Request) ([]row.Row, error) {
		results, err := c.server.engine.Execute(ctx, r)
		if err != nil {
			return nil, err
		}
		c.notice(results[0].Notes...)
		return l.rows(results[0]), nil
	}}, nil
}

func layoutOf(parsed syntax.Statement) (tag string, l layout) {
	switch st := parsed.(type) {
	case *syntax.Show:
		l, ok := listings[st.What]
		if !ok {
			l = choose(st.Extended, extendedLayout, sourceLayout)
		}
		return "SHOW", choose(st.Extended && st.What == "QUERIES", detailLayout, l)
	case *syntax.Describe:
		return "DESCRIBE", choose(st.Function, functionLayout, choose(st.Extended, detailLayout, columnLayout))
	case *syntax.Explain:
		return "EXPLAIN", explainLayout
	case *syntax.Connector:
		if st.Verb == "SHOW" || st.Verb == "DESCRIBE" {
			return st.Verb, connectorLayout
		}
	}
	return "", l
}

func choose[T any](first bool, a, b T) T {
	if first {
		return a
	}
	return b
}

// settingReport is SHOW name, or SHOW ALL without a name.
func (c *conn) settingReport(name string) (*report, error) {
	if name == "" {
		return &report{"SHOW", columns("name", "setting", "description"), func(context.Context, statements.Request) (rows []row.Row, _ error) {
			for _, s := range pgcatalog.Settings() {
				rows = append(rows, rowOf(s.Name, s.In(c.settings.current.values), s.Description))
			}
			return rows, nil
		}}, nil
	}
	setting, err := pgcatalog.FindSetting(name)
	value := func(s *settings) string { return setting.In(s.values) }
	switch {
	case err == nil:
		name = setting.Name
	case name == dialectProperty:
		value = func(s *settings) string { return string(s.dialect()) }
	case c.settings.current.properties[name] != "":
		value = func(s *settings) string { return s.properties[name] }
	default:
		return nil, err
	}
	return &report{"SHOW", columns(name), func(context.Context, statements.Request) ([]row.Row, error) {
		return []row.Row{rowOf(value(c.settings.current))}, nil
	}}, nil
}

func rowOf(values ...any) row.Row {
	r := make(row.Row, len(values))
	for i, value := range values {
		switch v := value.(type) {
		case int:
			r[i] = row.FromInt(int64(v))
		case int64:
			r[i] = row.FromInt(v)
		case []string:
			r[i] = row.FromText(strings.Join(v, ", "))
		default:
			r[i] = row.FromText(fmt.Sprint(v))
		}
	}
	return r
}

func sourceType(s statements.SourceReport) string {
	if s.View {
		return viewKeyword(s.Materialized)
	}
	return sourceKeyword(s.Table)
}

func sourceKeyword(table bool) string { return choose(table, "TABLE", "STREAM") }

func viewKeyword(materialized bool) string { return choose(materialized, "MATERIALIZED VIEW", "VIEW") }

func sourceRows(r statements.Result) (rows []row.Row) {
	for _, s := range r.Sources {
		rows = append(rows, rowOf(s.Name, sourceType(s), s.Topic, s.KeyFormat, s.ValueFormat, s.Readers, s.Writers))
	}
	return rows
}

func extendedSourceRows(r statements.Result) []row.Row {
	rows := sourceRows(r)
	for i, s := range r.Sources {
		rows[i] = append(rows[i], rowOf(s.Records, s.Statement)...)
	}
	return rows
}

func columnRows(r statements.Result) (rows []row.Row) {
	for _, s := range r.Sources {
		for _, c := range s.Columns {
			if !c.Hidden {
				rows = append(rows, rowOf(c.Name, c.Type, choose(c.Key, choose(s.Table, "PRIMARY KEY", "KEY"), "")))
			}
		}
	}
	return rows
}

func topicRows(r statements.Result) (rows []row.Row) {
	for _, t := range r.Topics {
		rows = append(rows, rowOf(t.Name, t.Partitions, t.Replicas))
	}
	return rows
}

func queryRows(r statements.Result) (rows []row.Row) {
	for _, q := range r.Queries {
		rows = append(rows, rowOf(q.ID, choose(q.Push, "PUSH", "PERSISTENT"), q.State, reasons(q), q.Owner, q.Sink, q.Statement))
	}
	return rows
}

// reasons says why a query does not run, or is degraded.
func reasons(q statements.QueryReport) (all []string) {
	if q.Why != "" {
		all = append(all, q.Why)
	}
	if q.Degraded.Any() {
		all = append(all, "degraded: "+q.Degraded.String())
	}
	return all
}

func functionRows(r statements.Result) (rows []row.Row) {
	for _, f := range r.Functions {
		rows = append(rows, rowOf(f.Name, choose(f.Aggregate, "AGGREGATE", "SCALAR"), strings.Join(f.Signatures, "\n"), f.Description))
	}
	return rows
}

func propertyRows(r statements.Result) (rows []row.Row) {
	for _, name := range slices.Sorted(maps.Keys(r.Properties)) {
		rows = append(rows, rowOf(name, r.Properties[name]))
	}
	return rows
}

func connectorRows(r statements.Result) (rows []row.Row) {
	for _, c := range r.Connectors {
		rows = append(rows, rowOf(c.Name, c.Type, c.Class, c.State, c.Tasks, c.Topics, c.Trace))
	}
	return rows
}
