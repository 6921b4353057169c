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
	// insertBytes is how much of the body is looked at together: rows that have come in it are written by one statement.
	insertBytes = 32 << 10
)

// inserter writes the rows of one request. They become an INSERT, so that rights and types are checked in one place. What a client
// has sent gets into its text through backquoted, QuoteString and the grammar of JSON's numbers alone.
type inserter struct {
	*call
	in      *bufio.Reader
	target  string
	columns []row.Column

	names string   // of the columns of the rows that wait
	rows  []string // that wait
	seq   int      // of the first of them
}

func (c *call) inserts() error {
	c.GoesOn()
	c.Out.Duplex()
	c.ContentLength = 0 // the limit is that of a line
	n := &inserter{call: c, in: bufio.NewReaderSize(c, insertBytes)}
	if err := n.findTarget(); err != nil {
		return err
	}
	c.Out.AwaitBody() // rows come when there are some
	if c.Out.Begin(delimited.contentType, nil) != nil {
		return nil // the client has gone
	}
	stop := c.Out.Beat(delimited.keepAlive)
	err := n.run()
	stop()
	if err != nil {
		if c.Context().Err() != nil {
			err = context.Cause(c.Context())
		}
		_ = c.Out.Send(append(router.AppendJSON(nil, struct {
			Status string `json:"status"`
			Seq    int    `json:"seq"`
			*ksql.Error
		}{"error", n.seq, ksqlError(c.Context(), err)}), '\n')) // likewise
	}
	return nil
}

// line is the next one, which may be empty.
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
	if len(first.Target) > 2 && first.Target[0] == '`' && strings.HasSuffix(first.Target, "`") { // as ksqlDB's clients ask for a case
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
	ctx, cancel := context.WithTimeout(n.Context(), statementPatience)
	defer cancel()
	return n.engine.Execute(ctx, statements.Request{Who: n.Who, Text: text})
}

// run ends with the body, or at the first row that is refused.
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

// write writes the rows that wait. Where they do not bind nothing was written, and halves find the row that is wrong.
func (n *inserter) write() error {
	waiting := n.rows
	n.rows = nil
	for size := len(waiting); len(waiting) > 0; size = min(size, len(waiting)) {
		if err := n.Pay(n.Context(), router.Produce); err != nil {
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
			acks = append(strconv.AppendInt(append(acks, `{"status":"ok","seq":`...), int64(n.seq), 10), "}\n"...)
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

// columnCalled is one without a type where there is none: the engine says what is wrong with it.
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

// appendLiteral writes JSON as a constant. The type tells a struct from a map. The decoder of JSON has bounded the depth.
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

// appendStruct writes the fields in the order of their type, NULL for those that are missing, and then those that it does not have.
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
