package avro

import (
	"errors"

	"github.com/millstream-io/millstream/state/schema/jsontext"
)

// The bounds of an expansion. If each record contains the previous one twice, the expansion doubles with every line of a schema.
const (
	maxSteps = 2_000_000
	maxDepth = 2000
)

var errExpands = errors.New("its records or their defaults hold each other millions of times, or without an end")

// expansion walks what a parser and a reader would: each record with its nested records, and each default with the defaults of
// the fields that it omits.
type expansion struct {
	records      map[string][]map[string]any // the fields, by full name
	open         map[string]bool             // the records that are being walked without a default
	steps, depth int
	weight       int // of the defaults that were walked
}

// bounded rejects texts that expand excessively, and leaves other errors to the parser. defaults is the maximum weight of the
// defaults in one record.
func bounded(texts []string) (defaults int, _ error) {
	e := expansion{records: map[string][]map[string]any{}, open: map[string]bool{}}
	for _, text := range texts {
		if _, tree, err := jsontext.Read(text); err == nil {
			e.collect(normal(tree, ""))
		}
	}
	for name, fields := range e.records {
		e.walk(name, nil, false)
		e.weight = 0
		for _, f := range fields {
			if value, has := f["default"]; has {
				e.walk(f["type"], value, true)
			}
		}
		defaults = max(defaults, e.weight)
	}
	if e.steps > maxSteps {
		return 0, errExpands
	}
	return defaults, nil
}

func (e *expansion) collect(t any) {
	switch t := t.(type) {
	case []any:
		for _, branch := range t {
			e.collect(branch)
		}
	case map[string]any:
		fields, _ := t["fields"].([]any)
		name, _ := t["name"].(string)
		for _, f := range fields {
			if f, ok := f.(map[string]any); ok {
				e.records[name] = append(e.records[name], f)
				e.collect(f["type"])
			}
		}
		e.collect([]any{t["type"], t["items"], t["values"]})
	}
}

// walk follows a default through its type; without one it follows the records that a type always holds.
func (e *expansion) walk(t, value any, isDefault bool) {
	e.steps++
	if e.depth > maxDepth {
		e.steps += maxSteps
	}
	text, _ := value.(string)
	e.weight += valueWeight + len(text)
	object, isObject := value.(map[string]any)
	list, isList := value.([]any)
	if e.steps > maxSteps || isDefault && !isObject && !isList {
		return
	}
	e.depth++
	defer func() { e.depth-- }()
	switch t := t.(type) {
	case string:
		if !isDefault {
			if e.open[t] { // no value has this type, but a union may have other branches
				return
			}
			e.open[t] = true
			defer delete(e.open, t)
		}
		for _, f := range e.records[t] {
			name, _ := f["name"].(string)
			inner, given := object[name]
			if !given {
				inner = f["default"]
			}
			e.walk(f["type"], inner, isDefault)
		}
	case []any:
		for i := 0; isDefault && i < len(t); i++ {
			e.walk(t[i], value, true)
		}
	case map[string]any:
		if t["fields"] != nil {
			e.walk(t["name"], value, isDefault)
			return
		}
		e.walk(t["type"], value, isDefault)
		for i := 0; isDefault && i < len(list); i++ {
			e.walk(t["items"], list[i], true)
		}
		for key, inner := range object {
			e.weight += len(key)
			e.walk(t["values"], inner, isDefault)
		}
	}
}
