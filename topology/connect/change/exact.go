package change

import (
	"encoding/json"

	"github.com/millstream-io/millstream/proto/record"
)

// HeaderExact is on a change that has values which the types of its fields cannot hold. It is the JSON of Exact. It has no text of a
// user, so it reveals nothing that a transform has masked.
const HeaderExact = "ms-exact"

// What a Note says about JSON that is written as itself, where the JSON value null is not told from SQL's NULL, nor a string from text.
const (
	JSONNull   = "json:null"
	JSONString = "json:string"
)

// Exact has the notes of a change, by column.
type Exact struct {
	Before map[string]Note `json:"before,omitempty"`
	After  map[string]Note `json:"after,omitempty"`
}

// Note says what a field stands for.
type Note struct {
	Text     string         `json:"text,omitempty"`     // NaN, a zero date, Unavailable, JSONNull or JSONString
	Bounds   [][2]int       `json:"bounds,omitempty"`   // of an array that has several dimensions, or does not begin at 1
	Elements map[int]string `json:"elements,omitempty"` // Text, by the place among all elements of an array
}

// Header is false where there is no note.
func (e Exact) Header() (record.Header, bool) {
	if len(e.Before)+len(e.After) == 0 {
		return record.Header{}, false
	}
	value, _ := json.Marshal(e) // numbers and text cannot fail
	return record.Header{Key: HeaderExact, Value: value}, true
}

// ExactOf reads the header of a record, if it has one.
func ExactOf(headers []record.Header) (Exact, error) {
	for _, h := range headers {
		if h.Key == HeaderExact {
			var e Exact
			err := json.Unmarshal(h.Value, &e)
			return e, err
		}
	}
	return Exact{}, nil
}
