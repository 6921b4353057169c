package avro

import (
	"encoding/json"
	"math/big"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// dropInvalidDefaults removes a field's default if it does not match the field's type. Confluent's registry does not check
// defaults, and no reader can use such a default.
func (g *graph) dropInvalidDefaults() {
	for _, record := range g.records {
		for i, f := range record.fields {
			value, has := f["default"]
			if !has {
				continue
			}
			if f["default"], has = g.fitted(record.parts[i], value); !has {
				delete(f, "default")
			}
		}
	}
}

// fitted returns a default in the library's form, and whether it matches a type. It does not modify value.
func (g *graph) fitted(n *node, value any) (any, bool) {
	g.steps++
	if g.depth > maxDepth {
		g.steps += maxSteps
	}
	if g.steps > maxSteps {
		return nil, false
	}
	g.depth++
	defer func() { g.depth-- }()
	switch n.kind {
	case "union":
		for _, branch := range n.parts {
			if fitted, ok := g.fitted(branch, value); ok {
				return fitted, true
			}
		}
		return nil, false
	case "array":
		list, ok := value.([]any)
		list = slices.Clone(list)
		for i := 0; ok && i < len(list); i++ {
			list[i], ok = g.fitted(n.parts[0], list[i])
		}
		return list, ok
	case "map", "record":
		return g.fittedObject(n, value)
	case "float", "double":
		if _, isText := value.(string); isText && g.depth > 1 { // "NaN" is a number only as the whole default
			return nil, false
		}
	}
	return fittedScalar(n, value)
}

func (g *graph) fittedObject(n *node, value any) (any, bool) {
	given, ok := value.(map[string]any)
	fitted := map[string]any{}
	if n.kind == "map" {
		for name, inner := range given {
			if fitted[name], ok = g.fitted(n.parts[0], inner); !ok {
				break
			}
		}
	}
	for i := 0; ok && i < len(n.fields); i++ {
		name, _ := n.fields[i]["name"].(string)
		if inner, has := given[name]; has {
			fitted[name], ok = g.fitted(n.parts[i], inner)
		} else if inner, ok = n.fields[i]["default"]; ok {
			_, ok = g.fitted(n.parts[i], inner)
		}
	}
	return fitted, ok
}

func fittedScalar(n *node, value any) (any, bool) {
	text, isText := value.(string)
	number, isNumber := value.(json.Number)
	switch n.kind {
	case "null":
		return nil, value == nil
	case "boolean":
		_, ok := value.(bool)
		return value, ok
	case "int", "long":
		exact, ok := new(big.Rat).SetString(string(number))
		if !ok {
			return nil, false
		}
		_, err := strconv.ParseInt(exact.RatString(), 10, map[string]int{"int": 32, "long": 64}[n.kind])
		return json.Number(exact.RatString()), err == nil
	case "float", "double":
		f, err := strconv.ParseFloat(text+string(number), map[string]int{"float": 32, "double": 64}[n.kind])
		if isNumber { // the library rejects an integer that a float would round
			value = json.Number(strconv.FormatFloat(f, 'e', -1, 64))
		}
		return value, err == nil
	case "string":
		return value, isText
	case "enum":
		return value, n.symbols[text]
	case "bytes", "fixed":
		size, _ := sizeOf(n.tree)
		return value, isText && !strings.ContainsFunc(text, func(r rune) bool { return r > 0xff }) &&
			(n.kind == "bytes" || utf8.RuneCountInString(text) == size)
	}
	return value, true // the library judges the type
}
