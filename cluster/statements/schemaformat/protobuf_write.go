package schemaformat

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/row"
)

var errNullElement = errors.New("it is NULL, and Protobuf has none in an ARRAY or a MAP")

// writer writes the first message of the file that the columns fit.
func (l *protobufLayout) writer(s format.Spec) (format.Writer, error) {
	var p protobufCompiler
	var refusal error
	for i := range l.file.Messages().Len() {
		write, err := p.topEncoder(l.messages[l.file.Messages().Get(i).FullName()], s)
		if err != nil {
			refusal = cmp.Or(refusal, err)
			continue
		}
		path := []byte{0}
		if i > 0 {
			path = binary.AppendVarint(binary.AppendVarint(nil, 1), int64(i))
		}
		return rowEncoder(func(dst []byte, r row.Row) ([]byte, error) { return write(append(dst, path...), r) }).ofSpec(s), nil
	}
	return nil, cmp.Or(refusal, errors.New("the schema has no message"))
}

func (p *protobufCompiler) topEncoder(n *node, s format.Spec) (rowEncoder, error) {
	if !standsAlone(n, s) {
		return p.messageEncoder(n, s.Columns, "")
	}
	write, err := p.encoder(n, s.Columns[0].Type)
	return write.alone(s.Columns[0]), misfit("", s.Columns[0], err)
}

func (p *protobufCompiler) messageEncoder(n *node, columns []row.Column, arrow string) (rowEncoder, error) {
	found, err := fitted(n.fields, columns)
	if err != nil {
		return nil, err
	}
	encoders := make([]encoder, len(found))
	for i, at := range found {
		if at >= 0 {
			if encoders[i], err = p.fieldEncoder(n.fields[i], columns[at].Type); err != nil {
				return nil, misfit(arrow, columns[at], err)
			}
		}
	}
	return func(dst []byte, r row.Row) (_ []byte, err error) {
		var room [4]string
		oneofs := room[:0]
		for i, at := range found {
			switch f := &n.fields[i]; {
			case at < 0 || !r[at].Set && !f.required:
			case !r[at].Set:
				err = errNull
			case slices.Contains(oneofs, f.oneof):
				err = fmt.Errorf("another field of the oneof %s is not NULL either", f.oneof)
			default:
				if dst, err = encoders[i](dst, r[at]); f.oneof != "" {
					oneofs = append(oneofs, f.oneof)
				}
			}
			if err != nil {
				return dst, misfit(arrow, columns[at], err)
			}
		}
		return dst, nil
	}, nil
}

// fieldEncoder writes a field with its tags.
func (p *protobufCompiler) fieldEncoder(m member, t row.Type) (encoder, error) {
	if m.element == nil || m.t.Kind != t.Kind {
		write, err := p.encoder(m.node, t)
		return func(dst []byte, v row.Value) ([]byte, error) {
			from := len(dst)
			dst, err := appendField(dst, m.number, m.wire, write, v)
			if m.implicit && err == nil && isZero(dst[from+protowire.SizeTag(m.number):]) { // as other writers do: it may be a key
				dst = dst[:from]
			}
			return dst, err
		}, err
	}
	write, err := p.encoder(m.element, *t.Element)
	element := func(dst []byte, v row.Value) (_ []byte, err error) {
		if err = errNullElement; v.Set {
			dst, err = write(dst, v)
		}
		return dst, inElement(t, err)
	}
	if m.key != nil {
		return entriesEncoder(m, element), inElement(t, err)
	}
	each := func(dst []byte, v row.Value) (_ []byte, err error) {
		for packed := v.Text; packed != "" && err == nil; {
			if v, packed, _ = row.Next(packed); m.packed {
				dst, err = element(dst, v)
			} else {
				dst, err = appendField(dst, m.number, m.element.wire, element, v)
			}
		}
		return dst, err
	}
	return func(dst []byte, v row.Value) ([]byte, error) {
		if m.packed && v.Text != "" {
			return appendField(dst, m.number, protowire.BytesType, each, v)
		}
		return each(dst, v)
	}, inElement(t, err)
}

func isZero(b []byte) bool { return !slices.ContainsFunc(b, func(c byte) bool { return c != 0 }) }

func entriesEncoder(m member, element encoder) encoder {
	return func(dst []byte, v row.Value) (_ []byte, err error) {
		for parts := v.Parts(); len(parts) >= 2 && err == nil; parts = parts[2:] {
			dst, err = appendField(dst, m.number, protowire.BytesType, func(dst []byte, key row.Value) ([]byte, error) {
				key, err := row.ParseText(m.key.t, key.Text)
				if err == nil {
					dst, err = appendField(dst, 1, m.key.wire, m.key.write, key)
				}
				if err != nil {
					return dst, fmt.Errorf("a key: %w", err)
				}
				return appendField(dst, 2, m.element.wire, element, parts[1])
			}, parts[0])
		}
		return dst, err
	}
}

// encoder writes one value, without tag and length.
func (p *protobufCompiler) encoder(n *node, t row.Type) (encoder, error) {
	if err := p.spend(); err != nil {
		return nil, err
	}
	if n.t.Kind != row.Struct || t.Kind != row.Struct {
		return scalarEncoder(n, t)
	}
	write, err := p.messageEncoder(n, t.Fields, "->")
	return write.ofStruct(len(t.Fields)), err
}

func appendField(dst []byte, number protowire.Number, wire protowire.Type, write encoder, v row.Value) ([]byte, error) {
	dst = protowire.AppendTag(dst, number, wire)
	if wire != protowire.BytesType {
		return write(dst, v)
	}
	at := len(dst)
	dst, err := write(append(dst, 0), v)
	if err != nil {
		return dst, err
	}
	var room [binary.MaxVarintLen64]byte
	return slices.Replace(dst, at, at+1, binary.AppendUvarint(room[:0], uint64(len(dst)-at-1))...), nil
}
