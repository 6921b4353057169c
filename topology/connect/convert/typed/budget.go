package typed

import (
	"errors"

	"github.com/millstream-io/millstream/topology/connect/data"
)

// Budget counts the values that may still be made of a record. A field that is left out, a default and the name of a field take none
// of its bytes, so their end alone does not bound what it stands for.
type Budget int

// valueBytes is how much text counts as one value.
const valueBytes = 32

// BudgetOf is that of a record of some bytes.
func BudgetOf(size int) Budget { return Budget(200_000 + 4*size) }

// ErrTooMany is the error of a Budget that is spent.
var ErrTooMany = errors.New("it stands for far more values than it has bytes")

// Spend takes n values.
func (b *Budget) Spend(n int) error {
	if n < 0 || Budget(n) > *b {
		return ErrTooMany
	}
	*b -= Budget(n)
	return nil
}

// Struct takes what the fields of one struct cost.
func (b *Budget) Struct(s *data.Schema) error {
	n := len(s.Fields)
	for _, f := range s.Fields {
		n += len(f.Name) / valueBytes
	}
	return b.Spend(n)
}

// Leaf takes what a tree costs that was not in the bytes: a default, the name of an enum, the zeros of a decimal.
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
