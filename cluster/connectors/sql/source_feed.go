package sql

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/millstream-io/millstream/topology/connect"
)

// feed is one table, or the query, that the source polls.
type feed struct {
	name         tableName
	where, topic string
	from         string   // what follows FROM
	key          []string // the primary key
	order        []step   // the sort order of rows: the timestamp, then the number; empty in bulk mode

	cursor  []string // the values of order up to which all rows are read; nil: none are
	note    string   // the cursor, encoded for a source offset
	count   uint64   // of the rows that were read
	due     time.Time
	ceiling any // the highest number that existed one delay ago
	shape   shape

	probed time.Time // last check for rows with future timestamps
	future bool

	vacancy    vacancy
	vacancyDue time.Time // of the next probeSkipped
	skipped    string    // the first value of a cursor before which rows have appeared; "": none have

	began, covered time.Time // the starts of the running pass and of the last finished one; zero: there is none
	ended          time.Time // of the last pass
}

// step is one value that rows are ordered by.
type step struct {
	name, expression string
	kind             Kind
}

func (s *source) newFeed(n tableName) (f *feed, err error) {
	f = &feed{name: n, where: n.String(), topic: topicOf(s.task.Config, n.name), from: s.db.table(n) + " q", due: s.listed}
	var columns []Column
	if s.query == "" {
		columns, f.key, err = s.db.describe(n)
	} else {
		f.where, f.from = "query", "("+s.query+"\n) q" // the query may end in a comment
		columns, _, err = s.db.all("SELECT * FROM " + f.from + " WHERE 1 = 0")
	}
	if err != nil {
		return nil, err
	}
	for i, c := range columns {
		if slices.ContainsFunc(columns[:i], func(o Column) bool { return o.Name == c.Name }) {
			return nil, fmt.Errorf("%s has two columns %q: give one another name with AS", f.where, c.Name)
		}
	}
	if err := s.orderFeed(f, columns); err != nil {
		return nil, fmt.Errorf("%s %w", f.where, err)
	}
	return f, f.resume(s.from[f.where])
}

func (s *source) orderFeed(f *feed, columns []Column) error {
	find := func(name string) (Column, error) {
		i := slices.IndexFunc(columns, func(c Column) bool { return s.db.folded(c.Name) == s.db.folded(name) })
		if i < 0 {
			return Column{}, fmt.Errorf("has no column %q", name)
		}
		return columns[i], nil
	}
	if names := s.task.Config.List(keyTimestamp); s.timestamp {
		var parts []string
		by := step{name: strings.Join(names, ",")}
		for _, name := range names {
			c, err := find(name)
			if err != nil {
				return err
			} else if s.db.Instant == "{}" && c.Kind != Timestamp && c.Kind != Zoned && c.Kind != Date {
				return fmt.Errorf("has no timestamps in the column %q: for numbers there is %s", name, keyIncrementing)
			}
			by.kind, parts = c.Kind, append(parts, fill(s.db.Instant, "q."+s.db.quote(c.Name)))
		}
		by.expression = parts[0]
		if len(parts) > 1 {
			by.expression = "COALESCE(" + strings.Join(parts, ", ") + ")"
		}
		f.order = append(f.order, by)
	}
	if name := s.task.Config[keyIncrementing]; s.incrementing {
		if name == "" && len(f.key) == 1 {
			name = f.key[0]
		}
		c, err := find(name)
		if err != nil && name != "" {
			return err
		} else if !c.Kind.whole() && c.Kind != Any && (c.Kind != Decimal || c.Scale != 0) {
			return fmt.Errorf("has no whole number to go by: name such a column in %s, or set %s, or mode to bulk", keyIncrementing, keyTimestamp)
		}
		f.order = append(f.order, step{c.Name, "q." + s.db.quote(c.Name), Int64})
	}
	return nil
}

func (f *feed) resume(p connect.Position) error {
	f.count = p.At[0]
	if p.Note == "" || f.order == nil {
		return nil
	}
	var values map[string]string
	err := json.Unmarshal([]byte(p.Note), &values)
	for _, by := range f.order {
		v, ok := values[by.name]
		if err != nil || !ok {
			return connect.Fatal(fmt.Errorf("the source offset in %s is not one of the column %q: "+
				"go back to the former mode and columns, or delete the connector's offsets", f.where, by.name))
		}
		f.cursor = append(f.cursor, v)
	}
	f.note, f.skipped = p.Note, values[noteSkipped]
	f.vacancy = parseVacancy(values[noteVacancy], f.cursor)
	return nil
}

func (f *feed) advance(cursor []string) {
	note := []byte("{")
	for i, by := range f.order {
		name, _ := json.Marshal(by.name) // a string has no error
		value, _ := json.Marshal(cursor[i])
		note = append(append(append(append(note, between(i, ",")...), name...), ':'), value...)
	}
	if f.skipped != "" {
		value, _ := json.Marshal(f.skipped)
		note = fmt.Appendf(note, ",%q:%s", noteSkipped, value)
	}
	if f.vacancy.upTo != nil {
		value, _ := json.Marshal(f.vacancy.text(cursor))
		note = fmt.Appendf(note, ",%q:%s", noteVacancy, value)
	}
	f.cursor, f.note = cursor, string(append(note, '}'))
}

// compare adds the condition that a row is after a cursor (">", ">") or not after it ("<", "<="), in a form that can use an
// index.
func (f *feed) compare(st *statement, strictly, last string, cursor []string) {
	arg := func(i int) any {
		if n, err := strconv.ParseInt(cursor[i], 10, 64); err == nil {
			return n
		}
		return cursor[i]
	}
	first := f.order[0].expression
	if len(f.order) == 1 {
		st.add(" AND ", first, last).arg(arg(0))
		return
	}
	st.add(" AND ", first, strictly, "=").arg(arg(0)).add(" AND (", first, strictly).arg(arg(0))
	st.add(" OR ", f.order[1].expression, last).arg(arg(1)).add(")")
}

// ask starts the next page, or returns nil if the feed has to wait. It first queries where the page ends, since a LIMIT could
// split rows with the same timestamp, and the cursor could not show which of them were read.
func (s *source) ask(f *feed) (*page, error) {
	if f.order == nil {
		return s.begin(f, s.db.statement("SELECT * FROM ", f.from), true)
	}
	if delay := s.task.Config.Duration("incrementing.delay.interval.ms"); delay > 0 && !s.timestamp && f.ceiling == nil {
		_, rows, err := s.db.all("SELECT MAX(" + f.order[0].expression + ") FROM " + f.from)
		f.due = s.task.Now().Add(delay)
		if len(rows) == 1 {
			f.ceiling = rows[0][0]
		}
		return nil, err
	}
	before, err := s.horizon(f, -s.task.Config.Duration("timestamp.delay.interval.ms"))
	if err == nil {
		err = s.probeFuture(f)
	}
	if err != nil {
		return nil, err
	}
	var order string
	for i, by := range f.order {
		order += between(i, ", ") + by.expression
	}
	unread := func(what string) *statement {
		st := s.db.statement("SELECT ", what, " FROM ", f.from, " WHERE ", f.order[len(f.order)-1].expression, " IS NOT NULL")
		if f.cursor != nil {
			f.compare(st, ">", ">", f.cursor)
		}
		if s.timestamp {
			st.add(" AND ", f.order[0].expression, "<").arg(before)
		} else if f.ceiling != nil {
			f.compare(st, "<", "<=", cellTexts([]any{f.ceiling}))
		}
		return st
	}
	st := unread(order).add(" ORDER BY ", order, " LIMIT 1 OFFSET ", strconv.Itoa(s.task.Config.Int("batch.max.rows")-1))
	_, end, err := s.db.all(string(st.text), st.args...)
	if err != nil {
		return nil, err
	}
	if st = unread("q.*, " + order); end != nil {
		f.compare(st, "<", "<=", cellTexts(end[0]))
	}
	return s.begin(f, st.add(" ORDER BY ", order), end == nil)
}

// pollsPerProbe spaces the queries that only look for trouble.
const pollsPerProbe = 10

// futureTime is less than any difference between time zones, and more than the skew of clocks.
const futureTime = 10 * time.Minute

// probeFuture periodically checks for rows with future timestamps, which appear if db.timezone is west of the column's zone.
func (s *source) probeFuture(f *feed) error {
	if now := s.task.Now(); !s.timestamp || now.Sub(f.probed) < pollsPerProbe*s.pause {
		return nil
	}
	ahead, err := s.horizon(f, futureTime)
	if err != nil {
		return err
	}
	st := s.db.statement("SELECT 1 FROM ", f.from, " WHERE ", f.order[0].expression, ">").arg(ahead).add(" LIMIT 1")
	_, rows, err := s.db.all(string(st.text), st.args...)
	f.probed, f.future = s.task.Now(), len(rows) > 0
	return err
}

// horizon returns the database's current time plus an offset, in the form of the feed's timestamps.
func (s *source) horizon(f *feed, by time.Duration) (string, error) {
	if !s.timestamp {
		return "", nil
	}
	_, rows, err := s.db.all("SELECT " + s.db.Now)
	if err != nil {
		return "", err
	}
	for _, row := range rows {
		if now, ok := parseMoment(cellText(row[0])); ok {
			if now = now.Add(by); f.order[0].kind != Zoned {
				now = now.In(s.zone)
			}
			if f.order[0].kind == Date { // a day is read when it is over
				return now.Format(time.DateOnly), nil
			}
			return now.Format(timestampLayout), nil
		}
	}
	return "", errors.New("the database does not tell the time")
}

func cellTexts(cells []any) []string {
	texts := make([]string, len(cells))
	for i, cell := range cells {
		texts[i] = cellText(cell)
	}
	return texts
}

// page is the result of one query: the rows of a feed, each followed by the values of its sort order.
type page struct {
	*feed

	rows    Rows
	last    bool  // no rows are known to follow
	next    []any // read ahead, to learn whether it has the same cursor as the previous row
	started bool
}

func (s *source) begin(f *feed, st *statement, last bool) (*page, error) {
	rows, err := s.db.conn.Query(s.db.ctx, string(st.text), st.args...)
	if err != nil {
		return nil, err
	}
	columns := rows.Columns()
	if columns = columns[:max(0, len(columns)-len(f.order))]; !slices.Equal(columns, f.shape.declared) {
		f.shape = shape{declared: columns, columns: slices.Clone(columns)}
		for _, name := range f.key {
			if i := slices.IndexFunc(columns, func(c Column) bool { return c.Name == name }); i >= 0 {
				f.shape.keys = append(f.shape.keys, i)
			}
		}
	}
	return &page{feed: f, rows: rows, last: last}, nil
}

func (p *page) read() (records []connect.Record, done bool, err error) {
	if !p.started {
		if p.next, err = p.rows.Next(); err != nil {
			return nil, false, err
		}
		p.started = true
	}
	for bytes := 0; p.next != nil && bytes < batchBytes; {
		row, width := p.next, len(p.shape.columns)
		if p.next, err = p.rows.Next(); err != nil {
			return nil, false, err
		}
		r := connect.Record{Topic: p.topic}
		r.Key, r.Value, r.Bad = p.shape.values(row)
		if p.order != nil {
			if cursor := cellTexts(row[width:]); p.next == nil || !slices.Equal(cursor, cellTexts(p.next[width:])) {
				p.advance(cursor)
			}
			p.count++
			r.Position = connect.Position{Where: p.where, At: connect.Mark{p.count}, Note: p.note}
		}
		for i, c := range p.shape.columns {
			bytes += len(c.Name) + cellBytes(row[i])
		}
		records = append(records, r)
	}
	return records, p.next == nil, nil
}
