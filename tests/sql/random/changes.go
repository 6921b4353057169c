package random

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// Relation is a table, or a stream if it has no key.
type Relation struct {
	Name      string
	keys      int  // how many of its first columns are the key
	eventTime bool // its column ts has a watermark
	columns   []column
}

type column struct {
	name string
	kind kind
}

// kind is a type, as PostgreSQL spells it.
type kind string

const (
	integer   kind = "int"
	bigint    kind = "bigint"
	text      kind = "varchar"
	double    kind = "double precision"
	decimal   kind = "decimal(12, 2)"
	boolean   kind = "boolean"
	timestamp kind = "timestamptz"
	date      kind = "date"
	array     kind = "int[]"
)

var valueColumns = []column{
	{"a", integer}, {"b", bigint}, {"s", text}, {"x", double}, {"d", decimal}, {"ok", boolean}, {"ts", timestamp}, {"born", date},
	{"tags", array},
}

var events = Relation{Name: "events", eventTime: true, columns: valueColumns}

// Relations are what the queries read.
var Relations = []Relation{
	{Name: "t", keys: 1, columns: append([]column{{"id", integer}}, valueColumns...)},
	{Name: "u", keys: 2, columns: append([]column{{"id", bigint}, {"flag", boolean}}, valueColumns...)},
	{Name: "v", keys: 1, columns: append([]column{{"code", text}}, valueColumns...)},
	events,
	{Name: "f", columns: valueColumns},
}

// EventsView is the plain view through which queries read the stream events. It omits the heartbeats that end each round. They advance the
// watermark, so that operators which wait for it emit all other rows.
const EventsView = "CREATE VIEW e AS SELECT * FROM events WHERE s IS DISTINCT FROM 'heartbeat'"

// Declaration returns the statement that creates the relation in Millstream.
func (r Relation) Declaration(partitions int) string {
	what, parts := "STREAM", r.definitions()
	for i := range r.keys {
		what, parts[i] = "TABLE", parts[i]+" PRIMARY KEY"
	}
	if r.eventTime {
		parts = append(parts, "WATERMARK FOR ts AS ts - INTERVAL '11 seconds'")
	}
	return fmt.Sprintf("CREATE %s %s (%s) WITH (PARTITIONS = %d, FORMAT = 'JSON')", what, r.Name, list(parts), partitions)
}

// Postgres returns the statement that creates the relation in PostgreSQL.
func (r Relation) Postgres() string {
	return fmt.Sprintf("CREATE TABLE %s (%s)", r.Name, list(r.definitions()))
}

func (r Relation) definitions() (parts []string) {
	for _, c := range r.columns {
		parts = append(parts, c.name+" "+string(c.kind))
	}
	return parts
}

// Change appends a row to a stream, or upserts or deletes a row of a table.
type Change struct {
	Relation
	values  []any // as in JSON
	deleted bool
}

const (
	// Rounds is how many times the relations change.
	Rounds = 3

	// MaxPartitions is how many partitions get a heartbeat, if a stream's records go to them in turn.
	MaxPartitions = 6

	changesPerRound = 36
	roundMs         = 300_000
	firstMs         = 1_699_999_200_000
)

// Changes returns the changes of each round. Values come from small domains, so NULLs, duplicates and matches are common.
func Changes(seed int) (rounds [Rounds][]Change) {
	r, previous := dice{rand.New(rand.NewPCG(uint64(seed), 0))}, map[string][]any{}
	for round := range rounds {
		startMs := firstMs + roundMs*int64(round)
		for n := range int64(changesPerRound) {
			c := Change{Relation: Relations[oneOf(r, 0, 0, 1, 1, 2, 2, 3, 3, 4)]}
			similar := previous[c.Name] != nil && r.percent(25)
			for i, column := range c.columns {
				switch {
				case c.eventTime && column.kind == timestamp: // out of order, by almost the whole grace period
					c.values = append(c.values, r.near(startMs+5000*(n/4-r.Int64N(3))))
				case similar && r.percent(85):
					c.values = append(c.values, previous[c.Name][i])
				case i >= c.keys && r.percent(15):
					c.values = append(c.values, nil)
				default:
					c.values = append(c.values, r.value(column.kind))
				}
			}
			c.deleted, previous[c.Name] = c.keys > 0 && r.percent(10+15*round), c.values
			rounds[round] = append(rounds[round], c)
		}
		rounds[round] = append(rounds[round], slices.Repeat([]Change{heartbeat(startMs + roundMs - 20_000)}, MaxPartitions)...)
	}
	return rounds
}

func heartbeat(ms int64) Change {
	c := Change{Relation: events}
	for _, column := range c.columns {
		c.values = append(c.values, map[kind]any{text: "heartbeat", timestamp: time.UnixMilli(ms).UTC()}[column.kind])
	}
	return c
}

// Record returns the change as a record. A stream has a nil key, and a deletion a nil value.
func (c Change) Record() (key, value []byte) {
	object := func(from, to int) map[string]any {
		fields := map[string]any{}
		for i := from; i < to; i++ {
			fields[c.columns[i].name] = c.values[i]
		}
		return fields
	}
	if c.keys == 1 {
		key = toJSON(c.values[0])
	} else if c.keys > 1 {
		key = toJSON(object(0, c.keys))
	}
	if c.deleted {
		return key, nil
	}
	return key, toJSON(object(c.keys, len(c.columns)))
}

// Postgres returns the statements that make the change in PostgreSQL.
func (c Change) Postgres() (statements string) {
	var values []string
	for i, v := range c.values {
		values = append(values, literal(c.columns[i].kind, v))
	}
	if c.keys > 0 {
		statements = fmt.Sprintf("DELETE FROM %s WHERE (%s) = (%s);", c.Name, list(names(c.columns[:c.keys])), list(values[:c.keys]))
	}
	if !c.deleted {
		statements += fmt.Sprintf("INSERT INTO %s VALUES (%s);", c.Name, list(values))
	}
	return statements
}

func toJSON(v any) []byte {
	b, _ := json.Marshal(v) // the values are plain
	return b
}

func literal(k kind, v any) string {
	switch {
	case v == nil:
		return "NULL::" + string(k)
	case k == text:
		return "'" + strings.ReplaceAll(v.(string), "'", "''") + "'"
	case k == timestamp:
		return v.(time.Time).Format("timestamptz '2006-01-02 15:04:05.000000Z'")
	case k == date:
		return time.Unix(int64(v.(int))*86400, 0).UTC().Format("date '2006-01-02'")
	case k == array:
		return fmt.Sprintf("ARRAY%s::int[]", toJSON(v))
	case k == double || k == decimal:
		return fmt.Sprintf("CAST(%v AS %s)", v, k)
	}
	return fmt.Sprint(v)
}

// dice makes random choices.
type dice struct{ *rand.Rand }

func (r dice) percent(p int) bool { return r.IntN(100) < p }

func oneOf[T any](r dice, choices ...T) T { return choices[r.IntN(len(choices))] }

// near returns a time on the bound of a window, or within a millisecond of it.
func (r dice) near(ms int64) time.Time {
	return time.UnixMicro(ms*1000 + oneOf[int64](r, 0, 0, 0, -1000, -1, 1, 2, 999)).UTC()
}

func (r dice) value(k kind) any {
	switch k {
	case text:
		return oneOf(r, "", "a", "ab", "B", `it's "ä"`, "null")
	case double:
		return float64(r.IntN(9)-3) / 4
	case decimal:
		return oneOf(r, -1.5, 0, 0.1, 1, 2, 2.55)
	case boolean:
		return r.percent(60)
	case timestamp:
		return r.near(firstMs + 5000*r.Int64N(10))
	case date:
		return 19_675 + r.IntN(4)
	case array:
		elements := make([]any, r.IntN(4))
		for i := range elements {
			elements[i] = oneOf[any](r, nil, 0, 1, 1, 2)
		}
		return elements
	}
	return r.IntN(6) - 1
}

func list(parts []string) string { return strings.Join(parts, ", ") }

func names(columns []column) (all []string) {
	for _, c := range columns {
		all = append(all, c.name)
	}
	return all
}
