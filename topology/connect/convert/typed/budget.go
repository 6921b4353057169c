package typed

import (
	"errors"

	"github.com/millstream-io/millstream/topology/connect/data"
)

// Budget counts the values that may still be decoded from a record. Omitted fields, defaults and field names take no bytes in the
// record, so its size alone does not bound the decoded value.
type Budget int

// valueBytes is how much text counts as one value.
const valueBytes = 32

// BudgetOf returns the budget of a record of size bytes.
func BudgetOf(size int) Budget { return Budget(200_000 + 4*size) }

// ErrTooMany is returned when a Budget is exhausted.
var ErrTooMany = errors.New("it stands for far more values than it has bytes")

// Spend charges n values.
func (b *Budget) Spend(n int) error {
	if n < 0 || Budget(n) > *b {
		return ErrTooMany
	}
	*b -= Budget(n)
	return nil
}

// Struct charges the fields of one struct.
func (b *Budget) Struct(s *data.Schema) error {
	n := len(s.Fields)
	for _, f := range s.Fields {
		n += len(f.Name) / valueBytes
	}
	return b.Spend(n)
}

// Leaf charges a tree that was not in the record's bytes: a default, an enum symbol, or the zeros of a decimal.
func (b *Budget) Leaf(tree any) error {
	switch tree := tree.(type) {
	case string:
		return b.Spend(len(tree) / valueBytes)
	case []byte:
		return b.Spend(len(tree) / valueBytes)
	case data.Decimal:
		return b.Spend(max(tree.Scale, -tree.Scale) / valueBytes)
	case []any, data.Object, data.Map:
		return b.Spend(len(data.AppendJSON(nil, data.Value{Tree: tree})) / 4)
	}
	return nil
}
