package ksql

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/millstream-io/millstream/cluster/client/ksql"
	"github.com/millstream-io/millstream/cluster/gateway/http/internal/confluent"
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

const (
	likeInserts = `{"target":"orders"} and then one object a line, as {"id":1}`
	// insertBytes is the size of the read buffer. The rows that arrive in it together are written by one statement.
	insertBytes = 32 << 10
)

// inserter writes the rows of one request. They become an INSERT, so that ACLs and types are checked in one place. Client input
// gets into the statement only through backquoted, QuoteString and the grammar of JSON numbers.
type inserter struct {
	*call
	in      *bufio.Reader
	array   bool // the acknowledgements form one JSON array, not lines
	target  string
	columns []row.Column

	names string   // the column names of the buffered rows
	rows  []string // buffered, as SQL values
	seq   int      // of the first buffered row
}

func (c *call) inserts() error {
	c.MarkStreamed()
	c.Out.Duplex()
	c.ContentLength = 0 // the size limit applies to each line
	n := &inserter{call: c, in: bufio.NewReaderSize(c, insertBytes)}
	if err := n.findTarget(); err != nil {
		return err
	}
	c.Out.AwaitBody() // the client may pause between rows
	// Clients of 0.2.0 got lines whatever they accepted, but could not use HTTP/2 without TLS.
	n.array = c.framing(&delimited) == &array && c.ProtoMajor == 2 && c.TLS == nil
	if c.Out.Begin(either(n.array, array.contentType, delimited.contentType), []byte(either(n.array, "[", ""))) != nil {
		return nil // the client has disconnected
	}
	stop := c.Out.StartKeepAlive(delimited.keepAlive)
	err := n.run()
	stop()
	if err != nil {
		if c.Context().Err() != nil {
			err = context.Cause(c.Context())
		}
		_ = c.Out.Send(append(router.AppendJSON(n.separate(nil), struct {
			Status string `json:"status"`
			Seq    int    `json:"seq"`
			*ksql.Error
		}{"error", n.seq, ksqlError(c.Context(), err)}), '\n')) // the client has disconnected
	}
	if n.array {
		_ = c.Out.Send([]byte(array.last)) // likewise
	}
	return nil
}

// separate appends what precedes the next acknowledgement.
func (n *inserter) separate(dst []byte) []byte {
	return append(dst, either(n.array && n.seq > 0, ",", "")...)
}

// line returns the next line, which may be empty.
func (n *inserter) line() ([]byte, error) {
	b, err := n.in.ReadBytes('\n')
	n.ReleaseAll()
	b = bytes.TrimSpace(bytes.TrimPrefix(b, []byte("\ufeff")))
	switch {
	case err != nil && (len(b) == 0 || !errors.Is(err, io.EOF)):
		return nil, err
	case !utf8.Valid(b) || bytes.IndexByte(b, 0) >= 0:
		return nil, confluent.Unreadable(errors.New("it is not text in UTF-8"), likeInserts)
	}
	return b, nil
}

func (n *inserter) findTarget() error {
	var first struct{ Target string }
	b, err := n.line()
	if err == nil {
		err = confluent.Decode(b, &first, likeInserts)
	}
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	if first.Target == "" {
		return badRequest("the first line names no target; send %s", likeInserts)
	}
	// ksqlDB's clients quote a name to keep its case.
	if len(first.Target) > 2 && first.Target[0] == '`' && strings.HasSuffix(first.Target, "`") {
		first.Target = first.Target[1 : len(first.Target)-1]
	}
	found, err := n.execute("DESCRIBE " + syntax.QuoteName(first.Target))
	if err != nil {
		return err
	}
	source := found[0].Sources[0]
	n.target, n.columns = backquoted(source.Name), sourceColumns(source.Source)
	return nil
}

func (n *inserter) execute(text string) ([]statements.Result, error) {
	ctx, cancel := context.WithTimeout(n.Context(), statementTimeout)
	defer cancel()
	return n.engine.Execute(ctx, statements.Request{Who: n.Who, Text: text})
}

// run ends with the body, or at the first row that is rejected.
func (n *inserter) run() error {
	for {
		var names, values string
		b, err := n.line()
		if len(b) > 0 {
			names, values, err = n.literals(b)
		}
		if err != nil || len(b) > 0 && names != n.names {
			if err := n.write(); err != nil {
				return err
			}
		}
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		case len(b) > 0:
			n.names, n.rows = names, append(n.rows, values)
		}
		if next, _ := n.in.Peek(n.in.Buffered()); bytes.IndexByte(next, '\n') < 0 {
			if err := n.write(); err != nil {
				return err
			}
		}
	}
}

// write writes the buffered rows. If the statement is invalid nothing was written, and bisection finds the bad row.
func (n *inserter) write() error {
	waiting := n.rows
	n.rows = nil
	for size := len(waiting); len(waiting) > 0; size = min(size, len(waiting)) {
		if err := n.AwaitQuota(n.Context(), router.Produce); err != nil {
			return err
		}
		values := strings.Join(waiting[:size], "),\n(")
		n.Count(router.Produce, len(values))
		_, err := n.execute("INSERT INTO " + n.target + " (" + n.names + ") VALUES\n(" + values + ")")
		if size > 1 && fault.CodeOf(err) == fault.InvalidRequest {
			size /= 2
			continue
		}
		if err != nil {
			return err
		}
		var acks []byte
		for range size {
			acks = append(strconv.AppendInt(append(n.separate(acks), `{"status":"ok","seq":`...), int64(n.seq), 10), "}\n"...)
			n.seq++
		}
		if err := n.Out.Send(acks); err != nil {
			return err
		}
		waiting = waiting[size:]
	}
	return nil
}

func (n *inserter) literals(line []byte) (names, values string, err error) {
	var object map[string]any
	d := json.NewDecoder(bytes.NewReader(line))
	d.UseNumber()
	if !json.Valid(line) || d.Decode(&object) != nil || len(object) == 0 {
		return "", "", badRequest("the line is not one JSON object with columns; send %s", likeInserts)
	}
	var ns, vs []string
	for _, name := range slices.Sorted(maps.Keys(object)) {
		c := columnCalled(n.columns, name)
		ns, vs = append(ns, backquoted(c.Name)), append(vs, string(appendLiteral(nil, c.Type, object[name])))
	}
	return strings.Join(ns, ", "), strings.Join(vs, ", "), nil
}

// columnCalled finds a column. An unknown one gets no type, and the engine reports the error.
func columnCalled(all []row.Column, name string) row.Column {
	found := row.Column{Name: name}
	for _, c := range all {
		if c.Name == name {
			return c
		}
		if strings.EqualFold(c.Name, name) {
			found = c
		}
	}
	return found
}

// appendLiteral writes JSON as an SQL literal. The type distinguishes a struct from a map. The JSON decoder has bounded the
// depth.
func appendLiteral(dst []byte, t row.Type, v any) []byte {
	var element row.Type
	if t.Element != nil {
		element = *t.Element
	}
	switch v := v.(type) {
	case bool:
		return strconv.AppendBool(dst, v)
	case json.Number:
		return append(dst, v...)
	case string:
		return append(dst, syntax.QuoteString(v)...)
	case []any:
		dst = append(dst, "ARRAY["...)
		for _, e := range v {
			dst = append(appendLiteral(dst, element, e), ',')
		}
		return append(bytes.TrimSuffix(dst, []byte(",")), ']')
	case map[string]any:
		if t.Kind == row.Struct {
			return appendStruct(dst, t, v)
		}
		dst = append(dst, "MAP("...)
		for _, key := range slices.Sorted(maps.Keys(v)) {
			dst = append(appendLiteral(append(dst, syntax.QuoteString(key)+" := "...), element, v[key]), ',')
		}
		return append(bytes.TrimSuffix(dst, []byte(",")), ')')
	}
	return append(dst, "NULL"...)
}

// appendStruct writes the fields in the order of the type, with NULL for missing ones, and then the fields that the type lacks.
func appendStruct(dst []byte, t row.Type, object map[string]any) []byte {
	given, fields := map[string]any{}, slices.Clone(t.Fields)
	for _, name := range slices.Sorted(maps.Keys(object)) {
		f := columnCalled(t.Fields, name)
		given[f.Name] = object[name]
		if f.Type.Kind == row.Unknown {
			fields = append(fields, f)
		}
	}
	dst = append(dst, "STRUCT("...)
	for _, f := range fields {
		dst = append(appendLiteral(append(dst, backquoted(f.Name)+" := "...), f.Type, given[f.Name]), ',')
	}
	return append(bytes.TrimSuffix(dst, []byte(",")), ')')
}
