package ksql

import (
	"cmp"
	"strings"

	"github.com/millstream-io/millstream/cluster/client/ksql"
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// frame is what stands before and behind a piece of JSON. That is one line, so no value can forge a frame.
type frame struct{ before, behind string }

// framing is one way to send the answer to a query.
type framing struct {
	contentType                   string
	header, row, deleted, refusal frame
	ending                        *frame // nil: it is not told, and last stands in its place
	last, keepAlive               string
}

var (
	chunked = framing{
		contentType: router.JSONType, header: frame{`[{"header":`, "},\n"}, row: frame{`{"row":{"columns":`, "}},\n"},
		deleted: frame{`{"row":{"columns":`, `,"tombstone":true}},` + "\n"}, refusal: frame{`{"errorMessage":`, "}]\n"},
		ending: &frame{"", "]\n"}, keepAlive: "\n",
	}
	// An empty line would be no JSON to who reads by lines, so a blank keeps this one alive.
	delimited = framing{
		contentType: "application/vnd.ksqlapi.delimited.v1", header: frame{"", "\n"}, row: frame{"", "\n"}, deleted: frame{"", "\n"},
		refusal: frame{"", "\n"}, keepAlive: " ",
	}
	array = framing{
		contentType: router.JSONType, header: frame{"[", "\n"}, row: frame{",", "\n"}, deleted: frame{",", "\n"}, refusal: frame{",", "]\n"},
		last: "]\n", keepAlive: " ",
	}
	events = framing{
		contentType: "text/event-stream", header: frame{"event: header\ndata: ", "\n\n"}, row: frame{"data: ", "\n\n"},
		deleted: frame{"event: tombstone\ndata: ", "\n\n"}, refusal: frame{"event: error\ndata: ", "\n\n"},
		ending: &frame{"event: end\ndata: ", "\n\n"}, keepAlive: ": keep-alive\n\n",
	}
)

// framing is the first in Accept that the route has, or its usual one.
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

// rows is the answer to a query on its way.
type rows struct {
	c       *call
	f       *framing
	columns []row.Column
	held    []byte
	stop    func() // the keep-alives; nil until the header is sent
}

func (c *call) query(r statements.Request, f *framing) error {
	if err := c.PayFirst(c.Context(), c.Writer, router.Fetch); err != nil {
		return err
	}
	a := &rows{c: c, f: f}
	ending, err := c.engine.Query(c.Context(), r, a)
	if a.stop == nil {
		return err
	}
	a.stop()
	switch {
	case err != nil:
		a.add(f.refusal, ksqlError(c.Context(), err))
	case f.ending != nil:
		a.add(*f.ending, ksql.Ending{Message: cmp.Or(ending.Message, "the query has ended"), Warnings: warnings(ending.Notes)})
	default:
		a.held = append(a.held, f.last...)
	}
	_ = a.Flush() // the client has gone
	return nil
}

func (a *rows) add(f frame, v any) {
	a.held = append(router.AppendJSON(append(a.held, f.before...), v), f.behind...)
}

// Begin implements statements.Rows.
func (a *rows) Begin(h statements.Header) error {
	told := ksql.Header{QueryID: h.QueryID, Push: h.Push, Warnings: warnings(h.Notes)}
	for _, c := range h.Columns {
		told.Names, told.Types = append(told.Names, c.Name), append(told.Types, typeName(c.Type))
	}
	told.Schema, a.columns = strings.Join(each(h.Columns, columnName), ", "), h.Columns
	a.add(a.f.header, told)
	err := a.c.Out.Begin(a.f.contentType, a.held)
	a.held, a.stop = a.held[:0], a.c.Out.Beat(a.f.keepAlive)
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
	a.held = append(append(b, ']'), f.behind...)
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
	err := a.c.Pay(a.c.Context(), router.Fetch)
	a.c.Count(router.Fetch, len(a.held))
	err = cmp.Or(a.c.Out.Send(a.held), err) // a request that was ended is still told why
	a.held = a.held[:0]
	return err
}
