package change

import "github.com/millstream-io/millstream/topology/connect/data"

// What has happened to a row.
const (
	OpRead     = "r" // a snapshot has found it
	OpCreate   = "c"
	OpUpdate   = "u"
	OpDelete   = "d"
	OpTruncate = "t" // all rows of the table are gone
)

// Unavailable stands, as text or as bytes, for a long value that an update has not changed and that the database did not send.
const Unavailable = "__debezium_unavailable_value"

// Change is an envelope taken apart. A side that it does not have is null.
type Change struct {
	Op                    string
	Before, After, Source data.Value
}

// Of takes an envelope apart, with or without a schema. It is false for every other value, also for a row with a column "op".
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

// Row is the row that an envelope, a plain row or a tombstone stands for. Of a deletion it is what is known of the row before, which
// may be null. Of a truncation it is null, and not deleted.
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
