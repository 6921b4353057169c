package ksql

import (
	"context"
	_ "embed"
	"net/http"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client/ksql"
	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/cluster/internal/querymemory"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

//go:embed openapi.json
var editorAPI []byte

// Catalog lists sources. *statements.Engine is one.
type Catalog interface {
	Sources(ctx context.Context, who broker.Who) ([]statements.SourceReport, error)
}

// MountEditor adds the routes that a SQL editor needs beside ksqlDB's. catalog is not called while the node starts.
func MountEditor(to *router.Router, catalog func() Catalog, queries *budget.Pool) {
	to.Mount(router.Set{OpenAPI: editorAPI, Routes: map[string]router.Route{
		"GET /api/v1/sql/catalog": func(c *router.Call) error { return listCatalog(c, catalog()) },
		"POST /api/v1/sql/parse":  func(c *router.Call) error { return parseScript(c, querymemory.Open(queries, c.Who)) },
	}})
}

type catalogSource struct {
	Name    string          `json:"name"`
	Kind    string          `json:"kind"`
	Topic   string          `json:"topic"`
	Columns []catalogColumn `json:"columns"`
}

type catalogColumn struct {
	Name string `json:"name"`
	Type string `json:"type"`
	Key  bool   `json:"key"`
}

func listCatalog(c *router.Call, catalog Catalog) error {
	all, err := catalog.Sources(c.Context(), c.Who)
	if err != nil {
		return err
	}
	return c.JSON(http.StatusOK, map[string]any{"user": userOf(c), "sources": each(all, func(s statements.SourceReport) catalogSource {
		columns := each(s.Columns, func(c sql.Column) catalogColumn { return catalogColumn{c.Name, c.Type.String(), c.Key} })
		return catalogSource{s.Name, sourceKind(s), s.Topic, columns}
	})})
}

func userOf(c *router.Call) string {
	if c.Who.Principal == nil {
		return ""
	}
	return c.Who.Principal.Name
}

func sourceKind(s statements.SourceReport) string {
	switch {
	case s.View:
		return either(s.Materialized, "materialized view", "view")
	case s.Undeclared:
		return either(s.Table, "captured table", "topic")
	}
	return either(s.Table, "table", "stream")
}

// scriptStatement locates a statement in a script, in bytes. It does not repeat the text, which may have secrets.
type scriptStatement struct {
	Start       int  `json:"start"`
	End         int  `json:"end"`
	Query       bool `json:"query"`
	Destructive bool `json:"destructive"`
	Secret      bool `json:"secret"`
}

// parseScript splits a script into statements, and runs nothing. A syntax error is a result, because editors ask while the user types.
func parseScript(c *router.Call, memory *querymemory.Lease) error {
	var body struct {
		SQL     string         `json:"sql"`
		Dialect syntax.Dialect `json:"dialect"`
	}
	if err := c.Decode(&body, `{"sql":"SHOW STREAMS; SELECT 1","dialect":"postgres"}`); err != nil {
		return err
	}
	if body.Dialect != "" && body.Dialect != syntax.KSQL && body.Dialect != syntax.Postgres {
		return fault.New(fault.InvalidRequest, "there is no dialect %.40q", body.Dialect).WithHint("write ksql or postgres")
	}
	defer memory.Release()
	if err := memory.Take(c.Context(), querymemory.TreeBytes(body.SQL), "the script"); err != nil {
		return err
	}
	parsed, err := syntax.ParseContext(c.Context(), body.SQL, body.Dialect)
	if err != nil && c.Context().Err() != nil {
		return err
	}
	located := each(parsed, func(s syntax.Statement) scriptStatement {
		at := s.Span()
		connector, ok := s.(*syntax.Connector)
		return scriptStatement{at.Pos.Offset, at.Pos.Offset + len(at.Text), isQuery(s), isDestructive(s), ok && connector.Verb == "CREATE"}
	})
	return c.JSON(http.StatusOK, map[string]any{"statements": located, "errors": positionsOf(err)})
}

// isDestructive reports whether a statement can delete or replace stored rows, a definition, a query's state or a topic. A plain
// INSERT does not count, since it shows all that it writes.
func isDestructive(s syntax.Statement) bool {
	switch s := s.(type) {
	case *syntax.Drop, *syntax.DropView, *syntax.DropList, *syntax.Modify:
		return true
	case *syntax.Insert:
		return s.OnConflict != nil && s.OnConflict.Set != nil
	case *syntax.Alter:
		return s.Owner.Text == ""
	case *syntax.SchemaCommand:
		return s.Verb == "DROP"
	case *syntax.Control:
		return s.Verb == "TERMINATE"
	case *syntax.Connector:
		return s.Verb == "DROP"
	case *syntax.Create:
		return s.OrReplace
	case *syntax.CreateView:
		return s.OrReplace
	}
	return false
}

func positionsOf(err error) []ksql.Position {
	return each(syntax.Errors(err), func(e *syntax.Error) ksql.Position {
		return ksql.Position{Offset: e.Pos.Offset, Line: e.Pos.Line, Column: e.Pos.Column, Message: e.Message}
	})
}
