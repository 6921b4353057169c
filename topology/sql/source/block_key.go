package source

// Avro writes an array in blocks, each of which may state its size. A table's key that is one array of captured JSON uses that to tell
// JSON's null from NULL, while consumers read a null for both. If it has a JSON null, each element gets a block, and only the blocks of
// JSON nulls have a size:
//
//	[NULL, null]   02 00 | 01 02 00 | 00

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/row"
)

const (
	schemaIDBytes = 5
	plainBlock    = "\x02"     // one element
	sizedBlock    = "\x01\x02" // one element, of one byte
)

func hasBlockKey(s Source) bool {
	spec := s.KeySpec()
	if !s.Table || s.KeyFormat != "AVRO" || !spec.Lone() {
		return false
	}
	t := spec.Columns[0].Type
	return t.Kind == row.Array && t.Element.Kind == row.JSON && t.Element.Rules != nil
}

func blockKeyWriter(write format.Writer) format.Writer {
	return func(dst []byte, r row.Row) ([]byte, error) {
		elements := r[0].Parts()
		if !slices.Contains(elements, jsonNull) {
			return write(dst, r)
		}
		for i, v := range elements {
			start := plainBlock
			if v == jsonNull {
				v, start = row.Value{}, sizedBlock
			}
			one, err := write(nil, row.Row{row.Pack(v)})
			if err != nil {
				return nil, err
			}
			block, isArray := bytes.CutPrefix(one[min(schemaIDBytes, len(one)):], []byte(plainBlock))
			if !isArray || len(block) < 2 || !v.Set && len(block) > 2 { // a foreign schema has a union around it
				return nil, errNullKey
			}
			if i == 0 {
				dst = append(dst, one[:schemaIDBytes]...)
			}
			dst = append(append(dst, start...), block[:len(block)-1]...)
		}
		return append(dst, 0), nil
	}
}

func blockKeyReader(read format.Reader, slot int) format.Reader {
	return func(b []byte, dst row.Row) error {
		if err := read(b, dst); err != nil || slot < 0 || !dst[slot].Set {
			return err
		}
		elements, size := dst[slot].Parts(), schemaIDBytes
		for i, v := range elements {
			switch b = b[min(size, len(b)):]; {
			case !v.Set && bytes.HasPrefix(b, []byte(sizedBlock)):
				elements[i], size = jsonNull, len(sizedBlock)+1
			case len(b) < 2 || b[0] != plainBlock[0]:
				return nil
			case v.Set: // after the count and the branch of the union
				length, n := binary.Varint(b[2:])
				size = max(0, 2+n+int(length))
			default:
				size = 2
			}
		}
		dst[slot] = row.Pack(elements...)
		return nil
	}
}
