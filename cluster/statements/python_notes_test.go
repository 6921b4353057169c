package statements

import (
	"strings"
	"testing"
)

// Goal: SQL has stars wherever the notes name a secret, and all else as it is. Method: states as an edit leaves them.
func TestEditedSecretsAreStars(t *testing.T) {
	for _, c := range []struct{ fields, notes, want string }{
		{`"pin":"new","n":9007199254740993`, `".pin":{"secret":"old"}`, `{"n":9007199254740993,"pin":*}`},
		{`"a":[{"k":"new"},"<b>",7]`, `".a":{".0":{".k":{"secret_bytes":"00"}},".2":{"secret":1}}`, `{"a":[{"k":*},"<b>",*]}`},
		{`"$value":"new"`, `"secret":"old"`, `*`},
		{`"$value":["x","new"]`, `".1":{"secret":null},".2":{"secret":"gone"}`, `["x",*]`},
		{`"pin":null`, `".pin":{"secret":"old"}`, `{"pin":null}`},
		{`"a":{"z":"**********","b":1}`, `".a":{".z":{"secret":"old"}}`, `{"a":{"z":*,"b":1}}`},
		{`"a":["new"],"b":["new"]`, `".a":{".0":{"secret":"old"},"same":[".b"]},".b":{"same":[".a"]}`, `{"a":[*],"b":[*]}`},
		{`"_key":"new"`, `"._key":{"value":{"$value":"**********","$millstream":{"secret":"old"}}}`, `{"_key":*}`},
		{`"secret":["open"]`, `".secret":{"maxlen":2},".x":{"secret":"old"}`, `{"secret":["open"]}`},
	} {
		state := `{` + c.fields + `,"$millstream":{` + c.notes + `}}`
		got, err := withoutPythonNotes([]byte(state))
		if want := strings.ReplaceAll(c.want, "*", secretStars); err != nil || string(got) != want {
			t.Errorf("%s is %s, %v; want %s", state, got, err, want)
		}
	}
}
