package jsonscan_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/millstream-io/millstream/proto/jsonscan"
)

// build makes the values that encoding/json makes with UseNumber.
func build(p *jsonscan.Scanner) any {
	switch p.Peek() {
	case '"':
		return p.Text()
	case '[':
		elements := []any{}
		for more := p.Open(']'); more; more = p.More(']') {
			elements = append(elements, build(p))
		}
		return elements
	case '{':
		members := map[string]any{}
		for more := p.Open('}'); more; more = p.More('}') {
			name := p.Name()
			members[name] = build(p)
		}
		return members
	}
	text := p.Value(0)
	if literal, ok := map[string]any{"true": true, "false": false, "null": nil}[text]; ok {
		return literal
	}
	return json.Number(text)
}

// agrees reports whether building and skipping both accept exactly what encoding/json accepts, and the values are equal.
func agrees(b []byte, build func(*jsonscan.Scanner) any) bool {
	built, skipped := jsonscan.New(string(b)), jsonscan.New(string(b))
	got, text, valid := build(&built), skipped.Value(0), json.Valid(b)
	if (built.End() == nil) != valid || (skipped.End() == nil) != valid || built.Failed() == valid {
		return false
	}
	if !valid || !utf8.Valid(b) {
		return true
	}
	var want any
	d := json.NewDecoder(bytes.NewReader(b))
	d.UseNumber()
	return d.Decode(&want) == nil && reflect.DeepEqual(got, want) && text == strings.TrimSpace(string(b))
}

// quotes reports whether both styles write a string that encoding/json reads as s, with U+FFFD for each invalid byte.
func quotes(s string) bool {
	for _, style := range []*jsonscan.Style{jsonscan.SQL, jsonscan.Connect} {
		var got string
		b := style.AppendQuoted(nil, s)
		if !utf8.Valid(b) || json.Unmarshal(b, &got) != nil || got != string([]rune(s)) || jsonscan.Unquote(string(b)) != got {
			return false
		}
	}
	return true
}

func randomJSON(r *rand.Rand, depth int) string {
	pick := func(among ...string) string { return among[r.IntN(len(among))] }
	text := func() string {
		s := `"`
		for range r.IntN(4) {
			s += pick("a", "ä", "😀", `\"`, `\\`, `\/`, `\b\f\n\r\t`, `\u0000`, `\u00E4`, `\ud83d`, `\ude00`)
		}
		return s + `"`
	}
	var parts []string
	switch kind := r.IntN(3 + max(0, 3-depth)); kind {
	case 0:
		return text()
	case 1:
		return pick("", "-") + pick("0", "7", "120") + pick("", ".0", ".25") + pick("", "", "e1", "E+02", "e-999")
	case 2:
		return pick("true", "false", "null")
	case 3:
		for range r.IntN(4) {
			parts = append(parts, text()+pick(":", " :\r\n\t")+randomJSON(r, depth+1))
		}
		return "{" + strings.Join(parts, ",") + pick("}", " }")
	}
	for range r.IntN(4) {
		parts = append(parts, randomJSON(r, depth+1))
	}
	return pick("[", " [ ") + strings.Join(parts, ", ") + "]"
}

// Goal: the scanner and both quoting styles agree with encoding/json. Method: seeded documents, two thirds of them with a byte changed
// or removed; as negative controls, a reader that leaves escapes in and one that accepts a trailing comma.
func TestAgainstEncodingJSON(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 20_000 {
		const marks = "{}[]\",:\\ue.-+01 \n\x00\x1f\x7f\xff"
		b := []byte(randomJSON(r, 0))
		switch at := r.IntN(len(b)); r.IntN(3) {
		case 0:
			b[at] = marks[r.IntN(len(marks))]
		case 1:
			b = slices.Delete(b, at, at+1)
		}
		if !agrees(b, build) || !quotes(string(b)) {
			t.Fatalf("%q", b)
		}
	}
	escapesLeftIn := func(p *jsonscan.Scanner) any { return strings.Trim(p.Value(0), `"`) }
	trailingComma := func(p *jsonscan.Scanner) any { return p.Open(']') && p.Value(1) != "" && p.More(']') && p.More(']') }
	if agrees([]byte(`"\n"`), escapesLeftIn) || agrees([]byte("[1,]"), trailingComma) {
		t.Error("a faulty reader agrees")
	}
}

// Goal: each style keeps its bytes. Method: one string with every kind of escape.
func TestStyles(t *testing.T) {
	for style, want := range map[*jsonscan.Style]string{
		jsonscan.SQL:     `="\u0008\u000c\n\r\t\u001f\"\\/<ä` + "\x7f\ufffd\"",
		jsonscan.Connect: `="\b\f\n\r\t\u001F\"\\/<ä` + "\x7f\ufffd\"",
	} {
		if got := style.AppendQuoted([]byte("="), "\b\f\n\r\t\x1f\"\\/<ä\x7f\xff"); string(got) != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

// Goal: depth is bounded, and the first error wins. Method: 1,000 and 1,001 levels; Abort before and after a syntax error.
func TestFirstError(t *testing.T) {
	own := errors.New("own")
	for depth, want := range map[int]string{1000: "own", 1001: "not JSON: at byte 1001 it is more than 1000 levels deep"} {
		p := jsonscan.New(strings.Repeat("[", depth) + strings.Repeat("]", depth) + "x")
		p.Value(0)
		p.Abort(own)
		if err := p.End(); err == nil || err.Error() != want {
			t.Errorf("%d levels: %v", depth, err)
		}
	}
}

// Goal: no bytes make the scanner or the quoting panic, or differ from encoding/json. Method: fuzzing, below the limit on depth.
func FuzzScanner(f *testing.F) {
	f.Add([]byte(`{"a":[1,-2.5e3,"\u00e9\n\ud83d\ude00",true,null],"b":{}}`))
	f.Fuzz(func(t *testing.T, b []byte) {
		if len(b) <= 2000 && !agrees(b, build) || !quotes(string(b)) {
			t.Errorf("%q", b)
		}
	})
}
