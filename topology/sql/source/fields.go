package source

import "github.com/millstream-io/millstream/topology/sql/row"

// The pseudocolumns, which rows have without a declaration. A declared column with such a name has priority.
const (
	RowTime      = "ROWTIME"
	RowPartition = "ROWPARTITION"
	RowOffset    = "ROWOFFSET"
	RowKey       = "ROWKEY"
	WindowStart  = "WINDOWSTART"
	WindowEnd    = "WINDOWEND"
)

// Fields returns what a query can read: the declared columns, then the pseudocolumns.
func (s Source) Fields() (all []row.Column) {
	for _, c := range s.Columns {
		all = append(all, c.Column)
	}
	number, keyType := row.Of(row.BigInt), row.Of(row.Varchar)
	if types := s.KeyTypes(); len(types) == 1 {
		keyType = types[0]
	}
	all = append(all, row.Column{Name: RowTime, Type: number}, row.Column{Name: RowPartition, Type: row.Of(row.Int)},
		row.Column{Name: RowOffset, Type: number}, row.Column{Name: RowKey, Type: keyType})
	if s.WindowMs > 0 {
		all = append(all, row.Column{Name: WindowStart, Type: number}, row.Column{Name: WindowEnd, Type: number})
	}
	return all
}

// KeyColumns returns the indexes of the key columns.
func (s Source) KeyColumns() (places []int) {
	for i, c := range s.Columns {
		if c.Key {
			places = append(places, i)
		}
	}
	return places
}

// KeyTypes returns the types of the key columns.
func (s Source) KeyTypes() (types KeyTypes) {
	for _, at := range s.KeyColumns() {
		types = append(types, s.Columns[at].Type)
	}
	return types
}
