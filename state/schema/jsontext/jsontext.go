package jsontext

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"
)

// MaxNesting bounds the nesting of objects and arrays.
const MaxNesting = 300

// Read returns a text without white space, and its value with numbers as json.Number.
func Read(text string) (compact string, tree any, err error) {
	text = strings.TrimPrefix(text, "\ufeff")
	if !utf8.ValidString(text) {
		return "", nil, errors.New("it is not text in UTF-8")
	}
	if err := json.Unmarshal([]byte(text), new(json.RawMessage)); err != nil {
		if e, ok := errors.AsType[*json.SyntaxError](err); ok {
			before := text[:e.Offset]
			err = fmt.Errorf("%d:%d: %w", 1+strings.Count(before, "\n"), utf8.RuneCountInString(before[strings.LastIndex(before, "\n")+1:]), err)
		}
		return "", nil, err
	}
	var b bytes.Buffer
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	if err := errors.Join(json.Compact(&b, []byte(text)), d.Decode(&tree)); err != nil {
		return "", nil, err
	}
	return b.String(), tree, bounded(tree, MaxNesting)
}

func bounded(tree any, levels int) error {
	if levels < 0 {
		return fmt.Errorf("it is more than %d levels deep; refer to its parts", MaxNesting)
	}
	switch tree := tree.(type) {
	case json.Number: // the time of exact arithmetic grows with the size of a number
		_, exponent, _ := strings.Cut(strings.ToLower(string(tree)), "e")
		if len(tree) > 400 || len(strings.TrimLeft(exponent, "+-0")) > 3 {
			return fmt.Errorf("the number %.40s has more than 400 digits, or more than 3 in its exponent", tree)
		}
	case []any:
		for _, v := range tree {
			if err := bounded(v, levels-1); err != nil {
				return err
			}
		}
	case map[string]any:
		for _, v := range tree {
			if err := bounded(v, levels-1); err != nil {
				return err
			}
		}
	}
	return nil
}

// Sorted formats a value from Read with the names of its objects sorted.
func Sorted(tree any) string {
	b, _ := json.Marshal(tree) // it was read from JSON
	return string(b)
}
