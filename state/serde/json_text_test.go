package serde

import (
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
	k := key{"Jos\xe9 <é\ufffd>\n", new(town("K\xf6ln")), "\xff\xfe", "\xff", map[string][]string{"a": {"\ufffd", "a\xc3"}, "b": nil}}
	const replacement = "\ufffd"
	const want = `{"Name":"Jos\ufffd \u003cé` + replacement + `\u003e\n","Town":"K\ufffdln","Other":"\ufffd\ufffd","Own":"HEY",` +
		`"Tags":{"a":["` + replacement + `","a\ufffd"],"b":null}}`
	if got, err := JSON[key]().Append(nil, Info{}, k); err != nil || string(got) != want {
		t.Errorf("got  %s, %v\nwant %s", got, err, want)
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
