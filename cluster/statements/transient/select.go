package transient

import (
	"maps"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// The messages of queries that have read all their input.
const (
	endOfTable  = "Query completed"
	endOfStream = "End of the stream as it was when the query began; with EMIT CHANGES it would go on"
)

func (s *session) selectRows(st *syntax.Select) (message string, err error) {
	push := st.Emit != syntax.EmitNone
	if !push {
		if ok, err := s.pull(st); ok || err != nil {
			return endOfTable, err
		}
	}
	collects := false
	o := s.Options
	o.App, o.Latest, o.Unread = "sql-"+s.entry.ID, push && !s.fromEarliest(), s.tally.unread
	o.Emit = func(key string, r row.Row, deleted bool) error {
		if collects {
			return s.collect(key, r, deleted)
		}
		return s.give(r, deleted)
	}
	p, err := sql.Compile(st, s.Env, o)
	if err != nil {
		return "", err
	}
	collects, s.header.Columns, message = p.Upsert && !push, p.Columns, endOfTable
	var names []string
	for _, source := range p.Sources {
		if names = append(names, source.Name); !source.Table {
			message = endOfStream
		}
	}
	s.of.reads(s.entry, names)
	if err := s.follow(p.Topology); err != nil {
		return "", err
	}
	for _, key := range slices.Sorted(maps.Keys(s.last.rows)) {
		if err := s.give(s.last.rows[key], false); err != nil {
			return "", err
		}
	}
	return message, nil
}

func (s *session) fromEarliest() bool { return s.Earliest != nil && *s.Earliest }

// collect buffers a row of a table until the input ends.
func (s *session) collect(key string, r row.Row, deleted bool) error {
	if s.last.put(key, r, deleted); s.last.bytes > s.of.limits.SessionBytes {
		return s.end(s.of.limits.tooLarge())
	}
	return nil
}

// lastRows is the newest row of each key.
type lastRows struct {
	rows  map[string]row.Row
	bytes int64
}

// The approximate overhead of a row and of a value, without their strings.
const (
	rowBytes   = 64
	valueBytes = 32
)

// put copies all strings, because each may be a substring that would keep a whole record in memory.
func (l *lastRows) put(key string, r row.Row, deleted bool) {
	kept, ok := l.rows[key]
	if ok {
		l.bytes -= sizeOf(key, kept)
	}
	if deleted {
		delete(l.rows, key)
		return
	}
	if !ok {
		if l.rows == nil {
			l.rows = map[string]row.Row{}
		}
		kept = make(row.Row, len(r))
		l.rows[strings.Clone(key)] = kept
	}
	for i, v := range r {
		if kept[i].Text != v.Text {
			kept[i].Text = strings.Clone(v.Text)
		}
		kept[i].Num, kept[i].Set = v.Num, v.Set
	}
	l.bytes += sizeOf(key, kept)
}

func sizeOf(key string, r row.Row) int64 {
	n := rowBytes + len(key) + valueBytes*len(r)
	for _, v := range r {
		n += len(v.Text)
	}
	return int64(n)
}
