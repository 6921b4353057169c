package batch

import (
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// maxEncodedBytes bounds a key or a result row. Its columns may all refer to one large value, which costs nothing until it is encoded.
// Then it takes several times its size, in buffers that grow and in copies.
const maxEncodedBytes = expr.MaxRowBytes

// maxBufferBytes is the largest buffer that an operator keeps for its next row.
const maxBufferBytes = 64 << 10

// fitsEncoded is fits for what is about to be encoded.
func (q *query) fitsEncoded(what string, bytes int64) bool {
	if bytes > maxEncodedBytes {
		q.fail(syntax.Codef("54000", syntax.Pos{Line: 1, Column: 1}, "%s is larger than %d MiB; use fewer or shorter columns",
			what, maxEncodedBytes>>20))
		return false
	}
	return q.fits(what, bytes)
}

func printedBytes(columns []row.Column, r row.Row) (bytes int64) {
	for i := 0; i < len(columns) && bytes <= maxEncodedBytes; i++ {
		bytes += expr.PrintedBytes(&columns[i].Type, r[i])
	}
	return bytes
}
