package change

import "github.com/millstream-io/millstream/topology/connect/data"

// The operations of a change event.
const (
	OpRead     = "r" // read by a snapshot
	OpCreate   = "c"
	OpUpdate   = "u"
	OpDelete   = "d"
	OpTruncate = "t" // all rows of the table were deleted
)

// Unavailable is the placeholder, as text or bytes, for a large value that an update did not change and the database did not
// send.
const Unavailable = "__debezium_unavailable_value"

// NameNumericText is the logical name, in a connect.TableSample, of a decimal that records hold as text.
const NameNumericText = "millstream.data.NumericText"

// Change holds the parts of an envelope. A row that the envelope lacks is null.
type Change struct {
	Op                    string
	Before, After, Source data.Value
}

// Of splits an envelope, with or without a schema. It returns false for any other value, including a row with a column "op".
func Of(v data.Value) (c Change, ok bool) {
	op, _ := v.Field("op")
	c.Op, _ = op.Tree.(string)
	c.Before, _ = v.Field("before")
	c.After, _ = v.Field("after")
	c.Source, _ = v.Field("source")
	switch c.Op {
	case OpRead, OpCreate, OpUpdate:
		ok = isObject(c.After)
	case OpDelete:
		ok = isObject(c.Before) || isObject(c.Source)
	case OpTruncate:
		ok = isObject(c.Source)
	}
	if !ok {
		return Change{}, false
	}
	return c, true
}

func isObject(v data.Value) bool {
	_, ok := v.Tree.(data.Object)
	return ok
}

// Row returns the row that an envelope, a plain row or a tombstone represents. For a delete it is the known part of the previous
// row, which may be null. For a truncation it is null, and deleted is false.
func Row(v data.Value) (row data.Value, deleted bool) {
	c, ok := Of(v)
	switch {
	case !ok:
		return v, v.Tree == nil
	case c.Op == OpDelete:
		return c.Before, true
	}
	return c.After, false
}
