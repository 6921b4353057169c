package transform

// Plain JSON has no types, so a sink learns those of a captured table from a sample: a record with the table's schema, whose columns are
// all null. The sample goes through the transforms of the source and then of the sink, so that types end under the right names. An
// expression says nothing by its result for nulls, and the fields that it sets get no type.

import (
	"cmp"
	"errors"
	"slices"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// unknownType is the schema of a sample's field whose type only records can show.
var unknownType = &data.Schema{Type: data.TypeString, Optional: true, Name: "millstream.unknown"}

var errSampleDropped = errors.New("a transform drops the sample")

// ApplyToSample is Apply for a sample. It passes over a step that rejects or drops the sample, and returns the first such error. inSink
// says that the real records are parsed JSON, of which Expr copies a field as it is.
func (c *Chain) ApplyToSample(r *connect.Record, inSink bool) (first error) {
	if c == nil {
		return nil
	}
	for _, l := range c.links {
		if l.when != nil && l.when(r) == l.negate {
			continue
		}
		was := *r
		keep, err := l.step(r)
		if err == nil && !keep {
			err = errSampleDropped
		}
		if err != nil {
			*r = was
		}
		if l.isExpr {
			err = l.typeAssignments(r, was.Value, err == nil, inSink)
		} else if inSink {
			l.untypeBytes(r, was.Value)
		}
		first = cmp.Or(first, err)
	}
	return first
}

// typeAssignments corrects the types of the fields that Expr sets in a sample.
func (l *link) typeAssignments(r *connect.Record, was data.Value, evaluated, inSink bool) (err error) {
	if l.routes && !evaluated {
		err = errors.New("the topic of the sample is unknown")
	}
	for _, a := range l.assignments {
		schema := unknownType
		result, _ := a.to.Get(r.Value)
		if source, found := defaults(false).at(was, a.from); inSink && a.from != nil && !a.isCast && found {
			schema = source.Schema
		} else if evaluated && (a.isCast || result.Tree != nil && !a.varies) {
			continue
		}
		if r.Value.Schema == nil || r.Value.Tree == nil {
			break
		}
		if v, failure := a.to.Set(r.Value, data.Value{Schema: schema}); failure == nil { // else it fails for every record
			r.Value = v
		}
	}
	return err
}

// untypeBytes takes the type from bytes that a step masks or casts. In parsed JSON they are a string, of which only change.HeaderTypes can
// tell whether it is still base64.
func (l *link) untypeBytes(r *connect.Record, was data.Value) {
	for _, a := range l.assignments {
		field, found := a.to.Get(was)
		if isBytes := found && field.Schema != nil && field.Schema.Type == data.TypeBytes && field.Schema.Name == ""; !isBytes {
			continue
		}
		if v, err := a.to.Set(r.Value, data.Value{Schema: unknownType}); err == nil {
			r.Value = v
		}
	}
}

// RowSchema returns the columns of a sample whose types are known, or nil. A sink uses them for both rows of an envelope.
func RowSchema(sample connect.Record) *data.Schema {
	row, _ := change.Row(sample.Value)
	if row.Schema == nil || row.Schema.Type != data.TypeStruct {
		return nil
	}
	known := *row.Schema
	c, _ := change.Of(sample.Value)
	known.Fields = slices.DeleteFunc(slices.Clone(known.Fields), func(f data.Field) bool {
		before, _ := defaults(false).at(c.Before, []string{f.Name})
		differs := before.Schema != nil && (before.Schema.Type != f.Schema.Type || before.Schema.Name != f.Schema.Name)
		return differs || f.Schema.Name == unknownType.Name
	})
	return &known
}
