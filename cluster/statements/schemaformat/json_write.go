package schemaformat

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	js "github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/row"
)

var errNotFinite = errors.New("it is NaN or infinite, and so no number of JSON")

// reader returns the reader of the format JSON. The payload is self-describing, and is not validated against the schema.
func (l *jsonLayout) reader(s format.Spec, slots []int) (format.Reader, error) {
	if !l.top.open || l.top.t.Nested() {
		s.Unwrapped = standsAlone(l.top, s)
	}
	return format.BuiltIn()["JSON"].Reader(s, slots)
}

func (l *jsonLayout) writer(s format.Spec) (format.Writer, error) {
	write, err := new(jsonCompiler).top(l.top, s)
	if l.derived() {
		return write.ofSpec(s), err
	}
	return rowEncoder(func(dst []byte, r row.Row) ([]byte, error) {
		b, err := write(dst, r)
		if err == nil {
			err = l.validate(b[len(dst):])
		}
		return b, err
	}).ofSpec(s), err
}

// validate enforces the bounds, patterns and enums of another producer's schema. It omits the library's message, which quotes the
// value.
func (l *jsonLayout) validate(text []byte) error {
	tree, err := js.UnmarshalJSON(bytes.NewReader(text))
	if err != nil {
		return err
	}
	broken, ok := errors.AsType[*js.ValidationError](l.compiled.Validate(tree))
	if !ok {
		return nil
	}
	for len(broken.Causes) > 0 {
		broken = broken.Causes[0]
	}
	_, place, _ := strings.Cut(broken.SchemaURL, "#")
	return fmt.Errorf("the row breaks the rule %s/%s of the subject's schema", place, strings.Join(broken.ErrorKind.KeywordPath(), "/"))
}

func jsonScalar(t row.Type, isString bool) encoder {
	return func(dst []byte, v row.Value) ([]byte, error) {
		switch {
		case t.Kind == row.Double && (math.IsNaN(v.Float()) || math.IsInf(v.Float(), 0)):
			return dst, errNotFinite
		case isString && (t.Kind == row.Timestamp || t.Kind == row.Time): // RFC 3339 wants a zone
			return append(row.AppendText(append(dst, '"'), t, v), `Z"`...), nil
		case isString:
			return row.AppendJSON(dst, t, v), nil
		}
		return row.AppendRecordJSON(dst, t, v), nil
	}
}

type jsonCompiler struct{ budget }

func (j *jsonCompiler) top(n *node, s format.Spec) (rowEncoder, error) {
	takesAll := n.open && !n.t.Nested()
	if takesAll && s.Lone() || !takesAll && standsAlone(n, s) {
		write, err := j.encoder(n, s.Columns[0].Type)
		return write.alone(s.Columns[0]), misfit("", s.Columns[0], err)
	}
	var refusal error
	for _, object := range append([]*node{n}, n.branches...) {
		if object.open || object.t.Kind == row.Struct {
			write, err := j.object(object, s.Columns, "")
			if err == nil {
				return write, nil
			}
			refusal = cmp.Or(refusal, err)
		}
	}
	return nil, cmp.Or(refusal, errors.New("the schema is no object"))
}

func (j *jsonCompiler) object(n *node, columns []row.Column, arrow string) (rowEncoder, error) {
	fields, named := slices.Clone(n.fields), columnsOf(n.fields, columns)
	for i, c := range columns {
		if n.open && !slices.Contains(named, i) {
			fields = append(fields, member{name: c.Name, node: cmp.Or(n.element, anything())})
		}
	}
	found, err := fitted(fields, columns)
	if err != nil {
		return nil, err
	}
	encoders := make([]encoder, len(found))
	for i, at := range found {
		if at >= 0 {
			if encoders[i], err = j.encoder(fields[i].node, columns[at].Type); err != nil {
				return nil, misfit(arrow, columns[at], err)
			}
		}
	}
	return func(dst []byte, r row.Row) (_ []byte, err error) {
		dst = append(dst, '{')
		first := len(dst)
		for i, at := range found {
			if at < 0 || !r[at].Set && !fields[i].null && !fields[i].required {
				continue
			}
			if len(dst) > first {
				dst = append(dst, ',')
			}
			if dst, err = encoders[i](append(row.AppendQuoted(dst, fields[i].name), ':'), r[at]); err != nil {
				return dst, misfit(arrow, columns[at], err)
			}
		}
		return append(dst, '}'), nil
	}, nil
}

// encoder also accepts NULL.
func (j *jsonCompiler) encoder(n *node, t row.Type) (encoder, error) {
	write, err := j.valueEncoder(n, t, 0)
	return func(dst []byte, v row.Value) ([]byte, error) {
		switch {
		case v.Set:
			return write(dst, v)
		case n.null:
			return append(dst, "null"...), nil
		}
		return dst, errNull
	}, err
}

func (j *jsonCompiler) valueEncoder(n *node, t row.Type, unions int) (encoder, error) {
	switch err := j.spend(); {
	case err != nil:
		return nil, err
	case n.open && !n.t.Nested(), t.Kind == row.JSON:
		return func(dst []byte, v row.Value) ([]byte, error) { return row.AppendRecordJSON(dst, t, v), nil }, nil
	case n.branches != nil && unions < maxLevels:
		for _, branch := range n.preferred(t) {
			write, refusal := j.valueEncoder(branch, t, unions+1)
			if refusal == nil {
				return write, nil
			}
			err = cmp.Or(err, refusal)
		}
		return nil, cmp.Or(err, errNoType)
	case n.base == "number" && (t.Kind == row.Decimal || t.Kind == row.Numeric), n.base == "string" && t.Kind == row.Varchar:
		return jsonScalar(t, false), nil // with all its digits; as it is spelled
	case t.Kind == row.Struct && (n.t.Kind == row.Struct || n.t.Kind == row.Map):
		write, err := j.object(n, t.Fields, "->")
		return write.ofStruct(len(t.Fields)), err
	case n.t.Kind != t.Kind || !t.Nested():
		return scalarEncoder(n, t)
	}
	element, err := j.encoder(n.element, *t.Element)
	brackets, each := "[]", 1
	if t.Kind == row.Map {
		brackets, each = "{}", 2
	}
	return func(dst []byte, v row.Value) (_ []byte, err error) {
		dst = append(dst, brackets[0])
		for parts := v.Parts(); len(parts) >= each; parts = parts[each:] {
			if each == 2 {
				dst = append(row.AppendQuoted(dst, parts[0].Text), ':')
			}
			if dst, err = element(dst, parts[each-1]); err != nil {
				return dst, inElement(t, err)
			}
			if len(parts) > each {
				dst = append(dst, ',')
			}
		}
		return append(dst, brackets[1]), nil
	}, inElement(t, err)
}
