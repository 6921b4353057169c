package jsonschema

import (
	"errors"
	"fmt"
	"net/url"
	"strings"

	js "github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/schema/jsontext"
)

// Language reads JSON Schemas as *Schema.
type Language struct{}

// Schema is a valid JSON Schema.
type Schema struct {
	Compiled *js.Schema
	text     string
}

// base is the base URI of a schema without an $id, for resolving its references.
const base = "registry:///"

// Parse implements schema.Language.
func (Language) Parse(text string, referenced []schema.Source) (schema.Parsed, error) {
	compact, tree, err := jsontext.Read(text)
	if err != nil {
		return nil, err
	}
	parts := countParts(tree)
	for _, s := range referenced {
		_, tree, _ := jsontext.Read(s.Text) // the loader reports its errors
		parts += countParts(tree)
	}
	if parts > maxParts {
		return nil, fmt.Errorf("with its references it has %d objects and booleans, and may have %d", parts, maxParts)
	}
	c := js.NewCompiler()
	c.DefaultDraft(js.Draft7)
	c.UseLoader(references(referenced))
	regexps := &patterns{known: map[string]js.Regexp{}}
	defer func() { regexps.known = nil }()
	c.UseRegexpEngine(regexps.compile)
	if err := c.AddResource(base, tree); err != nil {
		return nil, err
	}
	compiled, err := c.Compile(base)
	if err != nil {
		return nil, errors.New(strings.Join(strings.Fields(strings.ReplaceAll(err.Error(), base, "")), " "))
	}
	return &Schema{compiled, compact}, nil
}

// references is a loader that replaces access to files and URLs.
type references []schema.Source

// Load finds the reference with the longest name that is a suffix of a URL.
func (all references) Load(address string) (any, error) {
	var best *schema.Source
	if plain, err := url.PathUnescape(address); err == nil {
		address = plain
	}
	for i, s := range all {
		name := strings.TrimSuffix(strings.TrimLeft(s.Name, "./"), "#")
		if (address == name || strings.HasSuffix(address, "/"+name)) && (best == nil || len(s.Name) > len(best.Name)) {
			best = &all[i]
		}
	}
	if best == nil {
		return nil, errors.New("no reference has this name, and nothing is fetched; register that schema, and refer to it")
	}
	_, tree, err := jsontext.Read(best.Text)
	return tree, err
}

// Identity implements schema.Language.
func (Language) Identity(text string) string {
	_, tree, err := jsontext.Read(text)
	if err != nil {
		return text
	}
	return jsontext.Sorted(tree)
}

// Text implements schema.Parsed.
func (s *Schema) Text() string { return s.text }
