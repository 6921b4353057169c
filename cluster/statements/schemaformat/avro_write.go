package schemaformat

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/row"
)

func (l *avroLayout) writer(s format.Spec) (format.Writer, error) {
	write, err := new(avroCompiler).topEncoder(l.top, s)
	if !l.isBare() {
		return write.ofSpec(s), err
	}
	return func(dst []byte, r row.Row) ([]byte, error) {
		b, err := write(dst, r)
		if err != nil {
			return dst, err
		}
		_, n := binary.Varint(b[len(dst):])
		return slices.Delete(b, len(dst), len(dst)+n), nil
	}, err
}

func (a *avroCompiler) topEncoder(n *node, s format.Spec) (rowEncoder, error) {
	if standsAlone(n, s) {
		write, err := a.encoder(n, s.Columns[0].Type)
		return write.alone(s.Columns[0]), misfit("", s.Columns[0], err)
	}
	if n.t.Kind == row.Struct {
		return a.recordEncoder(n, s.Columns, "")
	}
	var refusal error
	for i, branch := range n.branches {
		if branch.t.Kind != row.Struct {
			continue
		}
		write, err := a.recordEncoder(branch, s.Columns, "")
		if err == nil {
			return func(dst []byte, r row.Row) ([]byte, error) { return write(binary.AppendVarint(dst, int64(i)), r) }, nil
		}
		refusal = cmp.Or(refusal, err)
	}
	return nil, cmp.Or(refusal, errNoRecord)
}

func (a *avroCompiler) recordEncoder(n *node, columns []row.Column, arrow string) (rowEncoder, error) {
	found, err := fitted(n.fields, columns)
	if err != nil {
		return nil, err
	}
	// A field's default is written if the field has no column, and for a NULL that it does not accept.
	encoders, defaults := make([]encoder, len(n.fields)), make([][]byte, len(n.fields))
	for i, f := range n.fields {
		if found[i] >= 0 {
			if encoders[i], err = a.encoder(f.node, columns[found[i]].Type); err != nil {
				return nil, misfit(arrow, columns[found[i]], err)
			}
		}
		if found[i] < 0 || f.hasDefault && !slices.ContainsFunc(f.branches, (*node).isNull) {
			var ok bool
			if defaults[i], ok = a.appendDefault([]byte{}, f.node, f.fallback); !ok {
				return nil, fmt.Errorf("the default of the field %s is not of its type", f.name)
			}
		}
	}
	return func(dst []byte, r row.Row) (_ []byte, err error) {
		for i, at := range found {
			if at < 0 || !r[at].Set && defaults[i] != nil {
				dst = append(dst, defaults[i]...)
			} else if dst, err = encoders[i](dst, r[at]); err != nil {
				return dst, misfit(arrow, columns[at], err)
			}
		}
		return dst, nil
	}, nil
}

// encoder also accepts NULL.
func (a *avroCompiler) encoder(n *node, t row.Type) (encoder, error) {
	null, chosen := slices.IndexFunc(n.branches, (*node).isNull), -1
	write, err := a.valueEncoder(n, t)
	for i, branch := range n.preferred(t) {
		if inner, refusal := a.valueEncoder(branch, t); refusal == nil {
			write, err, chosen = inner, nil, slices.Index(n.branches, branch)
			break
		} else if i == 0 {
			err = refusal
		}
	}
	return func(dst []byte, v row.Value) ([]byte, error) {
		switch {
		case !v.Set && null < 0:
			return dst, errNull
		case !v.Set:
			return binary.AppendVarint(dst, int64(null)), nil
		case chosen >= 0:
			dst = binary.AppendVarint(dst, int64(chosen))
		}
		return write(dst, v)
	}, err
}

func (a *avroCompiler) valueEncoder(n *node, t row.Type) (encoder, error) {
	if err := a.spend(); err != nil {
		return nil, err
	}
	switch {
	case n.t.Kind != t.Kind || !t.Nested():
		return scalarEncoder(n, t)
	case t.Kind == row.Struct:
		write, err := a.recordEncoder(n, t.Fields, "->")
		return write.ofStruct(len(t.Fields)), err
	}
	element, err := a.encoder(n.element, *t.Element)
	each := 1
	if t.Kind == row.Map {
		each = 2
	}
	return func(dst []byte, v row.Value) (_ []byte, err error) {
		parts := v.Parts()
		if len(parts) > 0 {
			dst = binary.AppendVarint(dst, int64(len(parts)/each))
		}
		for ; len(parts) >= each; parts = parts[each:] {
			if each == 2 {
				dst = appendAvroBytes(dst, validText(parts[0]))
			}
			if dst, err = element(dst, parts[each-1]); err != nil {
				return dst, inElement(t, err)
			}
		}
		return append(dst, 0), nil
	}, inElement(t, err)
}

// appendDefault writes a default, which is JSON of the type without its logical type.
func (a *avroCompiler) appendDefault(dst []byte, n *node, tree any) (_ []byte, ok bool) {
	if a.spend() != nil {
		return dst, false
	}
	switch n.base {
	case "null":
		return dst, tree == nil
	case "union":
		for i, branch := range n.branches {
			if b, ok := a.appendDefault(binary.AppendVarint(dst, int64(i)), branch, tree); ok {
				return b, true
			}
		}
		return dst, false
	case "record":
		object, ok := tree.(map[string]any)
		for i := 0; ok && i < len(n.fields); i++ {
			inner, given := object[n.fields[i].name]
			if !given {
				inner = n.fields[i].fallback
			}
			dst, ok = a.appendDefault(dst, n.fields[i].node, inner)
		}
		return dst, ok
	case "array":
		list, ok := tree.([]any)
		for i := 0; ok && i < len(list); i++ {
			dst, ok = a.appendDefault(binary.AppendVarint(dst, 1), n.element, list[i])
		}
		return append(dst, 0), ok
	case "map":
		object, ok := tree.(map[string]any)
		for _, key := range slices.Sorted(maps.Keys(object)) {
			if dst, ok = a.appendDefault(appendAvroBytes(binary.AppendVarint(dst, 1), key), n.element, object[key]); !ok {
				break
			}
		}
		return append(dst, 0), ok
	}
	return appendScalarDefault(dst, n, tree)
}

func appendScalarDefault(dst []byte, n *node, tree any) ([]byte, bool) {
	if n.base == "fixed" {
		n = avroFixed(n.size)
	} else if n.base != "enum" {
		n = avroPrimitive(n.base)
	}
	if n == nil {
		return dst, false
	}
	var v row.Value
	switch tree := tree.(type) {
	case bool:
		v = row.FromBool(tree)
		v.Set = n.t.Kind == row.Boolean
	case json.Number:
		if isNumber(n.t.Kind) {
			v, _ = row.ParseText(n.t, string(tree)) // NULL where it does not fit
		}
	case string:
		if v = row.FromText(tree); n.t.Kind == row.Bytes { // a character stands for a byte
			var b []byte
			for _, r := range tree {
				b = append(b, byte(r))
			}
			v.Text = string(b)
		}
		v.Set = isText(n.t.Kind)
	}
	if !v.Set {
		return dst, false
	}
	dst, err := n.write(dst, v)
	return dst, err == nil
}
