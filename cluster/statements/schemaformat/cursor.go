package schemaformat

import (
	"encoding/binary"
	"errors"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// maxDepth bounds the nesting of skipped values, which no column's type bounds.
const maxDepth = 1000

var (
	errShort   = errors.New("the record ends too early, or was not written with its schema")
	errDamaged = errors.New("the bytes are not what the schema says")
	errCounts  = errors.New("it claims more values than its bytes can hold")
	errDeep    = errors.New("it is more than 1000 levels deep")
	errRange   = errors.New("it is beyond what the schema's type holds")
)

// cursor consumes the bytes of a payload. After an error it is empty and returns zeros.
type cursor struct {
	rest  string
	steps int // remaining; in Avro a null or an empty record takes no bytes, so the end of the bytes does not end a loop
	err   error
}

func newCursor(payload []byte) *cursor {
	return &cursor{rest: string(payload), steps: 2*maxNodes + 32*len(payload)}
}

func (c *cursor) fail(err error) {
	if c.err == nil {
		c.err = err
	}
	c.rest = ""
}

// step reports whether one more value may be read.
func (c *cursor) step() bool {
	c.steps--
	if c.steps < 0 {
		c.fail(errCounts)
	}
	return c.err == nil
}

func (c *cursor) take(n uint64) string {
	if n > uint64(len(c.rest)) {
		c.fail(errShort)
		return ""
	}
	taken := c.rest[:n]
	c.rest = c.rest[n:]
	return taken
}

func (c *cursor) uvarint() (n uint64) {
	for i := 0; i < len(c.rest); i++ {
		b := c.rest[i]
		if i == binary.MaxVarintLen64-1 && b > 1 {
			c.fail(errDamaged)
			return 0
		}
		if n |= uint64(b&0x7f) << (7 * i); b < 0x80 {
			c.rest = c.rest[i+1:]
			return n
		}
	}
	c.fail(errShort)
	return 0
}

func (c *cursor) zigzag() int64 {
	n := c.uvarint()
	return int64(n>>1 ^ -(n & 1))
}

// fixed reads a little-endian number of size bytes.
func (c *cursor) fixed(size uint64) (n uint64) {
	b := c.take(size)
	for i := range len(b) {
		n |= uint64(b[i]) << (8 * i)
	}
	return n
}

// floorDiv rounds down, so that a time before 1970 stays in its millisecond.
func floorDiv(n, by int64) int64 {
	if n%by < 0 {
		return n/by - 1
	}
	return n / by
}

// validText returns a VARCHAR as valid UTF-8, which other Avro and Protobuf readers require.
func validText(v row.Value) string { return strings.ToValidUTF8(v.Text, "\ufffd") }

// collection is an ARRAY or a MAP while it is read.
type collection struct {
	isMap   bool
	packed  []byte
	entries []row.Entry
	size    int
}

func (all *collection) add(c *cursor, key string, v row.Value) {
	const entryBytes = 48
	all.size += 1 + len(v.Text)
	if all.isMap {
		all.entries, all.size = append(all.entries, row.Entry{Key: key, Value: v}), all.size+entryBytes
	} else {
		all.packed = row.AppendPacked(all.packed, v)
	}
	if all.size > format.MaxNestedBytes {
		c.fail(format.ErrTooLarge)
	}
}

func (all *collection) value() row.Value {
	if all.isMap {
		return row.PackMap(all.entries)
	}
	return row.FromText(string(all.packed))
}
