package expr

import (
	"encoding/json"
	"errors"
	"net/url"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/row"
)

func urlHost(c *call) Compiled {
	return c.strict(typeVarchar, func(a values) row.Value {
		u, err := url.Parse(a[0].Text)
		if err != nil {
			return c.fail("the text is no URL")
		}
		if u.Hostname() == "" {
			return null
		}
		return row.FromText(u.Hostname())
	})
}

func extractJSON(c *call) Compiled {
	get, ok := prepared(c.binder, c.args[1], "JSON path", keptPatterns, parsePath)
	if !ok {
		return Compiled{}
	}
	return c.strict(typeVarchar, func(a values) row.Value {
		path, ok := get(a[1].Text)
		if !ok {
			return null
		}
		if !json.Valid([]byte(a[0].Text)) {
			return c.fail("the text is no JSON")
		}
		s := strings.TrimSpace(a[0].Text)
		for _, name := range path {
			if s = jsonPart(s, name); s == "" {
				return null
			}
		}
		if s = s[:jsonEnd(s)]; s == "null" {
			return null
		}
		return row.FromText(jsonText(s))
	})
}

// parsePath gives the names and indexes of $.a['b c'][0].
func parsePath(path string) (names []string, err error) {
	rest, ok := strings.CutPrefix(path, "$")
	for ok && rest != "" {
		var name string
		switch {
		case rest[0] == '.':
			end := 1 + strings.IndexAny(rest[1:]+".", ".[")
			name, rest = rest[1:end], rest[end:]
			ok = name != "" && name != "*"
		case strings.HasPrefix(rest, "['") || strings.HasPrefix(rest, `["`):
			name, rest, ok = strings.Cut(rest[2:], rest[1:2]+"]")
		case rest[0] == '[':
			name, rest, ok = strings.Cut(rest[1:], "]")
			ok = ok && name != "" && strings.Trim(name, "0123456789") == ""
		default:
			ok = false
		}
		names = append(names, name)
	}
	if !ok {
		return nil, errors.New(`write $.name, $.list[0] or $["a name"]`)
	}
	return names, nil
}

// jsonPart returns valid JSON s from a field or an element of its first value onwards, or "".
func jsonPart(s, name string) string {
	const between = " \t\r\n,:"
	object, index := s[0] == '{', -1
	if n, err := strconv.Atoi(name); s[0] == '[' && err == nil {
		index = n
	} else if !object {
		return ""
	}
	s = strings.TrimLeft(s[1:], between)
	for i := 0; s[0] != '}' && s[0] != ']'; i++ {
		found := i == index
		if object {
			end := jsonEnd(s)
			found, s = jsonText(s[:end]) == name, strings.TrimLeft(s[end:], between)
		}
		if found {
			return s
		}
		s = strings.TrimLeft(s[jsonEnd(s):], between)
	}
	return ""
}

// jsonEnd returns the length of the valid value at the start of s.
func jsonEnd(s string) int {
	depth := 0
	for i := 0; i < len(s); i++ {
		switch s[i] {
		case '"':
			for i++; s[i] != '"'; i++ {
				if s[i] == '\\' {
					i++
				}
			}
		case '{', '[':
			depth++
		case '}', ']':
			depth--
		default:
			if i+1 < len(s) && strings.IndexByte(" \t\r\n,]}", s[i+1]) < 0 {
				continue
			}
		}
		if depth == 0 {
			return i + 1
		}
	}
	return len(s)
}

// jsonText returns a string without its quotes and escapes, and any other value unchanged.
func jsonText(value string) string {
	if value[0] != '"' {
		return value
	}
	if !strings.Contains(value, `\`) {
		return value[1 : len(value)-1]
	}
	var s string
	_ = json.Unmarshal([]byte(value), &s) // it is valid
	return s
}
