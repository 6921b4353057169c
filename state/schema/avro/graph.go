package avro

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"unicode"

	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/schema/jsontext"
)

// graph is a schema with its references, and with its names resolved. The library rejects much that the specification tells
// readers to ignore, or that Confluent's registry accepts, so that is removed from the trees. Other errors are left to the
// library.
type graph struct {
	given   []schema.Source
	trees   []any
	root    *node
	named   map[string]*node
	records []*node
	err     error

	steps, depth int // of checking defaults
}

// node is a type. Nodes may be recursive.
type node struct {
	kind    string // a primitive, record, enum, fixed, array, map or union; empty for a name that nothing defines
	name    string // in full
	tree    map[string]any
	parts   []*node          // the types of fields, the branches, or the element
	fields  []map[string]any // of a record
	symbols map[string]bool  // of an enum
	source  int              // that defines it
}

func graphOf(sources []schema.Source) (*graph, error) {
	g := &graph{given: sources, named: map[string]*node{}}
	for i, s := range sources {
		_, tree, err := jsontext.Read(s.Text)
		if err == nil {
			g.root, tree = g.node(tree, "")
			g.trees, err = append(g.trees, tree), g.err
		}
		if err != nil {
			return nil, inSource(sources, i, err)
		}
	}
	g.dropInvalidDefaults()
	if g.steps > maxSteps {
		return nil, errExpands
	}
	return g, nil
}

// sources returns the current trees as texts.
func (g *graph) sources() []schema.Source {
	all := slices.Clone(g.given)
	for i, tree := range g.trees {
		all[i].Text = jsontext.Sorted(tree)
	}
	return all
}

// node also returns the replacement for tree.
func (g *graph) node(tree any, namespace string) (*node, any) {
	switch t := tree.(type) {
	case string:
		return g.byName(t, namespace), t
	case []any:
		n := &node{kind: "union", parts: make([]*node, len(t))}
		for i := range t {
			n.parts[i], t[i] = g.node(t[i], namespace)
		}
		return n, t
	case map[string]any:
		return g.object(t, namespace)
	}
	return &node{}, tree
}

func isPrimitive(name string) bool { return !strings.Contains(fullName(name, "x"), ".") }

func (g *graph) byName(name, namespace string) *node {
	if isPrimitive(name) {
		return &node{kind: name}
	}
	full := strings.TrimPrefix(fullName(name, namespace), ".")
	if g.named[full] == nil && g.named[name] != nil {
		return g.named[name]
	}
	return g.declare(full)
}

func (g *graph) declare(name string) *node {
	if g.named[name] == nil {
		g.named[name] = &node{name: name}
	}
	return g.named[name]
}

// ownAttributes lists the attributes that belong to one kind. On another kind they are metadata, which the library rejects.
var ownAttributes = map[string]string{"fields": "record", "symbols": "enum", "items": "array", "values": "map", "size": "fixed"}

func (g *graph) object(t map[string]any, namespace string) (*node, any) {
	kind, _ := t["type"].(string)
	if kind == "error" {
		kind = "record"
	}
	for attribute, of := range ownAttributes {
		if of != kind {
			delete(t, attribute)
		}
	}
	dropInvalidDecimal(t)
	n := &node{kind: kind, tree: t}
	switch {
	case kind == "record" || kind == "enum" || kind == "fixed":
		return g.define(n, namespace)
	case kind == "array" || kind == "map":
		n.parts = []*node{g.part(t, map[string]string{"array": "items", "map": "values"}[kind], namespace)}
	case !isPrimitive(kind) && kind != "":
		return g.byName(kind, namespace), kind
	}
	return n, t
}

func (g *graph) part(t map[string]any, attribute, namespace string) (n *node) {
	if t[attribute] == nil {
		return &node{}
	}
	n, t[attribute] = g.node(t[attribute], namespace)
	return n
}

func (g *graph) define(own *node, namespace string) (*node, any) {
	t := own.tree
	if given, ok := t["namespace"].(string); ok {
		namespace = given
	} else {
		delete(t, "namespace")
	}
	name, _ := t["name"].(string)
	g.checkName("name", shortName(name))
	if !strings.Contains(name, ".") {
		name = namespace + "." + name
	}
	own.name, own.source = strings.TrimPrefix(name, "."), len(g.trees)
	n := g.declare(own.name)
	repeated := n.kind != ""
	if !repeated {
		*n, own = *own, n
	}
	switch own.kind {
	case "record":
		g.defineFields(own)
	case "enum":
		g.defineSymbols(own)
	}
	if repeated && n.source < own.source && sameLayout(n, own) {
		return n, n.name // a reference has defined it already
	}
	return n, t
}

// sameLayout compares two definitions of one name. The named types within them have been compared, and have one node each.
func sameLayout(a, b *node) bool {
	for _, attribute := range []string{"symbols", "size", "logicalType", "precision", "scale"} {
		if !reflect.DeepEqual(a.tree[attribute], b.tree[attribute]) {
			return false
		}
	}
	return a.kind == b.kind &&
		slices.EqualFunc(a.fields, b.fields, func(a, b map[string]any) bool {
			return reflect.DeepEqual([]any{a["name"], a["default"]}, []any{b["name"], b["default"]})
		}) &&
		slices.EqualFunc(a.parts, b.parts, func(a, b *node) bool { return a == b || a.name == "" && b.name == "" && sameLayout(a, b) })
}

func shortName(name string) string { return name[strings.LastIndex(name, ".")+1:] }

// checkName applies the rule of Java's parser: letters of any script, and no restriction on namespaces.
func (g *graph) checkName(what, name string) {
	valid := name != ""
	for i, r := range name {
		valid = valid && (r == '_' || unicode.IsLetter(r) || i > 0 && unicode.IsDigit(r))
	}
	if !valid && g.err == nil {
		g.err = fmt.Errorf("invalid %s %.200q: write letters, digits and _, and no digit first", what, name)
	}
}

func (g *graph) defineSymbols(n *node) {
	n.symbols = map[string]bool{}
	for _, symbol := range textsIn(n.tree["symbols"]) {
		g.checkName("enum symbol", symbol)
		n.symbols[symbol] = true
	}
	if _, ok := n.tree["default"].(string); !ok {
		delete(n.tree, "default")
	}
}

func (g *graph) defineFields(n *node) {
	g.records = append(g.records, n)
	list, _ := n.tree["fields"].([]any)
	var parts []*node
	var fields []map[string]any
	taken := map[string]bool{}
	for _, f := range list {
		f, ok := f.(map[string]any)
		if !ok {
			continue
		}
		name, _ := f["name"].(string)
		g.checkName("field name", name)
		taken[name] = true
		if order, ok := f["order"].(string); ok {
			f["order"] = strings.ToLower(order)
		}
		dropInvalidDecimal(f) // the library takes it for that of the type
		parts, fields = append(parts, g.part(f, "type", n.name[:max(0, strings.LastIndex(n.name, "."))])), append(fields, f)
	}
	n.parts, n.fields = parts, fields
	for _, f := range fields { // a name, or an earlier alias, goes before an alias
		if aliases, ok := f["aliases"].([]any); ok {
			f["aliases"] = slices.DeleteFunc(aliases, func(alias any) bool {
				name, ok := alias.(string)
				was := taken[name]
				taken[name] = true
				return ok && was
			})
		}
	}
}

func textsIn(tree any) (texts []string) {
	list, _ := tree.([]any)
	for _, element := range list {
		if text, ok := element.(string); ok {
			texts = append(texts, text)
		}
	}
	return texts
}

// withoutComments replaces the comments that Java's parser allows by spaces, so that lines and columns are unchanged.
func withoutComments(text string) string {
	if !strings.Contains(text, "/") {
		return text
	}
	b := []byte(text)
	for i := 0; i < len(b); i++ {
		size := 0
		switch rest := text[i:]; {
		case b[i] == '"':
			for i++; i < len(b) && b[i] != '"'; i++ {
				if b[i] == '\\' {
					i++
				}
			}
		case strings.HasPrefix(rest, "//"):
			if size = strings.IndexAny(rest, "\r\n"); size < 0 {
				size = len(rest)
			}
		case strings.HasPrefix(rest, "/*"):
			if size = strings.Index(rest[2:], "*/"); size < 0 {
				return string(b)
			}
			size += len("/**/")
		}
		for at := i; at < i+size; at++ {
			if b[at] != '\n' {
				b[at] = ' '
			}
		}
		i += max(0, size-1)
	}
	return string(b)
}
