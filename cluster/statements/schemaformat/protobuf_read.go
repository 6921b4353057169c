package schemaformat

import (
	"cmp"
	"encoding/binary"
	"errors"
	"iter"
	"slices"
	"strings"
	"sync"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/row"
)

var errNoMessage = errors.New("the id of the schema is not followed by the place of a message in it")

func (l *protobufLayout) reader(s format.Spec, slots []int) (format.Reader, error) {
	var readers sync.Map // by *node
	return func(b []byte, dst row.Row) error {
		n, payload := l.named(b)
		if n == nil {
			return errNoMessage
		}
		read, ok := readers.Load(n)
		if !ok {
			read, _ = readers.LoadOrStore(n, orFailing(messageReader(n, s, slots)))
		}
		return read.(format.Reader)(payload, dst)
	}, nil
}

// named reads the message indexes: their count, then the indexes. A single 0 is the first message of the file.
func (l *protobufLayout) named(b []byte) (n *node, payload []byte) {
	count, size := binary.Varint(b)
	if size <= 0 || count < 0 || l.file.Messages().Len() == 0 {
		return nil, nil
	}
	if b = b[size:]; count == 0 {
		return l.root(), b
	}
	var d protoreflect.MessageDescriptor
	for among := l.file.Messages(); count > 0; count-- {
		i, size := binary.Varint(b)
		if size <= 0 || i < 0 || i >= int64(among.Len()) {
			return nil, nil
		}
		d, b = among.Get(int(i)), b[size:]
		among = d.Messages()
	}
	return l.messages[d.FullName()], b
}

func messageReader(n *node, s format.Spec, slots []int) (format.Reader, error) {
	var p protobufCompiler
	var read rowDecoder
	var err error
	if standsAlone(n, s) && slots[0] >= 0 {
		var all decoder
		all, err = p.decoder(n, s.Columns[0].Type)
		read, err = all.alone(s.Columns[0], slots[0]), misfit("", s.Columns[0], err)
	} else {
		read, err = p.message(n, s.Columns, slots, "")
	}
	return func(payload []byte, dst row.Row) error { return read(newCursor(payload), dst) }, err
}

// protobufCompiler follows the types of the columns, so it terminates for a recursive message too.
type protobufCompiler struct{ budget }

// wantedField reads from a cursor that spans a field's first to last occurrence in a message.
type wantedField struct {
	number protowire.Number
	slot   int
	column row.Column
	read   decoder
}

func (p *protobufCompiler) message(n *node, columns []row.Column, slots []int, arrow string) (rowDecoder, error) {
	var wanted []wantedField
	for i, at := range columnsOf(n.fields, columns) {
		if at >= 0 && slots[at] >= 0 {
			read, err := p.field(n.fields[i], columns[at].Type)
			if err != nil {
				return nil, misfit(arrow, columns[at], err)
			}
			wanted = append(wanted, wantedField{n.fields[i].number, slots[at], columns[at], read})
		}
	}
	slices.SortFunc(wanted, func(a, b wantedField) int { return int(a.number - b.number) })
	numbers := make([]protowire.Number, len(wanted))
	for i, f := range wanted {
		numbers[i] = f.number
	}
	return func(c *cursor, dst row.Row) (err error) {
		// Fields come in any order and any number of times. Until a field is decoded, its slot holds its byte range.
		for all := c.rest; c.rest != ""; {
			from := len(all) - len(c.rest)
			number, _, _ := c.field(0)
			if i, ok := slices.BinarySearch(numbers, number); ok {
				span := &dst[wanted[i].slot]
				if span.Text == "" {
					span.Num = uint64(from)
				}
				span.Text = all[span.Num : len(all)-len(c.rest)]
			}
		}
		for i := 0; i < len(wanted) && c.err == nil; i++ {
			f := &wanted[i]
			c.rest = dst[f.slot].Text
			if dst[f.slot], err = f.read(c); err != nil {
				return misfit(arrow, f.column, err)
			}
		}
		return c.err
	}, nil
}

func (p *protobufCompiler) field(m member, t row.Type) (decoder, error) {
	switch {
	case m.element != nil && holdsJSON(t.Kind):
		return asText(m.node, t, &p.budget, func(_ *node, t row.Type) (decoder, error) { return p.field(m, t) })
	case m.element != nil && m.t.Kind != t.Kind:
		return nil, cannotBe(m.node)
	case m.key != nil:
		return p.entries(m, t)
	case m.element != nil:
		return p.repeated(m, t)
	}
	read, err := p.decoder(m.node, t)
	if err != nil {
		return nil, err
	}
	absent := func() (row.Value, error) { return row.Value{}, nil }
	if change, ok := convert(m.t, t); m.implicit && m.absent.Set && ok {
		absent = func() (row.Value, error) { return change(m.absent) }
	}
	merges := m.wire == protowire.BytesType && !m.absent.Set // the occurrences of a message are merged; for a scalar the last wins
	return func(c *cursor) (row.Value, error) {
		payload, found := c.gather(m.number, m.wire, merges)
		if c.err != nil {
			return row.Value{}, c.err
		}
		if !found {
			return absent()
		}
		c.rest = payload
		return read(c)
	}, nil
}

// gather consumes all fields, and returns the payload of the field with a number.
func (c *cursor) gather(wanted protowire.Number, as protowire.Type, merges bool) (last string, found bool) {
	var merged strings.Builder
	for c.rest != "" {
		switch number, wire, payload := c.field(0); {
		case number != wanted:
		case wire != as:
			c.fail(errDamaged)
		case found && merges:
			if merged.Len() == 0 {
				merged.WriteString(last)
			}
			merged.WriteString(payload)
			last = merged.String()
		default:
			last, found = payload, true
		}
	}
	return last, found
}

// decoder reads one value that is not repeated.
func (p *protobufCompiler) decoder(n *node, t row.Type) (decoder, error) {
	switch err := p.spend(); {
	case err != nil:
		return nil, err
	case n.t.Kind == row.Struct && holdsJSON(t.Kind):
		return asText(n, t, &p.budget, p.decoder)
	case n.t.Kind == row.Struct && t.Kind == row.Struct:
		read, err := p.message(n, t.Fields, format.AllSlots(len(t.Fields)), "->")
		return read.ofStruct(len(t.Fields)), err
	}
	return scalarDecoder(n, t)
}

func (p *protobufCompiler) repeated(m member, t row.Type) (decoder, error) {
	element, err := p.decoder(m.element, *t.Element)
	return func(c *cursor) (row.Value, error) {
		var all collection
		for c.rest != "" && c.err == nil {
			number, wire, payload := c.field(0)
			if number != m.number {
				continue
			}
			packed := wire != m.element.wire
			if packed && wire != protowire.BytesType {
				return row.Value{}, errDamaged
			}
			behind := c.rest
			c.rest = payload
			for more := !packed || payload != ""; more; more = packed && c.rest != "" {
				v, err := element(c)
				if err != nil {
					return v, inElement(t, err)
				}
				all.add(c, "", v)
			}
			c.rest = behind
		}
		return all.value(), c.err
	}, inElement(t, err)
}

func (p *protobufCompiler) entries(m member, t row.Type) (decoder, error) {
	key, keyErr := p.field(member{node: m.key, number: 1, implicit: true}, row.Of(row.Varchar))
	value, err := p.field(member{node: m.element, number: 2, implicit: true}, *t.Element)
	return func(c *cursor) (row.Value, error) {
		all := collection{isMap: true}
		for entry := range fieldsOf(c.rest, m.number) {
			c.rest = entry
			k, keyErr := key(c)
			c.rest = entry
			v, err := value(c)
			if err = cmp.Or(keyErr, err); err != nil {
				return v, inElement(t, err)
			}
			all.add(c, k.Text, v)
		}
		return all.value(), c.err
	}, inElement(t, cmp.Or(keyErr, err))
}

// field consumes one field. Its number is 0 after an error, and for the end of a group at the given depth.
func (c *cursor) field(depth int) (number protowire.Number, wire protowire.Type, payload string) {
	number, wire = protowire.DecodeTag(c.uvarint())
	before := c.rest
	switch {
	case number < 1:
		c.fail(errDamaged)
	case wire == protowire.VarintType:
		c.uvarint()
		payload = before[:len(before)-len(c.rest)]
	case wire == protowire.Fixed32Type:
		payload = c.take(4)
	case wire == protowire.Fixed64Type:
		payload = c.take(8)
	case wire == protowire.BytesType:
		payload = c.take(c.uvarint())
	case depth > maxDepth:
		c.fail(errDeep)
	case wire == protowire.StartGroupType:
		for inner := number; inner != 0; {
			inner, _, _ = c.field(depth + 1)
		}
	case wire == protowire.EndGroupType && depth > 0:
		number = 0
	default:
		c.fail(errDamaged)
	}
	if c.err != nil {
		return 0, 0, ""
	}
	return number, wire, payload
}

// fieldsOf yields the payloads that a validated message has under a field number.
func fieldsOf(message string, wanted protowire.Number) iter.Seq[string] {
	return func(yield func(string) bool) {
		for c := (cursor{rest: message}); c.rest != ""; {
			if number, _, payload := c.field(0); number == wanted && !yield(payload) {
				return
			}
		}
	}
}
