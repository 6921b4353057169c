package columns

import (
	"errors"

	"github.com/millstream-io/millstream/cluster/connectors/iceberg/internal/cell"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
)

// ErrInexact is the error of Retype.
var ErrInexact = errors.New("a field that had only integers has a fraction now, and an earlier integer is too large for a double: " +
	"give the field one type with the transform Cast")

// Retype converts a row of the fields from to the fields to, in which some longs have become doubles.
func Retype(row *cell.Value, from, to []iceberg.Field) error {
	for i := range row.Parts {
		part, was, is := &row.Parts[i], &from[i%len(from)].Type, &to[i%len(to)].Type // the parts of a list or a map repeat its fields
		switch {
		case !part.Set:
		case was.IsNested():
			if err := Retype(part, was.Fields, is.Fields); err != nil {
				return err
			}
		case was.Kind == iceberg.Long && is.Kind == iceberg.Double:
			if !isExactFloat(part.Int) {
				return ErrInexact
			}
			*part = cell.FromFloat(float64(part.Int))
		}
	}
	return nil
}

// isExactFloat reports whether a float64 has an integer and all smaller ones.
func isExactFloat(n int64) bool { return -1<<53 <= n && n <= 1<<53 }
