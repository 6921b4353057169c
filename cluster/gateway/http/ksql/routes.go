package ksql

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client/ksql"
	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/cluster/gateway/http/internal/confluent"
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/cluster/internal/querymemory"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// statementTimeout bounds the statements of one request, which may create many topics.
const statementTimeout = 2 * time.Minute

// Engine runs statements. *statements.Engine is one.
type Engine interface {
	Execute(ctx context.Context, r statements.Request) ([]statements.Result, error)
	Query(ctx context.Context, r statements.Request, out statements.Rows) (statements.Ending, error)
	CloseQuery(who broker.Who, id string) error
}

// Options is what the routes need. Engine and ClusterID are not called while the node starts.
type Options struct {
	Engine    func() Engine
	ClusterID func() string
	// Healthy reports whether the node can do its work. It must not block.
	Healthy func() bool
	// Queries is the engine's share of memory; nil has no limit.
	Queries *budget.Pool
}

// call is one admitted request.
type call struct {
	confluent.Request
	engine    Engine
	clusterID string
	memory    *querymemory.Lease
}

// routes are ksqlDB's. A route that returns an error has sent nothing.
var routes = map[string]func(*call) error{
	"POST /ksql":           func(c *call) error { return c.statements(nil) },
	"POST /query":          func(c *call) error { return c.statements(c.framing(&chunked)) },
	"POST /query-stream":   func(c *call) error { return c.statements(c.framing(&delimited)) },
	"POST /close-query":    (*call).closeQuery,
	"POST /inserts-stream": (*call).inserts,
	"GET /info":            (*call).info,
}

// Mount adds the routes.
func Mount(to *router.Router, o Options) {
	set := router.Set{Unlisted: true, Streaming: true, Refuse: refuse, Routes: map[string]router.Route{}}
	for pattern, handle := range routes {
		set.Routes[pattern] = func(c *router.Call) error {
			memory := querymemory.Open(o.Queries, c.Who)
			defer memory.Release()
			return handle(&call{confluent.Request{Call: c}, o.Engine(), o.ClusterID(), memory})
		}
	}
	to.Mount(set)
	to.Mount(router.Set{
		Unlisted: true, Gate: router.Anonymous(true), WhileStarting: true, Routes: map[string]router.Route{"GET /healthcheck": o.healthcheck},
	})
}

func (o Options) healthcheck(c *router.Call) error {
	status := http.StatusOK
	if c.Port == nil || !o.Healthy() {
		status = http.StatusServiceUnavailable
	}
	return c.JSON(status, struct {
		Healthy bool     `json:"isHealthy"`
		Details struct{} `json:"details"`
	}{Healthy: status == http.StatusOK})
}

func refuse(c *router.Call, err error) {
	e := ksqlError(c.Context(), confluent.FromRouter(err))
	if e.Code/100 == http.StatusUnauthorized {
		router.Challenge(c.Writer)
	}
	c.Out.Document(e.Code/100, e)
}

// statements responds with results, or with rows if there is a query and f is not nil.
func (c *call) statements(f *framing) error {
	r, err := c.request()
	if err != nil {
		return err
	}
	if err := c.memory.Take(c.Context(), querymemory.TreeBytes(r.Text), "the statement's text"); err != nil {
		return err
	}
	parsed, _ := r.ParseContext(c.Context()) // the engine reports errors
	c.memory.Release()                       // and charges its own tree
	if at := slices.IndexFunc(parsed, isQuery); at >= 0 && f == nil {
		wrong := syntax.Errorf(parsed[at].Span().Pos, "/ksql sends no rows; send SELECT and PRINT to /query or /query-stream")
		return &ksql.Error{Type: statementError, Code: 40002, Message: syntax.Marked(r.Text, wrong), Reason: fault.InvalidRequest.Reason()}
	} else if at >= 0 {
		return c.query(r, f)
	}
	if at := slices.IndexFunc(parsed, hasReturning); at >= 0 {
		wrong := syntax.Errorf(parsed[at].Span().Pos, "this API has no place for the rows of RETURNING; use the PostgreSQL listener")
		return &ksql.Error{Type: statementError, Code: 40002, Message: syntax.Marked(r.Text, wrong), Reason: fault.InvalidRequest.Reason()}
	}
	if slices.ContainsFunc(parsed, hasValues) {
		if err := c.AwaitQuotaFirst(c.Context(), c.Writer, router.Produce); err != nil {
			return err
		}
		c.Count(router.Produce, len(r.Text))
	}
	ctx, cancel := context.WithTimeout(c.Context(), statementTimeout)
	defer cancel()
	results, err := c.engine.Execute(ctx, r)
	var written int
	for _, result := range results {
		written += int(result.WrittenBytes)
	}
	if written > len(r.Text) { // a short UPDATE may write much
		c.Count(router.Produce, written-len(r.Text))
	}
	if err != nil {
		failure := ksqlError(ctx, err)
		failure.Entities = entities(results)
		return failure
	}
	c.Out.Document(http.StatusOK, entities(results))
	return nil
}

func isQuery(s syntax.Statement) bool {
	switch s.(type) {
	case *syntax.Query, *syntax.Print:
		return true
	}
	return false
}

func hasValues(s syntax.Statement) bool {
	verb, _ := syntax.WritesRows(s)
	return verb != ""
}

func hasReturning(s syntax.Statement) bool {
	_, returns := syntax.WritesRows(s)
	return returns
}

const likeStatements = `{"ksql":"SHOW STREAMS;"}, or the statements alone`

// request reads the body as JSON or as SQL text, whatever its Content-Type: no statement begins with a brace.
func (c *call) request() (statements.Request, error) {
	r := statements.Request{Who: c.Who, Properties: map[string]string{}}
	b, err := c.ReadText(likeStatements)
	if err != nil {
		return r, err
	}
	r.Text = string(b)
	if bytes.HasPrefix(bytes.TrimSpace(b), []byte("{")) {
		var body struct {
			KSQL, SQL                                       string
			StreamsProperties, Properties, SessionVariables map[string]json.RawMessage
		}
		if err := confluent.Decode(b, &body, likeStatements); err != nil {
			return r, err
		}
		if len(body.SessionVariables) > 0 {
			return r, badRequest("sessionVariables are not there yet; write the values into the statement")
		}
		r.Text = cmp.Or(body.KSQL, body.SQL)
		for _, some := range []map[string]json.RawMessage{body.StreamsProperties, body.Properties} {
			for name, raw := range some {
				value := string(raw)
				_ = json.Unmarshal(raw, &value) // a number or a boolean stays as it is written
				r.Properties[name] = value
			}
		}
	}
	switch {
	case strings.TrimSpace(r.Text) == "":
		return r, badRequest("the body has no statement; send one like %s", likeStatements)
	case strings.HasPrefix(r.Text, "ksql="), strings.HasPrefix(r.Text, "sql="):
		return r, badRequest("the body is a form; send one like %s", likeStatements)
	}
	return r, nil
}

func (c *call) closeQuery() error {
	const like = `{"queryId":"the one in the header of the query"}`
	var body struct{ QueryID string }
	if err := c.ReadJSON(&body, like); err != nil {
		return err
	}
	if body.QueryID == "" {
		return badRequest("the body names no query; send one like %s", like)
	}
	if err := c.engine.CloseQuery(c.Who, body.QueryID); err != nil {
		return err
	}
	c.Out.Document(http.StatusOK, struct{}{})
	return nil
}

// dialect is the ksqlDB version whose API this is. Clients use it to decide what they send.
const dialect = "0.29.0"

func (c *call) info() error {
	c.Out.Document(http.StatusOK, map[string]any{"KsqlServerInfo": map[string]string{
		"version": dialect, "kafkaClusterId": c.clusterID, "ksqlServiceId": "millstream", "serverStatus": "RUNNING",
	}})
	return nil
}

const (
	statementError = "statement_error"
	genericError   = "generic_error"
)

func badRequest(format string, args ...any) error {
	return schema.Refuse(schema.BadRequest, format, args...)
}

// ksqlError converts err to ksqlDB's error format. For a canceled request it reports the cause of ctx.
func ksqlError(ctx context.Context, err error) *ksql.Error {
	if failure, ok := errors.AsType[*ksql.Error](err); ok {
		return failure
	}
	if e, ok := errors.AsType[*schema.Error](err); ok && fault.CodeOf(err) == fault.Unknown {
		failure := &ksql.Error{Type: genericError, Code: e.Code.Status() * 100, Message: e.Message}
		switch e.Code {
		case schema.BodyTooLarge:
			failure.Message = fmt.Sprintf("the body has more than %d bytes; send it in several requests", confluent.MaxBodyBytes)
		case schema.BadRequest:
			failure.Code = http.StatusBadRequest * 100
		}
		return failure
	}
	if errors.Is(err, context.Canceled) && ctx.Err() != nil {
		err = context.Cause(ctx)
	} else if errors.Is(err, context.DeadlineExceeded) && fault.CodeOf(err) == fault.Unknown {
		err = fault.New(fault.RequestTimedOut, "the request timed out, and a change may have been made").
			WithHint("check with SHOW, and see `millstream cluster health`")
	}
	code := fault.CodeOf(err)
	failure := &ksql.Error{Type: genericError, Code: code.HTTP() * 100, Message: err.Error(), Reason: code.Reason()}
	if f, ok := errors.AsType[*fault.Error](err); ok {
		failure.Hint = f.Hint
		if strings.Contains(f.Message, "\n") && f.Hint != "" { // the last line points at the error's column
			failure.Message = f.Message + "\n" + f.Hint
		}
	}
	if all := syntax.Errors(err); len(all) > 0 {
		failure.SQLState, failure.Positions = all[0].Code, positionsOf(err)
	}
	if errors.Is(err, querymemory.ErrFull) {
		failure.SQLState = querymemory.SQLState
	}
	if code.HTTP() == http.StatusBadRequest {
		failure.Type, failure.Code = statementError, 40001
	}
	return failure
}
