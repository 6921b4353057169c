package ksql

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"net/http"
	"strings"

	"github.com/millstream-io/millstream/cluster/client/ksql"
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/cluster/internal/querymemory"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// frame is the text before and after a JSON value. The value is one line, so it cannot forge a frame.
type frame struct{ before, after string }

// framing is one format for the response to a query.
type framing struct {
	contentType                   string
	header, row, deleted, failure frame
	ending                        *frame // nil: the format has no final message, and last is sent instead
	warning                       frame
	last, keepAlive               string
}

var (
	chunked = framing{
		contentType: router.JSONType, header: frame{`[{"header":`, "},\n"}, row: frame{`{"row":{"columns":`, "}},\n"},
		deleted: frame{`{"row":{"columns":`, `,"tombstone":true}},` + "\n"}, failure: frame{`{"errorMessage":`, "}]\n"},
		ending: &frame{"", "]\n"}, keepAlive: "\n", warning: frame{`{"warning":`, "},\n"},
	}
	// An empty line would be invalid JSON to a client that reads lines, so the keep-alive is a space.
	delimited = framing{
		contentType: "application/vnd.ksqlapi.delimited.v1", header: frame{"", "\n"}, row: frame{"", "\n"}, deleted: frame{"", "\n"},
		failure: frame{"", "\n"}, keepAlive: " ", warning: frame{`{"warning":`, "}\n"},
	}
	array = framing{
		contentType: router.JSONType, header: frame{"[", "\n"}, row: frame{",", "\n"}, deleted: frame{",", "\n"}, failure: frame{",", "]\n"},
		last: "]\n", keepAlive: " ", warning: frame{`,{"warning":`, "}\n"},
	}
	events = framing{
		contentType: "text/event-stream", header: frame{"event: header\ndata: ", "\n\n"}, row: frame{"data: ", "\n\n"},
		deleted: frame{"event: tombstone\ndata: ", "\n\n"}, failure: frame{"event: error\ndata: ", "\n\n"},
		ending: &frame{"event: end\ndata: ", "\n\n"}, keepAlive: ": keep-alive\n\n", warning: frame{"event: warning\ndata: ", "\n\n"},
	}
)

// framing returns the first format in Accept that the route supports, or usual.
func (c *call) framing(usual *framing) *framing {
	for accepted := range strings.SplitSeq(strings.Join(c.Header.Values("Accept"), ","), ",") {
		name, _, _ := strings.Cut(accepted, ";")
		name = strings.ToLower(strings.TrimSpace(name))
		switch {
		case name == events.contentType:
			return &events
		case name == delimited.contentType:
			return &delimited
		case name == "application/vnd.ksql.v1+json":
			return &chunked
		case name == router.JSONType && usual == &delimited:
			return &array
		}
	}
	return usual
}

// rows streams the response to a query.
type rows struct {
	c       *call
	f       *framing
	columns []row.Column
	held    []byte
	stop    func() // stops the keep-alives; nil until the header is sent
}

func (c *call) query(r statements.Request, f *framing) error {
	if err := c.AwaitQuotaFirst(c.Context(), c.Writer, router.Fetch); err != nil {
		return err
	}
	a := &rows{c: c, f: f}
	var out statements.Rows = a
	if f == &events && c.Flag("keys") {
		out = keyedEvents{a}
	}
	if c.Flag("warnings") {
		out = warnedRows{a, c.Flag("keys") && f == &events}
	}
	c.WatchQuery(c.memory.Account())
	ending, err := c.engine.Query(querymemory.NewContext(c.Context(), c.memory), r, out)
	if a.stop == nil {
		return err
	}
	a.stop()
	switch {
	case err != nil:
		a.add(f.failure, ksqlError(c.Context(), err))
	case f.ending != nil:
		a.add(*f.ending, ksql.Ending{
			Message: cmp.Or(ending.Message, "the query has ended"), Closed: ending.Closed && f == &events, Warnings: warnings(ending.Notes),
		})
	default:
		a.addLastWarnings(ending.Notes)
		a.held = append(a.held, f.last...)
	}
	_ = a.Flush() // the client has disconnected
	return nil
}

// addLastWarnings is for a format without a final message. ksqlDB's clients take any object after the header for an error, so unless the
// request asks for warnings, the first is sent as a trailer, which clients limit to a few kilobytes.
func (a *rows) addLastWarnings(notes []string) {
	if a.c.Flag("warnings") {
		for _, w := range warnings(notes) {
			a.add(a.f.warning, w)
		}
	} else if len(notes) > 0 {
		a.c.Writer.Header().Set(http.TrailerPrefix+"Millstream-Warning", fmt.Sprintf("%+.300q", notes[0]))
	}
}

func (a *rows) add(f frame, v any) {
	a.held = append(router.AppendJSON(append(a.held, f.before...), v), f.after...)
}

// Begin implements statements.Rows.
func (a *rows) Begin(h statements.Header) error {
	a.c.ReleaseAll() // the engine has charged the text, and a push query would keep the memory for requests for hours
	header := ksql.Header{QueryID: h.QueryID, Push: h.Push, Warnings: warnings(h.Notes)}
	for _, c := range h.Columns {
		header.Names, header.Types = append(header.Names, c.Name), append(header.Types, typeName(c.Type))
	}
	header.Schema, a.columns = strings.Join(each(h.Columns, columnName), ", "), h.Columns
	a.add(a.f.header, header)
	err := a.c.Out.Begin(a.f.contentType, a.held)
	a.held, a.stop = a.held[:0], a.c.Out.StartKeepAlive(a.f.keepAlive)
	return err
}

// Row implements statements.Rows.
func (a *rows) Row(r row.Row, deleted bool) error {
	f := a.f.row
	if deleted {
		f = a.f.deleted
	}
	b := append(append(a.held, f.before...), '[')
	for i, c := range a.columns {
		if i > 0 {
			b = append(b, ',')
		}
		b = row.AppendJSON(b, c.Type, r[i])
	}
	a.held = append(append(b, ']'), f.after...)
	if len(a.held) < router.PieceBytes {
		return nil
	}
	return a.Flush()
}

// Flush implements statements.Rows.
func (a *rows) Flush() error {
	if len(a.held) == 0 {
		return nil
	}
	err := a.c.AwaitQuota(a.c.Context(), router.Fetch)
	a.c.Count(router.Fetch, len(a.held))
	err = cmp.Or(a.c.Out.Send(a.held), err) // a canceled request still gets its error message
	a.held = router.Emptied(a.held)
	return err
}

// warnedRows sends the warnings of a running push query between its rows, which ksqlDB's clients do not expect.
type warnedRows struct {
	*rows
	keyed bool
}

// Warn sends a warning at once.
func (a warnedRows) Warn(text string) error {
	a.add(a.f.warning, ksql.Warning{Message: text})
	return a.Flush()
}

// Key implements transient.KeyedRows.
func (a warnedRows) Key(key string) {
	if a.keyed {
		keyedEvents{a.rows}.Key(key)
	}
}

// keyedEvents adds the field key to the events of rows that can change.
type keyedEvents struct{ *rows }

// Key implements transient.KeyedRows.
func (a keyedEvents) Key(key string) {
	a.held = append(base64.StdEncoding.AppendEncode(append(a.held, "key: "...), []byte(key)), '\n')
}
