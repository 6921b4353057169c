package serde

import (
	"errors"
	"strings"
	"testing"
)

type shouted string

func (s shouted) MarshalJSON() ([]byte, error) { return []byte(`"HEY"`), nil }

// Goal: a key with text that is not UTF-8 has the bytes that earlier releases gave it. Method: what Go 1.26 writes for such a value.
func TestJSONOfInvalidText(t *testing.T) {
	type town string
	type key struct {
		Name  string
		Town  *town
		Other any
		Own   shouted
		Tags  map[string][]string
	}
	const replacement = "\ufffd"
	for want, k := range map[string]key{
		`{"Name":"Jos\ufffd \u003cé","Town":"K\ufffdln","Other":"\ufffd\ufffd","Own":"HEY","Tags":{"b":null,"\ufffd":["a\ufffd"]}}`: {
			"Jos\xe9 <é", new(town("K\xf6ln")), "\xff\xfe", "\xff", map[string][]string{"\xe4": {"a\xc3"}, "b": nil},
		},
		`{"Name":"` + replacement + `","Town":null,"Other":null,"Own":"HEY","Tags":null}`: {Name: replacement},
		`{"Name":"\ufffd` + replacement + `","Town":null,"Other":null,"Own":"HEY","Tags":{"a":["\ufffd"],"b":["` + replacement + `"]}}`: {
			Name: "\xe9" + replacement, Tags: map[string][]string{"b": {replacement}, "a": {"\xff"}},
		},
	} {
		if got, err := JSON[key]().Append(nil, Info{}, k); err != nil || string(got) != want {
			t.Errorf("got  %s, %v\nwant %s", got, err, want)
		}
	}
}

// Goal: a field that Go 1.26 stored under another name is not read as zero. Method: a tag with a symbol, beside one with letters.
func TestJSONNameThatDependsOnGo(t *testing.T) {
	type reading struct {
		Heat int `json:"°C"`
	}
	s := JSON[map[string][]reading]()
	_, readErr := s.Decode([]byte(`{"a":[{"Heat":21}]}`), Info{})
	if _, err := s.Append(nil, Info{}, map[string][]reading{}); !errors.Is(err, ErrUnusable) || !errors.Is(readErr, ErrUnusable) {
		t.Errorf("got %v and %v", err, readErr)
	}
	type letters struct {
		Size int `json:"größe ($)"`
	}
	if got, err := JSON[letters]().Decode([]byte(`{"größe ($)":2}`), Info{}); err != nil || got.Size != 2 {
		t.Errorf("got %v, %v", got, err)
	}
}

// Goal: an error names the field at fault, and no key of a map, since that is data. Method: a misfit below a list and a map.
func TestJSONErrorHasNoKeys(t *testing.T) {
	type account struct {
		Cards []map[string]struct{ Limit int } `json:"all_cards"`
	}
	_, err := JSON[account]().Decode([]byte(`{"all_cards":[{"hush.hush":{"limit":"hush"}}]}`), Info{})
	if err == nil || !strings.Contains(err.Error(), `field "all_cards.limit"`) || strings.Contains(err.Error(), "hush") {
		t.Errorf("got %v", err)
	}
}
