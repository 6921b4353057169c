package ksql

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/client/ksql"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// each maps a list. The result is never nil, so that JSON has an empty list.
func each[A, B any](all []A, f func(A) B) []B {
	out := make([]B, len(all))
	for i, a := range all {
		out[i] = f(a)
	}
	return out
}

func entities(all []statements.Result) []ksql.Entity { return each(all, entity) }

func warnings(notes []string) []ksql.Warning {
	return each(notes, func(n string) ksql.Warning { return ksql.Warning{Message: n} })
}

func entity(r statements.Result) ksql.Entity {
	e := ksql.Entity{Type: string(r.Kind), Statement: r.Statement, Warnings: warnings(r.Notes)}
	switch r.Kind {
	case statements.Streams:
		e.Streams = each(r.Sources, listedSource)
	case statements.Tables, statements.Views:
		e.Type, e.Tables = "tables", each(r.Sources, listedSource)
	case statements.Topics:
		e.Type, e.Topics = "kafka_topics", each(r.Topics, func(t statements.TopicReport) ksql.Topic {
			return ksql.Topic{Name: t.Name, Replicas: slices.Repeat([]int{t.Replicas}, t.Partitions)}
		})
	case statements.Queries:
		e.Queries = each(r.Queries, describedQuery)
	case statements.Functions:
		e.Type, e.Functions = "function_names", each(r.Functions, describedFunction)
	case statements.Function:
		e.Type, e.Functions = "describe_function", each(r.Functions, describedFunction)
	case statements.Properties:
		e.Properties = each(slices.Sorted(maps.Keys(r.Properties)), func(name string) ksql.Property {
			return ksql.Property{Name: name, Value: r.Properties[name]}
		})
	case statements.Source:
		e.Type, e.Source = "sourceDescription", new(describedSource(r.Sources[0], r.Queries))
	case statements.Query:
		e.Type, e.Query = "queryDescription", new(describedQuery(r.Queries[0]))
	case statements.Connectors:
		e.Type, e.Connectors = "connector_list", each(r.Connectors, func(c statements.ConnectorReport) ksql.Connector {
			return ksql.Connector{Name: c.Name, Type: c.Type, Class: c.Class, State: c.State}
		})
	case statements.Connector:
		c := r.Connectors[0]
		e.Type, e.ConnectorClass, e.ConnectorStatus, e.ConnectorTopics = "connector_description", c.Class, c.Status, c.Topics
		e.Sources = each(r.Sources, func(s statements.SourceReport) ksql.Source { return describedSource(s, nil) })
	default:
		e.Type, e.Status = "currentStatus", &ksql.Status{Status: "SUCCESS", Message: r.Message, QueryID: r.QueryID}
		if len(r.Connectors) == 0 {
			e.CommandID = "statement/" + cmp.Or(r.QueryID, "none") + "/execute"
		} else if c := r.Connectors[0]; c.Info != nil {
			e.Type, e.ConnectorInfo = "connector_info", c.Info
		} else {
			e.Type, e.ConnectorName = "drop_connector", c.Name
		}
	}
	return e
}

func either(first bool, a, b string) string {
	if first {
		return a
	}
	return b
}

func listedSource(s statements.SourceReport) ksql.Source {
	return ksql.Source{
		Type: either(s.Table, "TABLE", "STREAM"), Name: s.Name, Topic: s.Topic, KeyFormat: s.KeyFormat, ValueFormat: s.ValueFormat,
		Windowed: s.WindowMs > 0, View: s.View, Materialized: s.Materialized,
	}
}

func describedSource(s statements.SourceReport, queries []statements.QueryReport) ksql.Source {
	query := func(id string) ksql.Query {
		if at := slices.IndexFunc(queries, func(q statements.QueryReport) bool { return q.ID == id }); at >= 0 {
			return describedQuery(queries[at])
		}
		return ksql.Query{ID: id}
	}
	d := listedSource(s)
	d.Fields = each(s.Columns, func(c sql.Column) ksql.Field {
		return ksql.Field{Name: c.Name, Schema: schemaOf(c.Type), Type: either(c.Key, "KEY", "")}
	})
	d.Timestamp, d.Partitions, d.Statement = s.Timestamp, s.Partitions, s.Statement
	d.Readers, d.Writers, d.Records, d.RecordsPerSecond = each(s.Readers, query), each(s.Writers, query), s.Records, s.RecordsPerSecond
	return d
}

func sourceColumns(s sql.Source) []row.Column {
	return each(s.Columns, func(c sql.Column) row.Column { return c.Column })
}

func describedQuery(q statements.QueryReport) ksql.Query {
	d := ksql.Query{
		ID: q.ID, Statement: q.Statement, Type: either(q.Push, "PUSH", "PERSISTENT"), State: q.State, Why: q.Why, Owner: q.Owner, App: q.App,
		Sources: q.Sources, Sinks: []string{}, SinkTopics: []string{}, DeadLetters: q.DeadLetters,
		Fields: each(q.Columns, field), Plan: q.Plan, Diagram: q.Diagram, LagRecords: q.LagRecords, Late: q.Late, Skipped: q.Skipped,
		Failures: each(q.Failures, func(f statements.Failure) ksql.Failure {
			return ksql.Failure{Line: f.Line, Column: f.Column, Why: f.Why, Count: f.Count}
		}),
		Relational: q.Relational, Stores: q.Stores, Unbounded: q.Unbounded,
		Degraded: q.Degraded, Unmatched: q.Unmatched, Misplaced: q.Misplaced,
		Watermarks: each(q.Watermarks, func(w statements.Watermark) ksql.Watermark { return ksql.Watermark(w) }),
	}
	if q.Sink != "" {
		d.Sinks, d.SinkTopics = []string{q.Sink}, []string{q.Topic}
	}
	return d
}

func describedFunction(f statements.FunctionReport) ksql.Function {
	return ksql.Function{Name: f.Name, Type: either(f.Aggregate, "AGGREGATE", "SCALAR"), Signatures: f.Signatures, Description: f.Description}
}

func field(c row.Column) ksql.Field { return ksql.Field{Name: c.Name, Schema: schemaOf(c.Type)} }

func schemaOf(t row.Type) ksql.Schema {
	s := ksql.Schema{Type: kindName(t.Kind), Fields: each(t.Fields, field), SQL: t.String()}
	if t.Element != nil {
		s.Member = new(schemaOf(*t.Element))
	}
	if t.Kind == row.Decimal {
		s.Parameters = map[string]int{"precision": t.Precision, "scale": t.Scale}
	}
	return s
}

// kindName is ksqlDB's name for a kind. ksqlDB has none for the type of NULL.
func kindName(k row.Kind) string {
	switch k {
	case row.Varchar, row.Unknown, row.Interval:
		return "STRING"
	case row.Int:
		return "INTEGER"
	}
	return string(k)
}

// typeName is a type as ksqlDB's clients read it.
func typeName(t row.Type) string {
	switch t.Kind {
	case row.Decimal:
		return t.String()
	case row.Array:
		return "ARRAY<" + typeName(*t.Element) + ">"
	case row.Map:
		return "MAP<STRING, " + typeName(*t.Element) + ">"
	case row.Struct:
		return "STRUCT<" + strings.Join(each(t.Fields, columnName), ", ") + ">"
	}
	return kindName(t.Kind)
}

func columnName(c row.Column) string { return backquoted(c.Name) + " " + typeName(c.Type) }

// backquoted quotes a name, which makes it case-sensitive.
func backquoted(name string) string { return "`" + strings.ReplaceAll(name, "`", "``") + "`" }
