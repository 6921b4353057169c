package cli

import (
	"encoding/json"
	"errors"
	"io"
	"strings"

	"github.com/jedib0t/go-pretty/v6/text"

	"github.com/millstream-io/millstream/cluster/client/ksql"
)

const (
	// heldRows is how many rows of a finite query are buffered to compute the column widths.
	heldRows = 1000
	// widestPadding keeps one long value from pushing all other rows apart.
	widestPadding = 60
	// deletedKey marks a deleted row, in JSON.
	deletedKey = `"@deleted":true`
)

// rowPrinter prints the rows of a query as they come.
type rowPrinter struct {
	q      *sqlSession
	header ksql.Header
	count  int64
	held   [][]string // rows of cells; with JSON each row is one cell, the whole line
	widths []int
	err    error // of standard output
}

// Warn prints a warning that arises while a push query runs.
func (p *rowPrinter) Warn(w ksql.Warning) { p.q.warn([]ksql.Warning{w}) }

// Begin implements ksql.Rows.
func (p *rowPrinter) Begin(h ksql.Header) error {
	p.header, p.widths = h, make([]int, len(h.Names)+1)
	p.q.warn(h.Warnings)
	if h.Push && isTerminal(p.q.Stderr) {
		p.q.notef("waiting for rows; Ctrl-C ends the query")
	}
	if !p.q.json {
		names := make([]string, len(h.Names))
		for i, name := range h.Names {
			names[i] = printable(name)
			if h.Push { // its rows are not known yet
				p.widths[i] = 12
			}
		}
		p.held = append(p.held, names)
	}
	return p.Flush()
}

// Row implements ksql.Rows.
func (p *rowPrinter) Row(r ksql.Row) error {
	if len(r.Columns) != len(p.header.Names) {
		return errors.New("a row does not have the columns of its header")
	}
	cells := make([]string, len(r.Columns))
	for i, raw := range r.Columns {
		if p.q.json {
			name, _ := json.Marshal(p.header.Names[i]) // any string can be written
			cells[i] = printableJSON(string(name) + ":" + string(raw))
		} else {
			cells[i] = cellOf(raw)
		}
	}
	switch {
	case r.Deleted && p.q.json:
		cells = append(cells, deletedKey)
	case r.Deleted:
		cells = append(cells, "(deleted)")
	}
	if p.q.json {
		cells = []string{"{" + strings.Join(cells, ",") + "}"}
	}
	p.count++
	p.held = append(p.held, cells)
	if len(p.held) >= heldRows {
		p.print()
	}
	return p.err
}

func cellOf(raw json.RawMessage) string {
	var s string
	switch {
	case string(raw) == "null":
		return "NULL"
	case json.Unmarshal(raw, &s) == nil:
		return printable(s)
	}
	return printableJSON(string(raw))
}

// Flush implements ksql.Rows.
func (p *rowPrinter) Flush() error {
	if p.header.Push || p.q.json {
		p.print()
	}
	return p.err
}

// print writes the buffered rows: on a terminal in columns that only grow wider, elsewhere separated by tabs.
func (p *rowPrinter) print() {
	if len(p.held) == 0 || p.err != nil {
		return
	}
	if !p.q.json && isTerminal(p.q.Stdout) {
		p.pad()
	}
	var b strings.Builder
	for _, cells := range p.held {
		b.WriteString(strings.Join(cells, "\t") + "\n")
	}
	p.held = p.held[:0]
	_, p.err = io.WriteString(p.q.Stdout, b.String())
}

// pad joins each buffered row into one cell of aligned columns.
func (p *rowPrinter) pad() {
	for _, cells := range p.held {
		for i, cell := range cells {
			p.widths[i] = max(p.widths[i], min(text.StringWidthWithoutEscSequences(cell), widestPadding))
		}
	}
	for n, cells := range p.held {
		for i, cell := range cells[:max(len(cells)-1, 0)] {
			cells[i] = text.Pad(cell, p.widths[i], ' ')
		}
		p.held[n] = []string{" " + strings.Join(cells, "  ")}
	}
}
