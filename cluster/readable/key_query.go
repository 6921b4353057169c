package readable

import (
	"bytes"
	"encoding/json"
)

// KeyQuery is a key as a person types it into a search.
type KeyQuery struct{ text, compact string }

// NewKeyQuery prepares text for matching.
func NewKeyQuery(text string) KeyQuery { return KeyQuery{text, compact(text)} }

// Matches reports whether the query is the key, with or without its window, or one field of it: 42 matches {"id":42} and
// {"id":"42"}, but not {"id":420}. White space in JSON is ignored. A nil key matches nothing.
func (q KeyQuery) Matches(key *Payload) bool {
	switch {
	case key == nil:
		return false
	case key.Text == q.text || key.String() == q.text:
		return true
	case !key.IsJSON():
		return false
	}
	var fields map[string]json.RawMessage
	_ = json.Unmarshal([]byte(key.Text), &fields) // only an object has fields
	for _, field := range fields {
		if q.matchesJSON(string(field)) {
			return true
		}
	}
	return q.matchesJSON(key.Text)
}

func (q KeyQuery) matchesJSON(text string) bool {
	return compact(text) == q.compact || Unquote(text) == q.text
}

// Unquote returns the content of a JSON string, and any other text unchanged.
func Unquote(text string) string {
	var content *string
	if json.Unmarshal([]byte(text), &content) != nil || content == nil {
		return text
	}
	return *content
}

func compact(text string) string {
	var b bytes.Buffer
	if json.Compact(&b, []byte(text)) != nil {
		return text
	}
	return b.String()
}
