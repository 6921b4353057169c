package change

import (
	"encoding/json"
	"maps"

	"github.com/millstream-io/millstream/topology/connect/data"
)

// ColumnType is what a database's catalog says about a column, or about the elements of an array. Only the schemas of a
// connect.TableSample have it, so it follows a column through transforms and changes no record.
//
// Unstable: it grows with the types that SQL knows.
type ColumnType struct {
	MySQL  bool     // or MariaDB; otherwise PostgreSQL
	Name   string   // of the type, or of a domain's base type
	Length int      // in characters; 0: any
	Labels []string // of an enum, in their order
	// Collation is MySQL's name, or PostgreSQL's locale for order. Letters is its locale for upper and lower case.
	Collation, Letters string
	Nondeterministic   bool
	Composite          bool
	Encoding           string // of a PostgreSQL database
	Setting            string // of the connector, if that gives the values another type
}

const columnTypeParameter = "millstream.column.type"

// Mark returns a copy of a schema that has c.
//
// Unstable: see ColumnType.
func (c ColumnType) Mark(s *data.Schema) *data.Schema {
	text, _ := json.Marshal(c) // numbers and text cannot fail
	marked := *s
	marked.Parameters = map[string]string{columnTypeParameter: string(text)}
	maps.Copy(marked.Parameters, s.Parameters)
	return &marked
}

// ColumnTypeOf returns what Mark has put into a schema, which may be nil.
//
// Unstable: see ColumnType.
func ColumnTypeOf(s *data.Schema) (c ColumnType, ok bool) {
	ok = s != nil && json.Unmarshal([]byte(s.Parameters[columnTypeParameter]), &c) == nil
	return c, ok
}
