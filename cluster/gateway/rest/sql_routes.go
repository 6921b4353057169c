package rest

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
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// statementPatience bounds the statements of one request, which may make many topics.
const statementPatience = 2 * time.Minute

// Engine runs statements. *statements.Engine is one.
type Engine interface {
	Execute(ctx context.Context, r statements.Request) ([]statements.Result, error)
	Query(ctx context.Context, r statements.Request, out statements.Rows) (statements.Ending, error)
	CloseQuery(who broker.Who, id string) error
}

// SQL is what the routes of SQL work with.
type SQL struct {
	// Behind returns what is asked, and the id of the cluster; nil while the member starts.
	Behind func() (Engine, string)
	// Healthy reports whether the member can do its work. It must not block.
	Healthy func() bool
	// Closing is closed when the member begins to close, which ends all answers that go on.
	Closing <-chan struct{}
	// KeepAlive is how often a query without rows sends something, Stall how long a client may take nothing. Zero is 15 s and 30 s.
	KeepAlive, Stall time.Duration
}

// sqlCall is one request of SQL that was let in.
type sqlCall struct {
	*call
	engine    Engine
	clusterID string
	out       *router.StreamWriter
	w         http.ResponseWriter // for headers
}

// sqlRoutes are ksqlDB's. One that returns an error has sent nothing.
var sqlRoutes = map[string]func(*sqlCall) error{
	"POST /ksql":           func(c *sqlCall) error { return c.statements(nil) },
	"POST /query":          func(c *sqlCall) error { return c.statements(c.framing(&chunked)) },
	"POST /query-stream":   func(c *sqlCall) error { return c.statements(c.framing(&delimited)) },
	"POST /close-query":    (*sqlCall).closeQuery,
	"POST /inserts-stream": (*sqlCall).inserts,
	"GET /info":            (*sqlCall).info,
}

func (d *door) mountSQL(mux *http.ServeMux) {
	pace := router.Pace{Closing: d.o.SQL.Closing, KeepAlive: d.o.SQL.KeepAlive, Stall: d.o.SQL.Stall}
	for pattern, answer := range sqlRoutes {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			ctx, out := router.OpenStreamWriter(w, r, pace)
			defer out.Close()
			if err := d.serveSQL(w, out, r.WithContext(ctx), answer); err != nil {
				refusal := sqlRefusal(ctx, err)
				if refusal.Code/100 == http.StatusUnauthorized {
					router.AskForLogin(w)
				}
				out.Document(refusal.Code/100, refusal)
			}
		})
	}
	mux.HandleFunc("GET /healthcheck", func(w http.ResponseWriter, r *http.Request) {
		engine, _ := d.o.SQL.Behind()
		healthy := engine != nil && d.o.SQL.Healthy()
		w.Header().Set("Connection", "close") // it has no login, and would only wait in the lobby
		w.Header().Set("Content-Type", jsonType)
		if !healthy {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		_, _ = fmt.Fprintf(w, `{"isHealthy":%t,"details":{}}`+"\n", healthy) // the client has gone
	})
}

func (d *door) serveSQL(w http.ResponseWriter, out *router.StreamWriter, r *http.Request, answer func(*sqlCall) error) (err error) {
	c := &sqlCall{out: out, w: w}
	if c.call, err = d.admit(w, r); err != nil {
		return err
	}
	if c.engine, c.clusterID = d.o.SQL.Behind(); c.engine == nil {
		return errStarting
	}
	defer c.ReleaseAll()
	return answer(c)
}

// statements answers with results, or with rows where there is a query and a framing for it.
func (c *sqlCall) statements(f *framing) error {
	r, err := c.request()
	if err != nil {
		return err
	}
	parsed, _ := syntax.Parse(r.Text) // the engine tells what is wrong
	if at := slices.IndexFunc(parsed, isQuery); at >= 0 && f == nil {
		wrong := syntax.Errorf(parsed[at].Span().Pos, "/ksql sends no rows; send SELECT and PRINT to /query or /query-stream")
		return &ksql.Error{Type: statementError, Code: 40002, Message: syntax.Marked(r.Text, wrong), Reason: fault.InvalidRequest.Reason()}
	} else if at >= 0 {
		return c.query(r, f)
	}
	if slices.ContainsFunc(parsed, hasValues) {
		if err := c.PayFirst(c.Context(), c.w, router.Produce); err != nil {
			return err
		}
		c.Count(router.Produce, len(r.Text))
	}
	ctx, cancel := context.WithTimeout(c.Context(), statementPatience)
	defer cancel()
	results, err := c.engine.Execute(ctx, r)
	if err != nil {
		refusal := sqlRefusal(ctx, err)
		refusal.Entities = entities(results)
		return refusal
	}
	c.out.Document(http.StatusOK, entities(results))
	return nil
}

func isQuery(s syntax.Statement) bool {
	switch s.(type) {
	case *syntax.Select, *syntax.Print:
		return true
	}
	return false
}

func hasValues(s syntax.Statement) bool {
	insert, ok := s.(*syntax.Insert)
	return ok && insert.Select == nil
}

const likeStatements = `{"ksql":"SHOW STREAMS;"}, or the statements alone`

// request reads the body, whatever type is named: no statement begins with a brace.
func (c *sqlCall) request() (statements.Request, error) {
	r := statements.Request{Who: c.Who, Properties: map[string]string{}}
	b, err := c.text(likeStatements)
	if err != nil {
		return r, err
	}
	if r.Text = string(b); bytes.HasPrefix(bytes.TrimSpace(b), []byte("{")) {
		var body struct {
			KSQL, SQL                                       string
			StreamsProperties, Properties, SessionVariables map[string]json.RawMessage
		}
		if err := decode(b, &body, likeStatements); err != nil {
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
				r.Properties[strings.TrimPrefix(name, "ksql.streams.")] = value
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

func (c *sqlCall) closeQuery() error {
	const like = `{"queryId":"the one in the header of the query"}`
	var body struct{ QueryID string }
	if err := c.body(&body, like); err != nil {
		return err
	}
	if body.QueryID == "" {
		return badRequest("the body names no query; send one like %s", like)
	}
	if err := c.engine.CloseQuery(c.Who, body.QueryID); err != nil {
		return err
	}
	c.out.Document(http.StatusOK, struct{}{})
	return nil
}

// dialect is the version of ksqlDB whose routes these are. Clients choose by it what they send.
const dialect = "0.29.0"

func (c *sqlCall) info() error {
	c.out.Document(http.StatusOK, map[string]any{"KsqlServerInfo": map[string]string{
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

// sqlRefusal is err as clients get it. ctx may know why it was ended.
func sqlRefusal(ctx context.Context, err error) *ksql.Error {
	if refusal, ok := errors.AsType[*ksql.Error](err); ok {
		return refusal
	}
	if e, ok := errors.AsType[*schema.Error](err); ok && fault.CodeOf(err) == fault.Unknown {
		refusal := &ksql.Error{Type: genericError, Code: e.Code.Status() * 100, Message: e.Message}
		switch e.Code {
		case schema.BodyTooLarge:
			refusal.Message = fmt.Sprintf("the body has more than %d bytes; send it in several requests", maxBodyBytes)
		case schema.BadRequest:
			refusal.Code = http.StatusBadRequest * 100
		}
		return refusal
	}
	if errors.Is(err, context.Canceled) && ctx.Err() != nil {
		err = context.Cause(ctx)
	} else if errors.Is(err, context.DeadlineExceeded) && fault.CodeOf(err) == fault.Unknown {
		err = fault.New(fault.RequestTimedOut, "there was no answer in time, and a change may have been made").
			WithHint("look with SHOW, and see `millstream cluster health`")
	}
	code := fault.CodeOf(err)
	refusal := &ksql.Error{Type: genericError, Code: code.HTTP() * 100, Message: err.Error(), Reason: code.Reason()}
	if f, ok := errors.AsType[*fault.Error](err); ok {
		refusal.Hint = f.Hint
		if strings.Contains(f.Message, "\n") && f.Hint != "" { // the last line is a mark
			refusal.Message = f.Message + "\n" + f.Hint
		}
	}
	if code.HTTP() == http.StatusBadRequest {
		refusal.Type, refusal.Code = statementError, 40001
	}
	return refusal
}
