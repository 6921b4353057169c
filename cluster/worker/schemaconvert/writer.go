package schemaconvert

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"unicode/utf8"

	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/state/serde/registered"
	"github.com/millstream-io/millstream/topology/connect/convert/typed"
	"github.com/millstream-io/millstream/topology/connect/data"
)

const (
	// maxTargets bounds a writer's cache. The cache is cleared when it is full.
	maxTargets = 4096
	// maxAttempts bounds the retries after another writer has registered a version concurrently.
	maxAttempts = 4
)

type writer struct {
	language
	registry registered.Registry
	isKey    bool
	targets  map[origin]target
}

// origin is a cache key: a topic with a schema's address or, since equal schemas may have many addresses, its text. It has
// neither for values without a schema.
type origin struct {
	topic  string
	schema *data.Schema
	text   string
}

// target is a version of a subject, with the header and the encoder of its records.
type target struct {
	schema *data.Schema
	header []byte
	encode encoder
}

func (w *writer) Append(dst []byte, topic string, v data.Value) (b []byte, err error) {
	t, ok := w.targets[origin{topic: topic, schema: v.Schema}]
	if v.Schema == nil {
		t, err = w.inferred(topic, t, v.Tree)
	} else if !ok {
		t, err = w.declared(topic, v.Schema)
	}
	if err == nil {
		b, err = t.encode(append(dst, t.header...), v.Tree)
	}
	if err != nil {
		return dst, err
	}
	return b, nil
}

func (w *writer) remember(o origin, t target) {
	if w.targets == nil || len(w.targets) >= maxTargets {
		w.targets = map[origin]target{}
	}
	w.targets[o] = t
}

var errTooLarge = fmt.Errorf("its schema lacks a part, or has more than %d fields or %d levels", maxWriteParts, maxWriteDepth)

func isWritable(s *data.Schema) bool { return within(s, maxWriteDepth, new(maxWriteParts)) }

// declared finds the target for values with a schema: that schema if the subject accepts it, and otherwise one merged with the
// latest version.
func (w *writer) declared(topic string, s *data.Schema) (target, error) {
	if !isWritable(s) {
		return target{}, errTooLarge
	}
	text, err := typed.Payload{}.AppendSchema(nil, s)
	if err != nil {
		return target{}, err
	}
	byText := origin{topic: topic, text: string(text)}
	t, ok := w.targets[byText]
	if !ok {
		own := withOptional(s, false) // null is null in the topic
		if t, err = w.settle(topic, own, func(earlier *data.Schema) (*data.Schema, error) { return w.merged(earlier, own), nil }); err != nil {
			return t, err
		}
		w.remember(byText, t)
	}
	w.remember(origin{topic: topic, schema: s}, t)
	return t, nil
}

// inferred finds the target for a value without a schema: the last target if it holds the value, and otherwise the subject's
// latest version, widened.
func (w *writer) inferred(topic string, last target, tree any) (target, error) {
	if last.schema != nil {
		if s, err := infer(last.schema, tree); err != nil || s == last.schema {
			return last, err
		}
	}
	t, err := w.settle(topic, nil, func(earlier *data.Schema) (*data.Schema, error) { return infer(earlier, tree) })
	if schema.CodeOf(err) == schema.Incompatible {
		// The next record may be like the earlier ones, so only this record is at fault.
		refusal, _ := errors.AsType[*schema.Error](err)
		return t, fmt.Errorf("it needs another schema than the records before it: %s", refusal.Message)
	}
	if err == nil {
		w.remember(origin{topic: topic}, t)
	}
	return t, err
}

// settle registers own, which may be nil, or else the schema that next derives from the latest version. Errors of next count as
// errors of the record.
func (w *writer) settle(topic string, own *data.Schema, next func(earlier *data.Schema) (*data.Schema, error)) (t target, err error) {
	var misfit error
	header := registered.Writer{Register: func(ctx context.Context, subject string) (v schema.Version, refusal error) {
		if own != nil && !w.numbered {
			t.schema = own
			if v, refusal = w.register(ctx, subject, &t); schema.CodeOf(refusal) != schema.Incompatible {
				return v, refusal
			}
		}
		tried := schema.ID(-1)
		for range maxAttempts {
			id, earlier, err := w.newest(ctx, subject)
			if err != nil || id == tried {
				return v, cmp.Or(err, refusal)
			}
			t.schema, misfit = next(earlier)
			if misfit == nil && !isWritable(t.schema) {
				misfit = errTooLarge
			}
			if misfit != nil {
				return v, misfit
			}
			if v, refusal = w.register(ctx, subject, &t); schema.CodeOf(refusal) != schema.Incompatible {
				break
			}
			tried = id
		}
		return v, refusal
	}}
	if t.header, err = header.AppendHeader(nil, serde.Info{Topic: topic, IsKey: w.isKey}); misfit != nil {
		return t, misfit
	}
	return t, err
}

// register registers t.schema, and sets t.encode if the registry accepts it.
func (w *writer) register(ctx context.Context, subject string, t *target) (schema.Version, error) {
	text, err := w.derive(t.schema)
	if err != nil {
		return schema.Version{}, registered.Unusable(err)
	}
	v, err := w.registry.Register(ctx, subject, schema.Schema{Type: w.kind, Text: text})
	if err != nil {
		return v, err
	}
	if t.encode, err = w.newEncoder(t.schema, text); err != nil {
		return v, registered.Unusable(err)
	}
	return v, nil
}

// newest returns no schema if the subject has none that a new version could extend.
func (w *writer) newest(ctx context.Context, subject string) (schema.ID, *data.Schema, error) {
	v, err := w.registry.Version(ctx, subject, schema.Latest, schema.NotDeleted)
	// A principal that may not read a subject may still be allowed to write it.
	if code := schema.CodeOf(err); code.Status() == http.StatusNotFound || code == schema.Denied {
		return 0, nil, nil
	}
	if err != nil || v.Type != w.kind || len(v.References) > 0 {
		return v.ID, nil, err
	}
	if l, err := w.parse(v.Schema, nil, nil); err == nil && l.root != nil && isWritable(l.root) {
		return v.ID, withOptional(l.root, false), nil
	}
	return v.ID, nil, nil
}

// listOf returns the elements of an array, or the entries of a map.
func listOf(s *data.Schema, tree any) ([]any, data.Map, error) {
	elements, isArray := tree.([]any)
	entries, isMap := tree.(data.Map)
	if isArray && s.Type == data.TypeArray || isMap && s.Type == data.TypeMap {
		return elements, entries, nil
	}
	return nil, nil, typed.Misfit(s, tree)
}

var errNotUTF8 = errors.New("its text is not UTF-8, which this format needs; fix the encoding at the source, or make the field bytes")

func validText(s *data.Schema, tree any) (string, error) {
	if tree == nil {
		return "", typed.Misfit(s, tree)
	}
	text, err := typed.Text(s, tree)
	if !utf8.ValidString(text) {
		return "", errNotUTF8
	}
	return text, err
}
