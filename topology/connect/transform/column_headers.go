package transform

// Two headers of a captured row describe its columns by name: change.HeaderTypes and change.HeaderExact. A chain keeps them true by
// following each described value through its steps, and writing the headers anew at the end:
//
//	                                 {"before":null,"after":{"b":"AP8Q","t":"text"}}   {"b":"bytes"}   after.b
//	Unwrap                           {"b":"AP8Q","t":"text"}                                           b
//	ReplaceField renames=b:t,t:b     {"t":"AP8Q","b":"text"}                           {"t":"bytes"}   t
//
// A transform that moves fields reports where to (see mover), since equal values cannot be told apart. After any other step a value is
// looked for where it was. A type is lost when its value changes, because a reader would decode the new text as base64. A note is
// lost when its field is masked or overwritten, except that a value which the database did not send is still missing after it is masked.

import (
	"bytes"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"unsafe"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// The fields of an envelope that hold rows.
const (
	beforeRow = "before"
	afterRow  = "after"
)

// maxColumns is the most that a captured table can have, in MySQL. It bounds the work for a header that no connector has written.
const maxColumns = 4096

// trace follows one described value.
type trace struct {
	path []string // in the record's value; nil once the value is gone
	name string   // the last one that it had as a column
	kind string   // for change.HeaderTypes; empty for a note
	note change.Note
	row  string // of a note: beforeRow or afterRow
}

// tracer follows the described values of one record.
type tracer struct {
	traces       []trace
	types, exact []byte // the headers before the chain
}

func newTracer(r *connect.Record) (t tracer) {
	describesColumns := func(h record.Header) bool { return h.Key == change.HeaderTypes || h.Key == change.HeaderExact }
	if !slices.ContainsFunc(r.Headers, describesColumns) {
		return t
	}
	var types map[string]string
	var exact change.Exact
	for _, h := range r.Headers {
		switch {
		case h.Key == change.HeaderTypes && t.types == nil && json.Unmarshal(h.Value, &types) == nil:
			t.types = h.Value
		case h.Key == change.HeaderExact && t.exact == nil && json.Unmarshal(h.Value, &exact) == nil:
			t.exact = h.Value
		}
	}
	if max(len(types), len(exact.Before), len(exact.After)) > maxColumns {
		return tracer{}
	}
	for _, name := range slices.Sorted(maps.Keys(types)) {
		for _, path := range columnPaths(name) {
			t.add(r.Value, trace{path: path, name: name, kind: types[name]})
		}
	}
	c, _ := change.Of(r.Value)
	for i, notes := range [...]map[string]change.Note{exact.Before, exact.After} {
		row := [...]string{beforeRow, afterRow}[i]
		for _, name := range slices.Sorted(maps.Keys(notes)) {
			path := []string{row, name}
			if c.Op == "" {
				path = path[1:]
			}
			t.add(r.Value, trace{path: path, name: name, note: notes[name], row: row})
			t.add(r.Value, trace{name: name, note: notes[name], row: row}) // keeps the name for the key
		}
	}
	return t
}

func (t *tracer) add(v data.Value, c trace) {
	if _, found := treeAt(v, c.path); !found {
		c.path = nil
	}
	t.traces = append(t.traces, c)
}

// follow takes the traces through the step of l, which has made is of was.
func (t *tracer) follow(was, is data.Value, l *link) {
	if len(t.traces) == 0 {
		return
	}
	unwrapped := unwrappedRow(was, is)
	var copies []trace
	if l.moves == nil && unwrapped == "" {
		copies = append(t.foundCopies(was, is), t.reportedCopies(was, is, l.assignments)...)
	}
	for i, c := range t.traces {
		path := c.path
		switch {
		case path == nil:
			continue
		case l.moves != nil:
			path = l.moves(was, path)
		case slices.ContainsFunc(l.assignments, func(a assignment) bool { return c.isOverwrittenBy(a, is) }):
			path = nil
		case len(path) == 2 && isColumn(path) && path[0] == unwrapped:
			path = path[1:]
		}
		old, _ := treeAt(was, c.path)
		tree, found := treeAt(is, path)
		staysBytes := c.kind == "bytes" && hasBytes(tree) // in a source, which has not yet encoded them
		if lostType := c.kind != "" && !staysBytes && !sameTree(old, tree); !found || lostType {
			path = nil
		}
		if leftEnvelope := len(c.path) > 1 && len(path) == 1; leftEnvelope {
			c.row = afterRow // where readers look for the notes of a plain row
		}
		if c.path = path; isColumn(path) {
			c.name = path[len(path)-1]
		}
		t.traces[i] = c
	}
	t.traces = append(t.traces, copies...)
}

func (c trace) isOverwrittenBy(a assignment, v data.Value) bool {
	staysMissing := c.note.Text == change.Unavailable && a.from == nil
	return !a.reads && !staysMissing && slices.Equal(a.to.in(v), c.path)
}

// unwrappedRow returns the row that a step has put in the place of its envelope, or "".
func unwrappedRow(was, is data.Value) string {
	c, wasEnvelope := change.Of(was)
	switch _, isEnvelope := change.Of(is); {
	case !wasEnvelope || isEnvelope:
		return ""
	case c.Op == change.OpDelete:
		return beforeRow
	}
	return afterRow
}

// reportedCopies returns the traces of the columns that a step has set to a described value.
func (t *tracer) reportedCopies(was, is data.Value, assignments []assignment) (copies []trace) {
	for _, a := range assignments {
		path := a.to.in(is)
		old, _ := treeAt(was, a.from)
		if tree, found := treeAt(is, path); a.from == nil || !found || !isColumn(path) || !sameTree(old, tree) {
			continue
		}
		for _, c := range t.traces {
			if !slices.Equal(c.path, a.from) {
				continue
			}
			if c.path, c.name, c.row = path, path[len(path)-1], afterRow; len(path) == 2 {
				c.row = path[0]
			}
			copies = append(copies, c)
		}
	}
	return copies
}

// foundCopies returns a trace for each column into which a step has put the very value that has a type.
func (t *tracer) foundCopies(was, is data.Value) (copies []trace) {
	for _, path := range changedColumns(was, is) {
		tree, _ := treeAt(is, path)
		for _, c := range t.traces {
			if old, _ := treeAt(was, c.path); c.kind != "" && c.path != nil && isCopy(old, tree) {
				copies = append(copies, trace{path: path, name: path[len(path)-1], kind: c.kind})
				break
			}
		}
	}
	return copies
}

// changedColumns compares the columns by position, so it may return more than those that a step has set.
func changedColumns(was, is data.Value) (paths [][]string) {
	for _, row := range [...][]string{nil, {beforeRow}, {afterRow}} {
		former := membersAt(was, row)
		for i, m := range membersAt(is, row) {
			if i >= len(former) || former[i].Name != m.Name || !sameTree(former[i].Value, m.Value) {
				paths = append(paths, slices.Concat(row, []string{m.Name}))
			}
		}
	}
	return paths
}

func membersAt(v data.Value, path []string) data.Object {
	tree, _ := treeAt(v, path)
	members, _ := tree.(data.Object)
	return members
}

func (t *tracer) hasType(path []string, kind string) bool {
	return slices.ContainsFunc(t.traces, func(c trace) bool { return c.kind == kind && slices.Equal(c.path, path) })
}

// rewrite updates the headers of r. A name that no field has any longer stays in them, since the key may have it.
func (t *tracer) rewrite(r *connect.Record) {
	if len(t.traces) == 0 {
		return
	}
	types := map[string]string{}
	notes := map[string]map[string]change.Note{beforeRow: {}, afterRow: {}}
	for _, c := range t.traces {
		if c.kind != "" && t.describesColumn(r.Value, c) {
			types[c.name] = c.kind
		} else if c.kind == "" && (isColumn(c.path) || !hasColumn(r.Value, c)) {
			notes[c.row][c.name] = c.note
		}
	}
	var text []byte
	if len(types) > 0 {
		text, _ = json.Marshal(types) // text cannot fail
	}
	replaceHeader(r, change.HeaderTypes, t.types, text)
	exact, _ := change.Exact{Before: notes[beforeRow], After: notes[afterRow]}.Header()
	replaceHeader(r, change.HeaderExact, t.exact, exact.Value)
}

// describesColumn reports whether all values under the name of c have its type. The header has one entry for both rows.
func (t *tracer) describesColumn(v data.Value, c trace) bool {
	for _, path := range columnPaths(c.name) {
		if tree, _ := treeAt(v, path); tree != nil && !t.hasType(path, c.kind) {
			return false
		}
	}
	return true
}

// hasColumn reports whether a reader would apply the note c to a field.
func hasColumn(v data.Value, c trace) bool {
	_, inPlainRow := treeAt(v, []string{c.name})
	_, inEnvelope := treeAt(v, []string{c.row, c.name})
	return inPlainRow || inEnvelope
}

// replaceHeader removes the header if value is nil. One that a step has set or removed stays as it is.
func replaceHeader(r *connect.Record, key string, former, value []byte) {
	i := slices.IndexFunc(r.Headers, func(h record.Header) bool { return h.Key == key })
	if i < 0 || former == nil || !bytes.Equal(r.Headers[i].Value, former) || bytes.Equal(value, former) {
		return
	}
	if r.Headers = slices.Clone(r.Headers); value == nil {
		r.Headers = slices.Delete(r.Headers, i, i+1)
	} else {
		r.Headers[i].Value = value
	}
}

// columnPaths takes a value both as a row and as an envelope.
func columnPaths(name string) [3][]string {
	return [...][]string{{name}, {beforeRow, name}, {afterRow, name}}
}

func isColumn(path []string) bool {
	return len(path) == 1 || len(path) == 2 && (path[0] == beforeRow || path[0] == afterRow)
}

func treeAt(v data.Value, path []string) (tree any, found bool) {
	field, found := defaults(false).at(data.Value{Tree: v.Tree}, path)
	return field.Tree, found
}

// isCopy compares addresses, because text may equal the base64 of other bytes. Short strings can share theirs, but are neither base64
// nor NaN.
func isCopy(old, tree any) bool {
	const shortest = len("NaN")
	switch old := old.(type) {
	case string:
		text, ok := tree.(string)
		return ok && len(old) >= shortest && text == old && unsafe.StringData(text) == unsafe.StringData(old)
	case []any:
		list, ok := tree.([]any)
		return ok && len(old) > 0 && len(list) == len(old) && &list[0] == &old[0]
	case []byte, float32, float64: // not yet JSON, so the tree has its type
		return reflect.TypeOf(old) == reflect.TypeOf(tree) && sameTree(old, tree)
	}
	return false
}

// sameTree also compares the JSON, in which NaN equals itself.
func sameTree(a, b any) bool {
	text := func(tree any) []byte { return data.AppendJSON(nil, data.Value{Tree: tree}) }
	return reflect.DeepEqual(a, b) || reflect.TypeOf(a) == reflect.TypeOf(b) && bytes.Equal(text(a), text(b))
}
