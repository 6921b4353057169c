package avro

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/avro"

	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/schema/jsontext"
)

// Language reads Avro schemas as *Schema.
type Language struct{}

// Schema is a valid Avro schema.
type Schema struct {
	Compiled *avro.Schema
	text     string
	sources  []schema.Source // as they were compiled
	bare     bool            // the schema is "bytes", which serializers write without their length
	defaults int             // the maximum weight of the defaults in one record
	outline  func() (*outline, error)
}

// Parse implements schema.Language.
func (Language) Parse(text string, referenced []schema.Source) (schema.Parsed, error) {
	compact, _, err := jsontext.Read(withoutComments(text))
	if err != nil {
		return nil, err
	}
	sources := append(slices.Clone(referenced), schema.Source{Text: compact})
	texts := make([]string, len(sources))
	for i := range sources {
		sources[i].Text = withoutComments(sources[i].Text)
		texts[i] = sources[i].Text
	}
	defaults, err := bounded(texts)
	if err != nil {
		return nil, err
	}
	compiled, err := compile(sources)
	if err != nil {
		var g *graph
		if g, err = graphOf(sources); err == nil {
			sources = g.sources()
			compiled, err = compile(sources, laxNames)
		}
	}
	if err != nil {
		return nil, err
	}
	outlined := sync.OnceValues(func() (*outline, error) { return outlineOf(compiled.Canonical()) })
	return &Schema{compiled, compact, sources, string(compiled.Canonical()) == `"bytes"`, defaults, outlined}, nil
}

// laxNames is for the sources of a graph, which has checked their names.
var laxNames = avro.WithLaxNames(func(string) error { return nil })

// compile compiles sources, and returns the last.
func compile(sources []schema.Source, options ...avro.SchemaOpt) (compiled *avro.Schema, err error) {
	var named avro.SchemaCache
	for i, s := range sources {
		if compiled, err = named.Parse(s.Text, options...); err != nil {
			return nil, inSource(sources, i, err)
		}
	}
	return compiled, nil
}

func inSource(sources []schema.Source, i int, err error) error {
	if i == len(sources)-1 {
		return err
	}
	return fmt.Errorf("in the reference %q: %w", sources[i].Name, err)
}

// Sources returns the references and then the schema, without the attributes that readers must ignore. The result is read-only.
func (s *Schema) Sources() []schema.Source { return s.sources }

// Text implements schema.Parsed.
func (s *Schema) Text() string { return s.text }

// Misreads implements schema.Parsed. It reports the first incompatibility.
func (s *Schema) Misreads(writer schema.Parsed) []string {
	err := avro.CheckCompatibility(writer.(*Schema).Compiled, s.Compiled)
	if isOfDecimals(err) {
		err = s.checkWidened(writer.(*Schema))
	}
	if err == nil {
		return nil
	}
	if e, ok := errors.AsType[*avro.CompatibilityError](err); ok {
		if e.WriterType == "" { // the field is new
			return []string{fmt.Sprintf("%s: %s", e.Path, e.Detail)}
		}
		return []string{fmt.Sprintf("%s: %s (written as %s, read as %s)", e.Path, e.Detail, e.WriterType, e.ReaderType)}
	}
	return []string{err.Error()}
}

// Identity implements schema.Language. Unlike Avro's canonical form it keeps defaults, documentation and logical types.
func (Language) Identity(text string) string {
	_, tree, err := jsontext.Read(withoutComments(text))
	if err != nil {
		return text
	}
	return jsontext.Sorted(normal(tree, ""))
}

// normal rewrites a type in a namespace with full names, and {"type":"int"} as "int". It modifies t.
func normal(t any, namespace string) any {
	switch t := t.(type) {
	case string:
		return fullName(t, namespace)
	case []any:
		for i := range t {
			t[i] = normal(t[i], namespace)
		}
	case map[string]any:
		return normalObject(t, namespace)
	}
	return t
}

func normalObject(t map[string]any, namespace string) any {
	if len(t) == 1 && t["type"] != nil {
		return normal(t["type"], namespace)
	}
	switch t["type"] {
	case "array":
		t["items"] = normal(t["items"], namespace)
	case "map":
		t["values"] = normal(t["values"], namespace)
	case "record", "error", "enum", "fixed":
		if own, ok := t["namespace"].(string); ok {
			namespace = own
		}
		name, _ := t["name"].(string)
		name = fullName(name, namespace)
		t["name"] = name
		delete(t, "namespace")
		fields, _ := t["fields"].([]any)
		for _, f := range fields {
			if f, ok := f.(map[string]any); ok {
				f["type"] = normal(f["type"], name[:max(0, strings.LastIndex(name, "."))])
			}
		}
	}
	return t
}

func fullName(name, namespace string) string {
	switch name {
	case "null", "boolean", "int", "long", "float", "double", "bytes", "string":
		return name
	}
	if namespace == "" || strings.Contains(name, ".") {
		return name
	}
	return namespace + "." + name
}
