package avro

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/avro"
)

const (
	// maxPrecision is the library's limit.
	maxPrecision = 1 << 16
	// connectDecimal is the connect.name of a decimal that a converter of Kafka Connect has written.
	connectDecimal = "org.apache.kafka.connect.data.Decimal"
)

type decimal struct{ precision, scale int }

func (d decimal) String() string { return fmt.Sprintf("decimal(%d,%d)", d.precision, d.scale) }

func wholeOf(tree any) (int, bool) {
	number, _ := tree.(json.Number)
	n, err := strconv.Atoi(string(number))
	return n, err == nil
}

// sizeOf returns the size of a fixed, which some writers give as text.
func sizeOf(t map[string]any) (int, bool) {
	if text, ok := t["size"].(string); ok {
		return wholeOf(json.Number(text))
	}
	return wholeOf(t["size"])
}

// decimalOf returns false for a type that is not a valid decimal.
func decimalOf(t map[string]any) (d decimal, ok bool) {
	d.precision, ok = wholeOf(t["precision"])
	if scale, has := t["scale"]; has && ok {
		d.scale, ok = wholeOf(scale)
	}
	if size, fixed := sizeOf(t); fixed && float64(d.precision) > (8*float64(size)-1)*math.Log10(2) {
		return d, false
	}
	return d, ok && t["logicalType"] == "decimal" && 0 < d.precision && d.precision <= maxPrecision && 0 <= d.scale && d.scale <= d.precision
}

// dropInvalidDecimal leaves the underlying type, as the specification requires for invalid logical types. The library does so for
// all other logical types.
func dropInvalidDecimal(t map[string]any) {
	if _, valid := decimalOf(t); !valid && t["logicalType"] == "decimal" {
		delete(t, "logicalType")
	}
}

func isOfDecimals(err error) bool {
	e, ok := errors.AsType[*avro.CompatibilityError](err)
	return ok && strings.HasPrefix(e.ReaderType, "decimal(") && strings.HasPrefix(e.WriterType, "decimal(")
}

// checkWidened compares s with a writer whose decimals may be narrower. A reader that ignores the writer's scale gets wrong
// values, and the Java and Python readers do. So the scale may grow only in Connect's schemas, whose converters read with the
// writer's scale.
func (s *Schema) checkWidened(writer *Schema) error {
	p, err := pair(s, writer)
	if err != nil {
		return err
	}
	for _, d := range p.decimals {
		why := ""
		switch r, w := d.read, d.written; {
		case r.scale < w.scale || r.precision-r.scale < w.precision-w.scale:
			why = "the reader's decimal has fewer digits before or after the point"
		case r.scale > w.scale && d.reader["connect.name"] != connectDecimal:
			why = "the scale of the decimal differs, so most readers would get other values; add a field instead"
		}
		if why != "" {
			return &avro.CompatibilityError{Path: d.path, ReaderType: d.read.String(), WriterType: d.written.String(), Detail: why}
		}
		d.writer["precision"], d.writer["scale"] = d.read.precision, d.read.scale
	}
	widened, err := compile(p.writer.sources(), laxNames)
	if err != nil {
		return err
	}
	return avro.CheckCompatibility(widened, s.Compiled)
}

// Resolve returns the decoder of a writer's payloads to values of s. If otherDecimals is set, those values have the writer's
// precision and scale; encoding them with s converts them, or fails.
func (s *Schema) Resolve(writer *Schema) (resolved *avro.Schema, otherDecimals bool, err error) {
	if resolved, err = avro.Resolve(writer.Compiled, s.Compiled); !isOfDecimals(err) {
		return resolved, false, err
	}
	p, err := pair(s, writer)
	if err != nil {
		return nil, false, err
	}
	for _, d := range p.decimals {
		d.reader["precision"], d.reader["scale"] = d.written.precision, d.written.scale
	}
	if err := p.checkDefaults(); err != nil {
		return nil, false, err
	}
	reader, err := compile(p.reader.sources(), laxNames)
	if err != nil {
		return nil, false, err
	}
	resolved, err = avro.Resolve(writer.Compiled, reader)
	return resolved, true, err
}

// pairing follows a reader and a writer by the rules of resolution, and finds the decimals in which they differ.
type pairing struct {
	reader, writer *graph
	seen           map[[2]*node]bool
	decimals       []decimalPair
	defaulted      []*node // the types of fields that only the reader has
	steps          int
}

type decimalPair struct {
	path           string
	reader, writer map[string]any
	read, written  decimal
	of             *node // in the reader
}

func pair(reader, writer *Schema) (*pairing, error) {
	r, readerErr := graphOf(reader.sources)
	w, writerErr := graphOf(writer.sources)
	if err := errors.Join(readerErr, writerErr); err != nil {
		return nil, err
	}
	p := &pairing{reader: r, writer: w, seen: map[[2]*node]bool{}}
	if p.walk(r.root, w.root, "(root)"); p.steps > maxSteps {
		return nil, errExpands
	}
	return p, nil
}

func (p *pairing) walk(r, w *node, path string) {
	p.steps++
	if r == nil || p.steps > maxSteps || p.seen[[2]*node{r, w}] {
		return
	}
	p.seen[[2]*node{r, w}] = true
	switch {
	case w.kind == "union":
		for _, branch := range w.parts {
			p.walk(r, branch, path)
		}
	case r.kind == "union":
		p.steps += len(r.parts)
		p.walk(branchFor(r, w), w, path)
	case r.kind != w.kind:
	case r.kind == "array" || r.kind == "map":
		p.walk(r.parts[0], w.parts[0], path)
	case r.kind == "record":
		p.fields(r, w)
	case r.kind == "bytes" || r.kind == "fixed":
		read, isRead := decimalOf(r.tree)
		if written, isWritten := decimalOf(w.tree); isRead && isWritten && read != written {
			p.decimals = append(p.decimals, decimalPair{path, r.tree, w.tree, read, written, r})
		}
	}
}

func (p *pairing) fields(r, w *node) {
	p.steps += len(r.fields) + len(w.fields)
	written := map[string]*node{}
	for i, f := range w.fields {
		name, _ := f["name"].(string)
		written[name] = w.parts[i]
	}
	for i, f := range r.fields {
		name, _ := f["name"].(string)
		names := append([]string{name}, textsIn(f["aliases"])...)
		if at := slices.IndexFunc(names, func(name string) bool { return written[name] != nil }); at >= 0 {
			p.walk(r.parts[i], written[names[at]], shortName(r.name)+"."+name)
		} else if f["default"] != nil {
			p.defaulted = append(p.defaulted, r.parts[i])
		}
	}
}

// branchFor prefers a match of the full name. It returns nil if no branch has the kind and a name of w.
func branchFor(union, w *node) (found *node) {
	for _, branch := range union.parts {
		aliases := textsIn(branch.tree["aliases"])
		switch {
		case branch.kind != w.kind:
		case branch.name == w.name || slices.Contains(aliases, w.name):
			return branch
		case found == nil && (shortName(branch.name) == shortName(w.name) || slices.Contains(aliases, shortName(w.name))):
			found = branch
		}
	}
	return found
}

// checkDefaults rejects a default that would be read with the scale of the writer, since its field shares a named type with
// another.
func (p *pairing) checkDefaults() error {
	reached := map[*node]bool{}
	for todo := p.defaulted; len(todo) > 0; todo = todo[1:] {
		if !reached[todo[0]] {
			reached[todo[0]], todo = true, append(todo, todo[0].parts...)
		}
	}
	for _, d := range p.decimals {
		if reached[d.of] && d.read.scale != d.written.scale {
			return fmt.Errorf("%s: written as %s and read as %s, which is also the type of a default", d.path, d.written, d.read)
		}
	}
	return nil
}
