package router

import (
	"bytes"
	"encoding/json"
	"fmt"
)

// maxItems bounds a list in a body: an item may take three bytes as JSON, and a hundred in memory.
const maxItems = 100_000

// List is a JSON array of bounded length. Unknown keys in its items are ignored.
type List[T any] []T

// UnmarshalJSON implements json.Unmarshaler.
func (l *List[T]) UnmarshalJSON(text []byte) error {
	if string(text) == "null" {
		return nil
	}
	d := json.NewDecoder(bytes.NewReader(text))
	if open, err := d.Token(); err != nil || open != json.Delim('[') {
		return fmt.Errorf("%.40s is no list", text)
	}
	for *l = (List[T]{}); d.More(); {
		if len(*l) == maxItems {
			return fmt.Errorf("a list has more than %d items", maxItems)
		}
		var item T
		if err := d.Decode(&item); err != nil {
			return err
		}
		*l = append(*l, item)
	}
	return nil
}

// Word is a JSON string, or the text of a number or a boolean.
type Word string

// UnmarshalJSON implements json.Unmarshaler.
func (w *Word) UnmarshalJSON(b []byte) error {
	if b[0] == '"' || b[0] == '{' || b[0] == '[' || b[0] == 'n' {
		return json.Unmarshal(b, (*string)(w))
	}
	*w = Word(b)
	return nil
}
