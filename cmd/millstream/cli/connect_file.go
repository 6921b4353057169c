package cli

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/goccy/go-yaml"
	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/parser"
	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/worker/report"
)

// readConnector reads a command's FILE and applies its flags. Errors never include a value, which may be a password.
func (s *shell) readConnector(c *urfave.Context) (report.Create, error) {
	if err := cmp.Or(schemaWords(c, 1, 1), checkOutput(c.String("output"))); err != nil {
		return report.Create{}, err
	}
	file := c.Args().First()
	text, err := s.readWhole(file, "a connector", "${file:NAME} for long values")
	if err != nil {
		return report.Create{}, err
	}
	asked, err := parseConnector(text, strings.ToLower(filepath.Ext(file)))
	if err != nil {
		return asked, cannotRead(file, "a connector").because("%v", err).
			hint(`one like {"name": "numbers", "config": {"connector.class": "generator", "topic": "numbers"}}`)
	}
	if asked.Name = cmp.Or(c.String("name"), asked.Name); asked.Name != "" {
		asked.Config["name"] = asked.Name
	}
	return asked, nil
}

// firstProperty matches text whose first line after any comments looks like key=value.
var firstProperty = regexp.MustCompile(`\A(\s*[#!].*\n)*\s*[^\s:=#!]+[ \t]*=`)

// parseConnector detects the format from the file extension, or else from the text.
func parseConnector(text, ending string) (report.Create, error) {
	text = strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text)
	var tree any
	var err error
	switch trimmed := strings.TrimSpace(text); {
	case trimmed == "":
		err = errors.New("it is empty")
	case ending == ".yaml" || ending == ".yml":
		tree, err = yamlTree(text)
	case trimmed[0] == '{' || ending == ".json":
		err = decodeJSON(text, &tree)
	case ending == ".properties" || firstProperty.MatchString(text):
		tree, err = propertyTree(text)
	default:
		tree, err = yamlTree(text)
	}
	if err != nil {
		return report.Create{}, err
	}
	top, ok := tree.(map[string]any)
	if !ok {
		return report.Create{}, errors.New("it is not one object with settings")
	}
	return connectorOf(top)
}

// besideConfig lists the keys allowed next to config. The first two are used; the others are added by `connect describe` and the
// REST routes.
var besideConfig = []string{"name", "initial_state", "config", "tasks", "type", "owner", "status", "topics"}

func connectorOf(top map[string]any) (report.Create, error) {
	asked := report.Create{Config: map[string]string{}}
	config, wrapped := top["config"].(map[string]any)
	if !wrapped {
		config, top = top, nil
	}
	for _, key := range slices.Sorted(maps.Keys(top)) {
		// A response has lists and objects under these keys. A string is a misplaced setting.
		if _, isText := top[key].(string); !slices.Contains(besideConfig, key) || key == "topics" && isText {
			return asked, fmt.Errorf("%.80q is next to config, but belongs inside it", key)
		}
	}
	if err := flattenSettings(asked.Config, "", config); err != nil {
		return asked, err
	}
	outer, _ := scalarText(top["name"])
	state, _ := scalarText(top["initial_state"])
	outer, inner := strings.TrimSpace(outer), strings.TrimSpace(asked.Config["name"])
	asked.Name, asked.InitialState = cmp.Or(outer, inner), report.State(strings.ToUpper(state))
	switch {
	case inner != "" && inner != asked.Name:
		return asked, fmt.Errorf("it has two names, %.80q and %.80q", outer, inner)
	case strings.TrimSpace(asked.Config["connector.class"]) == "":
		return asked, errors.New("it has no connector.class, which is one of `millstream connect plugins`")
	}
	asked.Config["connector.class"] = strings.TrimSpace(asked.Config["connector.class"])
	return asked, nil
}

// flattenSettings turns nested keys into dotted keys, and lists into comma-separated strings.
func flattenSettings(into map[string]string, above string, from map[string]any) error {
	for _, name := range slices.Sorted(maps.Keys(from)) {
		key := above + name
		values := []any{from[name]}
		switch v := from[name].(type) {
		case nil:
			continue
		case map[string]any:
			if err := flattenSettings(into, key+".", v); err != nil {
				return err
			}
			continue
		case []any:
			values = v
		}
		texts := make([]string, len(values))
		for i, v := range values {
			var ok bool
			if texts[i], ok = scalarText(v); !ok {
				return fmt.Errorf("the list in %.80q has more than plain values; JSON that is meant as the setting needs quotes", key)
			}
		}
		if _, twice := into[key]; twice {
			return fmt.Errorf("%.80q appears twice, nested and with dots", key)
		}
		into[key] = strings.Join(texts, ",")
	}
	return nil
}

func scalarText(v any) (text string, ok bool) {
	switch v.(type) {
	case string, json.Number, bool:
		return fmt.Sprint(v), true
	}
	return "", false
}

// decodeJSON keeps numbers as they are written. It rejects a repeated key, of which encoding/json would silently take the last.
func decodeJSON(text string, into any) error {
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	err := d.Decode(into)
	at := len(text)
	if wrong, ok := errors.AsType[*json.SyntaxError](err); ok {
		_, size := utf8.DecodeLastRuneInString(text[:wrong.Offset])
		at = int(wrong.Offset) - size
	} else if err == nil {
		rest := strings.TrimSpace(text[d.InputOffset():])
		if rest == "" {
			return checkUniqueKeys(text)
		}
		at = strings.LastIndex(text, rest)
	} else if !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
		return errors.New("it is JSON of another shape")
	}
	line := strings.LastIndexByte(text[:at], '\n') + 1
	return fmt.Errorf("it is not valid JSON at line %d, column %d: one value, straight double quotes, no comments, no comma before a bracket",
		strings.Count(text[:at], "\n")+1, len([]rune(text[line:at]))+1)
}

// checkUniqueKeys returns an error for the first key that one object has twice, at any depth. The text is valid JSON.
func checkUniqueKeys(text string) error {
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	var checkValue func() error
	checkValue = func() error {
		first, err := d.Token()
		isObject := first == json.Delim('{')
		if err != nil || !isObject && first != json.Delim('[') {
			return err
		}
		for seen := map[json.Token]bool{}; d.More(); {
			if isObject {
				key, err := d.Token()
				if err != nil {
					return err
				}
				if seen[key] {
					return fmt.Errorf("%.80q appears twice, the second time at line %d", key, strings.Count(text[:d.InputOffset()], "\n")+1)
				}
				seen[key] = true
			}
			if err := checkValue(); err != nil {
				return err
			}
		}
		_, err = d.Token() // the closing bracket
		return err
	}
	return checkValue()
}

// yamlTree keeps scalars as they are written: the password 007 is not 7.
func yamlTree(text string) (any, error) {
	file, err := parser.ParseBytes([]byte(text), 0)
	if err != nil {
		where := ""
		if at, ok := errors.AsType[yaml.Error](err); ok && at.GetToken() != nil {
			where = fmt.Sprintf(" at line %d, column %d", at.GetToken().Position.Line, at.GetToken().Position.Column)
		}
		return nil, fmt.Errorf("it is not valid YAML%s: a value with characters such as * @ : # or { needs quotes, and keys must be unique",
			where)
	}
	documents := slices.DeleteFunc(file.Docs, func(d *ast.DocumentNode) bool { return d.Body == nil || d.Body.Type() == ast.DirectiveType })
	if len(documents) != 1 {
		return nil, fmt.Errorf("it has %d documents, and a connector is one", len(documents))
	}
	return yamlValue(documents[0].Body)
}

func yamlValue(node ast.Node) (_ any, err error) {
	switch n := node.(type) {
	case nil, *ast.NullNode:
		return nil, nil
	case *ast.StringNode:
		return n.Value, nil
	case *ast.LiteralNode:
		return n.Value.Value, nil
	case *ast.IntegerNode, *ast.FloatNode, *ast.BoolNode, *ast.InfinityNode, *ast.NanNode:
		return n.GetToken().Value, nil
	case *ast.SequenceNode:
		list := make([]any, len(n.Values))
		for i := 0; i < len(list) && err == nil; i++ {
			list[i], err = yamlValue(n.Values[i])
		}
		return list, err
	case ast.MapNode:
		object := map[string]any{}
		for entries := n.MapRange(); err == nil && entries.Next(); {
			object[entries.Key().GetToken().Value], err = yamlValue(entries.Value())
		}
		return object, err
	}
	return nil, fmt.Errorf("line %d has an anchor, an alias or a tag of YAML; a value that begins with & * or ! needs quotes",
		node.GetToken().Position.Line)
}
