//go:build node || integration

package cli

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/millstream-io/millstream/cluster/worker/report"
)

// Goal: a connector is the same in every form, and its values stay as they are written. Method: a table; each with the line ends of
// three systems, and with and without the ending that tells its form.
func TestConnectorFiles(t *testing.T) {
	want := map[string]string{"connector.class": "c", "name": "n", "pass": "007", "rate": "1.50", "topics": "a,b", "x.on": "true"}
	for _, tt := range [][2]string{
		{".json", `{"name": "n", "config": {"name": "n", "connector.class": "c", "pass": "007", "rate": 1.50, "topics": "a,b", "x.on": true}}`},
		{".json", "\n" + `{"name": "n", "connector.class": " c", "pass": "007", "rate": 1.50,
			"topics": ["a", "b"], "x": {"on": true, "y": null}}`},
		{".yaml", "# a=b\n---\nname: n\nconnector.class: c\npass: 007\nrate: 1.50\ntopics: [a, b]\nx:\n  on: true # so\n"},
		{".yml", "name: n\nconfig:\n  'name': \"n\"\n  connector: {class: c}\n  pass: 007\n" +
			"  rate: >-\n    1.50\n  topics:\n  - a\n  - b\n  x.on: true"},
		{".properties", "! so\n\n# a: b\nname=n\nconnector.class = c  \n  pass:00\\u0037\nrate 1.50\ntopics=a,\\\n   b\nx\\.on=true\\"},
	} {
		for _, lineEnd := range []string{"\n", "\r\n", "\r"} {
			for _, ending := range []string{tt[0], ""} {
				got, err := parseConnector(strings.ReplaceAll(tt[1], "\n", lineEnd), ending)
				if err != nil || got.Name != "n" || !maps.Equal(got.Config, want) {
					t.Errorf("%q with %q as %q: %v, %v", tt[1], lineEnd, ending, got, err)
				}
			}
		}
	}
}

// Goal: a file that is no connector is rejected with the place or the key, and never with a value. Method: a table.
func TestConnectorFilesRefused(t *testing.T) {
	for text, want := range map[string]string{
		" \n": "empty", "{\n\"a\": \"hush\",\n}": "line 3, column 1", `{"a": “hush”}`: "line 1, column 7", `{"a": "hush"`: "not valid JSON",
		"{}\n {}": "line 2, column 2", "[hush]": "not one object", "a: hush": "no connector.class", "a: *hush": "line 1 has an anchor",
		"a: @hush": "not valid YAML at line 1", "a: hush\n---\nb: hush": "2 documents", "a=hush\nb=C:\\users": `line 2 has \u`,
		"a.b: hush\na: {b: hush}": `"a.b" appears twice`, `{"a": [{"b": "hush"}]}`: `list in "a"`,
		`{"config": {}, "topics": "hush"}`: `"topics" is next to`, `{"name": "a", "config": {"name": "b"}}`: "two names",
	} {
		if _, err := parseConnector(text, ""); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hush") {
			t.Errorf("%q: %v; want %q", text, err, want)
		}
	}
}

// Goal: no object of a JSON file has a key twice, whatever the file is called. Method: a table; the same key in different objects, and
// in a value, is the control.
func TestConnectorFilesWithARepeatedKey(t *testing.T) {
	for text, key := range map[string]string{
		`{"connector.class": "c", "topic": "hush", "topic": "hush2"}`:               "topic",
		`{"connector.class": "c", "topic": "hush", "topic": null}`:                  "topic",
		`{"connector.class": "c", "topic": "hush", "t\u006fpic": "hush"}`:           "topic",
		`{"config": {"connector.class": "c", "topic": "hush", "topic": "hush"}}`:    "topic",
		`{"config": {"topic": "hush"}, "config": {"connector.class": "c"}}`:         "config",
		`{"name": "hush", "config": {"connector.class": "c"}, "name": "n"}`:         "name",
		`{"connector.class": "c", "csv": {"header": {"row": 1, "row": 2}}}`:         "row",
		`{"connector.class": "c", "csv": {"quote": "hush"}, "csv": {"escape": ""}}`: "csv",
		`{"config": {"connector.class": "c"}, "tasks": [[], {"id": 0, "id": 1}]}`:   "id",
	} {
		for _, ending := range []string{".json", "", ".properties", ".yaml"} {
			want := fmt.Sprintf("%q appears twice, the second time at line 2", key)
			if ending == ".yaml" {
				want = "keys must be unique"
			}
			_, err := parseConnector("\n"+text, ending)
			if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hush") {
				t.Errorf("%s as %q: %v; want %q", text, ending, err, want)
			}
		}
	}
	const unique = `{"connector.class": "c", "a": {"a": "a", "b": ["b", "b"]}, "b": {"a": 1e999}, "c": "{\"a\": 1, \"a\": 2}"}`
	if _, err := parseConnector(unique, ".json"); err != nil {
		t.Error(err)
	}
	const offsets = `{"offsets": [{"partition": {"where": "a"}, "offset": {"at": "1", "at": "2"}}]}`
	if err := decodeJSON(offsets, new(report.Offsets)); err == nil || !strings.Contains(err.Error(), `"at" appears twice`) {
		t.Errorf("offsets: %v", err)
	}
}

// Goal: any key and value come back from properties that are escaped as Java writes them, and no text makes a reader panic. Method:
// random texts from a seed.
func TestConnectorFileProperties(t *testing.T) {
	random, signs := rand.New(rand.NewPCG(7, 8)), []rune("au0 \t\n\\=:#!é😀{}[]\"',-&*|>?")
	some := func(most int) (text string) {
		for range 1 + random.IntN(most) {
			text += string(signs[random.IntN(len(signs))])
		}
		return text
	}
	escaped := func(text string) (out string) {
		for _, unit := range utf16.Encode([]rune(text)) {
			switch {
			case unit < ' ' || unit > '~':
				out += fmt.Sprintf(`\u%04X`, unit)
			case strings.ContainsRune(` \=:#!`, rune(unit)):
				out += `\` + string(rune(unit))
			default:
				out += string(rune(unit))
			}
		}
		return out
	}
	for range 3000 {
		key, value := some(5), some(5)
		if tree, err := propertyTree(escaped(key) + " = " + escaped(value)); err != nil || tree.(map[string]any)[key] != value {
			t.Fatalf("%q = %q: %q, %v", key, value, tree, err)
		}
		for _, ending := range []string{"", ".json", ".yaml", ".properties"} {
			if text := some(12); func() error { _, err := parseConnector(text, ending); return err }() == nil {
				t.Fatalf("%q is taken for a connector", text)
			}
		}
	}
}
