package schemaformat

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"

	"github.com/millstream-io/millstream/cluster/worker/schemaconvert"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/state/serde/registered"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// All returns AVRO, PROTOBUF and JSON_SR, each a format.Registered. The caller owns the map. If r has the method Check of
// *schemas.Client, Register with checkOnly calls it; otherwise it only checks the columns.
func All(r registered.Registry) format.Formats {
	return format.Formats{
		"AVRO":     withRegistry{r, language{"AVRO", schema.Avro, deriveAvro, parseAvro}},
		"PROTOBUF": withRegistry{r, language{"PROTOBUF", schema.Protobuf, deriveProtobuf, parseProtobuf}},
		"JSON_SR":  withRegistry{r, language{"JSON_SR", schema.JSON, deriveJSON, parseJSON}},
	}
}

// ownName marks the schemas that are derived from columns.
const ownName = "millstream.sql"

type language struct {
	name string
	kind schema.Type
	// derive writes the schema of s. earlier is the type of the one that was derived for the subject before, if any.
	derive func(s format.Spec, earlier row.Type) (string, error)
	parse  func(s schema.Schema, find finder) (layout, error)
}

type finder = func(schema.Reference) (schema.Schema, error)

// layout is a parsed schema. Its readers and writers handle the bytes after the schema ID.
type layout interface {
	root() *node
	derived() bool
	reader(s format.Spec, slots []int) (format.Reader, error)
	writer(s format.Spec) (format.Writer, error) // its error says why the columns do not fit
}

type withRegistry struct {
	registry registered.Registry
	language
}

func (f withRegistry) Reader(s format.Spec, slots []int) (format.Reader, error) {
	written := &registered.Reader[format.Reader]{Registry: f.registry, Type: f.kind}
	written.Prepare = func(text schema.Schema, find finder) (format.Reader, error) {
		l, err := f.parse(text, find)
		if err != nil {
			return nil, err
		}
		return orFailing(l.reader(s, slots)), nil
	}
	return func(b []byte, dst row.Row) error {
		read, payload, err := written.Open(b)
		if err != nil {
			return err
		}
		return read(payload, dst)
	}, nil
}

// ReportsDayFirst marks a format whose readers return row.ErrDayFirst.
func (withRegistry) ReportsDayFirst() {}

// Auto returns the converter with which the format DEBEZIUM reads records that have a registry schema.
func (f withRegistry) Auto() connect.Format { return schemaconvert.Auto(f.registry) }

// orFailing turns an error into a reader that returns it, so that the error is cached and the next record needs no registry
// call.
func orFailing(read format.Reader, err error) format.Reader {
	if err != nil {
		return func([]byte, row.Row) error { return err }
	}
	return read
}

func (f withRegistry) Writer(s format.Spec) (format.Writer, error) {
	if _, err := f.own(s, row.Type{}); err != nil {
		return nil, err
	}
	var payload atomic.Pointer[format.Writer]
	header := &registered.Writer{Register: func(ctx context.Context, _ string) (schema.Version, error) {
		c, err := f.settle(ctx, s, false)
		if err == nil {
			payload.Store(&c.write)
		}
		return c.Version, err
	}}
	info := serde.Info{Topic: s.Topic, IsKey: s.IsKey}
	return func(dst []byte, r row.Row) ([]byte, error) {
		b, err := header.AppendHeader(dst, info)
		if err == nil {
			b, err = (*payload.Load())(b, r)
		}
		if err != nil {
			return dst, err
		}
		return b, nil
	}, nil
}

func (f withRegistry) Register(ctx context.Context, s format.Spec, checkOnly bool) error {
	_, err := f.settle(ctx, s, checkOnly)
	return err
}

// choice is a schema with its writer.
type choice struct {
	schema.Version
	write format.Writer
}

// own derives a schema, which has no id yet.
func (f withRegistry) own(s format.Spec, earlier row.Type) (c choice, err error) {
	c.Type = f.kind
	if c.Text, err = f.derive(s, earlier); err != nil {
		return c, fmt.Errorf("the format %s cannot carry %w", f.name, err)
	}
	l, err := f.parse(c.Schema, nil)
	if err == nil {
		c.write, err = l.writer(s)
	}
	if err != nil {
		return c, fmt.Errorf("the format %s cannot carry these columns: %w; give them other names with AS", f.name, err)
	}
	return c, nil
}

// settle chooses the schema to write: the subject's latest if that is another producer's and the columns fit it, and otherwise
// one derived from the columns.
func (f withRegistry) settle(ctx context.Context, s format.Spec, checkOnly bool) (choice, error) {
	subject := registered.Subject(serde.Info{Topic: s.Topic, IsKey: s.IsKey})
	newest, l, err := f.newest(ctx, subject)
	if err != nil && schema.CodeOf(err) != schema.Denied { // a principal that may not read a subject may still be allowed to write it
		return choice{}, err
	}
	var earlier row.Type
	var misfit error
	if l != nil && l.derived() {
		earlier, _ = l.root().natural()
	} else if l != nil {
		var write format.Writer
		if write, misfit = l.writer(s); misfit == nil {
			return choice{newest, write}, nil
		}
	}
	c, err := f.own(s, earlier)
	switch {
	case err != nil:
		return c, registered.Unusable(err)
	case checkOnly:
		err = f.check(ctx, subject, c.Schema)
	default:
		if c.Version, err = f.registry.Register(ctx, subject, c.Schema); schema.CodeOf(err) == schema.Incompatible {
			err = fmt.Errorf("%w; %s", err, levelRemedy(subject))
		}
	}
	if misfit != nil && schema.CodeOf(err) == schema.Incompatible {
		err = fmt.Errorf("the columns do not fit version %d of %q: %w. Their own schema is rejected: %w", newest.Number, subject, misfit, err)
	}
	return c, err
}

func (f withRegistry) check(ctx context.Context, subject string, s schema.Schema) error {
	checker, ok := f.registry.(interface {
		Check(ctx context.Context, subject string, n schema.Number, s schema.Schema) ([]string, error)
	})
	if !ok {
		return nil
	}
	found, err := checker.Check(ctx, subject, 0, s)
	switch {
	case isUnknown(err):
		return nil
	case len(found) > 0:
		return schema.Refuse(schema.Incompatible, "the schema is not compatible with an earlier one of the subject %q: %s; "+
			"change the columns; or, %s", subject, strings.Join(found, "; "), levelRemedy(subject))
	}
	return err
}

func levelRemedy(subject string) string {
	return "if all consumers of the topic can read both schemas, change the level of the subject: millstream schema compat " + subject +
		" --set none"
}

func isUnknown(err error) bool { return schema.CodeOf(err).Status() == http.StatusNotFound }

// newest returns no layout where the subject has no schema of this language.
func (f withRegistry) newest(ctx context.Context, subject string) (schema.Version, layout, error) {
	v, err := f.registry.Version(ctx, subject, schema.Latest, schema.NotDeleted)
	if isUnknown(err) || err == nil && v.Type != f.kind {
		return v, nil, nil
	}
	var l layout
	if err == nil {
		l, err = f.parse(v.Schema, func(ref schema.Reference) (schema.Schema, error) {
			referenced, err := f.registry.Version(ctx, ref.Subject, ref.Number, schema.AlsoDeleted)
			return referenced.Schema, err
		})
	}
	if err != nil {
		return v, nil, fmt.Errorf("read the newest schema of %q: %w", subject, err)
	}
	return v, l, nil
}

var errNoColumns = errors.New("none of its fields has a type in SQL")

func (f withRegistry) Lookup(ctx context.Context, topic string, isKey bool) (format.Spec, bool, error) {
	s := format.Spec{Topic: topic, IsKey: isKey}
	subject := registered.Subject(serde.Info{Topic: topic, IsKey: isKey})
	_, l, err := f.newest(ctx, subject)
	if l == nil {
		return s, false, err
	}
	t, err := l.root().natural()
	switch {
	case err != nil:
		return s, false, fmt.Errorf("the schema of %q gives no columns: %w; declare those that are wanted", subject, err)
	case t.Kind == row.Struct:
		s.Columns = t.Fields
	case isKey: // ksqlDB's names
		s.Columns, s.Unwrapped = []row.Column{{Name: "ROWKEY", Type: t}}, true
	default:
		s.Columns, s.Unwrapped = []row.Column{{Name: "ROWVAL", Type: t}}, true
	}
	return s, true, nil
}
