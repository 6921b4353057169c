package schemaformat

import (
	"encoding/binary"
	"errors"
	"slices"

	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/row"
)

var (
	errNoRecord = errors.New("its schema is no record, so it has no fields for the columns; declare one column")
	errLeftOver = errors.New("bytes are left behind after its last field: it was not written with its schema")
)

// isBare reports whether the schema is "bytes", which serializers write without their length.
func (l *avroLayout) isBare() bool { return l.top.base == "bytes" }

func (l *avroLayout) reader(s format.Spec, slots []int) (format.Reader, error) {
	read, err := new(avroCompiler).top(l.top, s, slots)
	return func(payload []byte, dst row.Row) error {
		if l.isBare() {
			payload = append(binary.AppendVarint(nil, int64(len(payload))), payload...)
		}
		c := newCursor(payload)
		if err := read(c, dst); err != nil {
			return err
		}
		if c.rest != "" {
			return errLeftOver
		}
		return c.err
	}, err
}

// avroCompiler follows the types of the columns, so it terminates for a recursive schema too.
type avroCompiler struct{ budget }

func (a *avroCompiler) top(n *node, s format.Spec, slots []int) (rowDecoder, error) {
	switch {
	case !slices.ContainsFunc(slots, func(slot int) bool { return slot >= 0 }):
		return func(c *cursor, _ row.Row) error { skipAvro(c, n, 0); return c.err }, nil
	case standsAlone(n, s):
		read, err := a.decoder(n, s.Columns[0].Type)
		return read.alone(s.Columns[0], slots[0]), misfit("", s.Columns[0], err)
	case n.t.Kind == row.Struct:
		return a.record(n, s.Columns, slots, "")
	case n.branches == nil:
		return nil, errNoRecord
	}
	// A topic with several kinds of events has a union of their records.
	branches := make([]rowDecoder, len(n.branches))
	for i, branch := range n.branches {
		read, err := a.record(branch, s.Columns, slots, "")
		if branch.t.Kind != row.Struct && !branch.isNull() {
			err = errNoRecord
		}
		if branches[i] = read; err != nil {
			branches[i] = func(*cursor, row.Row) error { return err }
		}
	}
	return func(c *cursor, dst row.Row) error {
		if i, ok := c.branch(n); ok {
			return branches[i](c, dst)
		}
		return c.err
	}, nil
}

func (a *avroCompiler) record(n *node, columns []row.Column, slots []int, arrow string) (rowDecoder, error) {
	found, decoders := columnsOf(n.fields, columns), make([]decoder, len(n.fields))
	for i, at := range found {
		if at >= 0 && slots[at] >= 0 {
			var err error
			if decoders[i], err = a.decoder(n.fields[i].node, columns[at].Type); err != nil {
				return nil, misfit(arrow, columns[at], err)
			}
		}
	}
	return func(c *cursor, dst row.Row) (err error) {
		for i, read := range decoders {
			if read == nil {
				skipAvro(c, n.fields[i].node, 0)
			} else if dst[slots[found[i]]], err = read(c); err != nil {
				return misfit(arrow, columns[found[i]], err)
			}
			if !c.step() {
				break
			}
		}
		return c.err
	}, nil
}

func (a *avroCompiler) decoder(n *node, t row.Type) (decoder, error) {
	if err := a.spend(); err != nil {
		return nil, err
	}
	switch {
	case n.isNull():
		return func(*cursor) (row.Value, error) { return row.Value{}, nil }, nil
	case n.branches != nil:
		return a.union(n, t)
	case n.t.Nested() && holdsJSON(t.Kind):
		return asText(n, t, &a.budget, a.decoder)
	case n.t.Kind != t.Kind || !t.Nested():
		return scalarDecoder(n, t)
	case t.Kind == row.Struct:
		read, err := a.record(n, t.Fields, format.AllSlots(len(t.Fields)), "->")
		return read.ofStruct(len(t.Fields)), err
	}
	element, err := a.decoder(n.element, *t.Element)
	return func(c *cursor) (row.Value, error) {
		all := collection{isMap: t.Kind == row.Map}
		for left := int64(0); c.nextItem(&left); {
			var key row.Value
			if all.isMap {
				key = readAvroBytes(c)
			}
			v, err := element(c)
			if err != nil {
				return v, inElement(t, err)
			}
			all.add(c, key.Text, v)
		}
		return all.value(), c.err
	}, inElement(t, err)
}

// union rejects only the records that use a branch that the column cannot hold, unless the column can hold no branch.
func (a *avroCompiler) union(n *node, t row.Type) (decoder, error) {
	branches, usable := make([]decoder, len(n.branches)), false
	var refusal error
	for i, branch := range n.branches {
		read, err := a.decoder(branch, t)
		if branches[i] = read; err != nil {
			branches[i], refusal = func(*cursor) (row.Value, error) { return row.Value{}, err }, err
		}
		usable = usable || err == nil && !branch.isNull()
	}
	if refusal != nil && !usable {
		return nil, refusal
	}
	return func(c *cursor) (row.Value, error) {
		if i, ok := c.branch(n); ok {
			return branches[i](c)
		}
		return row.Value{}, c.err
	}, nil
}

func (c *cursor) branch(union *node) (i int64, ok bool) {
	if i = c.zigzag(); i < 0 || i >= int64(len(union.branches)) {
		c.fail(errDamaged)
	}
	return i, c.err == nil
}

// nextItem reports whether an array or a map continues. left is what remains of its block.
func (c *cursor) nextItem(left *int64) bool {
	if *left == 0 {
		*left = c.zigzag()
		if *left < 0 { // the size of the block follows
			*left = -*left
			c.zigzag()
		}
		if *left < 0 || *left > int64(c.steps) {
			c.fail(errCounts)
		}
	}
	*left--
	return *left >= 0 && c.step()
}

func skipAvro(c *cursor, n *node, depth int) {
	if depth > maxDepth {
		c.fail(errDeep)
	}
	switch {
	case !c.step() || n.isNull():
	case n.base == "bytes": // not converted, as a decimal would be
		readAvroBytes(c)
	case n.base == "fixed":
		c.take(uint64(n.size))
	case n.read != nil:
		n.read(c)
	case n.base == "union":
		if i, ok := c.branch(n); ok {
			skipAvro(c, n.branches[i], depth+1)
		}
	case n.base == "record":
		for i := 0; i < len(n.fields) && c.err == nil; i++ {
			skipAvro(c, n.fields[i].node, depth+1)
		}
	case n.element != nil:
		for left := int64(0); c.nextItem(&left); {
			if n.base == "map" {
				readAvroBytes(c)
			}
			skipAvro(c, n.element, depth+1)
		}
	default:
		c.fail(cannotBe(n))
	}
}
