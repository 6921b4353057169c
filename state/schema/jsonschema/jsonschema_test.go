package jsonschema

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/schema/jsontext"
	"github.com/millstream-io/millstream/tests/integration"
)

func parse(t testing.TB, text string, referenced ...schema.Source) *Schema {
	t.Helper()
	s, err := Language{}.Parse(strings.ReplaceAll(text, "'", `"`), referenced)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return s.(*Schema)
}

// widenings has a schema, a wider one, and what is said where the first is to read the second.
var widenings = [][3]string{
	{`{'type':'integer'}`, `{'type':'number'}`, "#/type: number may"},
	{`{'type':'string'}`, `{'oneOf':[{'type':'null'},{'type':'string'}]}`, "null may"},
	{`{'enum':['a']}`, `{'enum':['b','a']}`, `"b" may`},
	{`{'type':'integer','exclusiveMinimum':0}`, `{'type':'integer','minimum':0}`, "#/exclusiveMinimum"},
	{`{'type':'number','multipleOf':0.5}`, `{'type':'number','multipleOf':0.1}`, "#/multipleOf"},
	{`{'type':'string','maxLength':3,'pattern':'^(?!x)'}`, `{'type':'string','maxLength':4,'pattern':'^(?!x)'}`, "#/maxLength"},
	{`{'required':['a','b']}`, `{'required':['b']}`, `"a" need not`},
	{`{'properties':{'a':{'type':'string'}}}`, `{}`, "#/properties/a/type: the writer's object is open"},
	{`{'additionalProperties':false}`, `{'properties':{'a':{'type':'string'}},'additionalProperties':false}`, "#/additionalProperties"},
	{`{'items':[{}],'additionalItems':false}`, `{'items':[{},{}],'additionalItems':false}`, "#/additionalItems"},
	{`{'not':{'const':1},'type':'integer'}`, `{'not':{'const':1,'title':'one'}}`, "#/type"},
	{`{'properties':{'next':{'$ref':'#'},'n':{'type':'integer'}}}`, `{'properties':{'next':{'$ref':'#'},'n':{'type':'number'}}}`, "/n/type"},
	{`{'allOf':[{'required':['a']},{'required':['b']},{'minProperties':3}]}`, `{'required':['a','b']}`, "#/allOf/2/minProperties"},
}

// Goal: a wider schema reads a narrower one, and the other way round the place is named. Method: a table.
func TestWidenings(t *testing.T) {
	for _, c := range widenings {
		narrow, wide := parse(t, c[0]), parse(t, c[1])
		if got := wide.Misreads(narrow); got != nil {
			t.Errorf("%s does not read %s: %s", c[1], c[0], got)
		}
		if got := narrow.Misreads(wide); len(got) != 1 || !strings.Contains(got[0], c[2]) {
			t.Errorf("%s of %s: %q, want %q", c[0], c[1], got, c[2])
		}
	}
}

// Goal: a $ref leads to references and nowhere else. Method: by name, by address, and to a file that exists.
func TestReferences(t *testing.T) {
	age := func(name, kind string) schema.Source {
		return schema.Source{Name: name, Text: `{"type":"` + kind + `"}`}
	}
	const address = "https://example.com/age"
	for ref, name := range map[string]string{"age.json": "age.json", address: address, "a/b c": "./a/b c"} {
		text := `{'$id':'https://example.com/person','properties':{'age':{'$ref':'` + ref + `'}}}`
		if got := parse(t, text, age(name, "integer")).Misreads(parse(t, text, age(name, "number"))); got == nil {
			t.Errorf("%s is not followed", ref)
		}
	}
	file := filepath.Join(t.TempDir(), "age.json")
	if err := os.WriteFile(file, []byte("{}"), 0o600); err != nil {
		t.Fatal(err)
	}
	_, err := Language{}.Parse(`{"$ref":"file://`+filepath.ToSlash(file)+`"}`, nil)
	if err == nil || !strings.Contains(err.Error(), "register") {
		t.Errorf("a file is read: %v", err)
	}
}

// Goal: choices that multiply end in a response. Method: 2^60 ways through a writer.
func TestBounded(t *testing.T) {
	integration.Slow(t)
	writer := parse(t, `{'allOf':[{}`+strings.Repeat(`,{'anyOf':[{'minimum':1},{'minimum':2}]}`, 60)+`]}`)
	if got := parse(t, `{'minimum':0}`).Misreads(writer); len(got) != 1 || !strings.Contains(got[0], "too many") {
		t.Error(got)
	}
}

// Goal: the patterns of a schema are bounded together, and one that stands many times counts once.
// Method: 300 of 1,000 steps each, which differ or not.
func TestPatternsAreBounded(t *testing.T) {
	for step, refused := range []bool{false, true} {
		text := `{"allOf":[{}`
		for i := range 300 {
			text += fmt.Sprintf(`,{"pattern":"%d.{1000}"}`, i*step)
		}
		if _, err := (Language{}).Parse(text+"]}", nil); (err != nil) != refused || refused && !strings.Contains(err.Error(), "steps") {
			t.Errorf("refused is to be %t: %.300v", refused, err)
		}
	}
}

// Goal: neither validation nor compiling continues without an end, and a long list of texts is still compared. Method: a reader
// that holds its last part 2^60 times; 20,000 choices; 3,000 texts.
func TestEffort(t *testing.T) {
	parts, texts := `'0':{}`, `'x'`
	for i := range 60 {
		parts += fmt.Sprintf(`,'%d':{'allOf':[{'$ref':'#/definitions/%[2]d'},{'$ref':'#/definitions/%[2]d'}]}`, i+1, i)
	}
	got := parse(t, `{'definitions':{`+parts+`},'items':{'$ref':'#/definitions/60'}}`).Misreads(parse(t, `{'const':[1]}`))
	if len(got) != 1 || !strings.Contains(got[0], "too many") {
		t.Error(got)
	}
	_, err := Language{}.Parse(`{"anyOf":[{}`+strings.Repeat(",{}", 20_000)+`]}`, nil)
	if err == nil || !strings.Contains(err.Error(), "10000") {
		t.Error(err)
	}
	for i := range 3000 {
		texts += fmt.Sprintf(`,'%d'`, i)
	}
	if got := parse(t, `{'enum':[`+texts+`,'y']}`).Misreads(parse(t, `{'enum':[`+texts+`]}`)); got != nil {
		t.Error(got)
	}
}

type grower struct{ *rand.Rand }

func (g grower) pick(of ...any) any { return of[g.IntN(len(of))] }

func (g grower) value(depth int) any {
	switch n := g.IntN(4); {
	case depth > 0 && n == 0:
		return []any{g.value(depth - 1), g.value(depth - 1), g.value(0)}[:g.IntN(4)]
	case depth > 0 && n == 1:
		o := map[string]any{}
		for range g.IntN(3) {
			o[g.pick("a", "b", "xa", "y").(string)] = g.value(depth - 1)
		}
		return o
	}
	return g.pick(nil, true, "", "a", "xy", json.Number("0"), json.Number("1"), json.Number("2"), json.Number("0.5"), json.Number("-1"))
}

func (g grower) schema(depth int) map[string]any {
	s := map[string]any{}
	sub := func() any {
		if depth == 0 {
			return g.pick(true, false, map[string]any{"$ref": "#"}, map[string]any{"type": g.pick("string", "integer", "number")})
		}
		return g.schema(depth - 1)
	}
	for range g.IntN(4) {
		switch k := g.pick("type", "type", "enum", "bound", "pattern", "required", "properties", "properties", "patternProperties",
			"additionalProperties", "items", "tuple", "additionalItems", "anyOf", "allOf", "oneOf", "not", "uniqueItems",
			"multipleOf").(string); k {
		case "type":
			s[k] = g.pick("object", "array", "string", "integer", "number", []any{"null", "object"})
		case "enum":
			s[k] = []any{g.value(1)}
		case "bound":
			s[g.pick("minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum", "minLength", "maxItems", "minProperties").(string)] = g.IntN(3)
		case "pattern":
			s[k] = g.pick("a", "^x")
		case "required":
			s[k] = []any{g.pick("a", "b")}
		case "properties", "patternProperties":
			s[k] = map[string]any{g.pick("a", "b", "x").(string): sub()}
		case "tuple":
			s["items"] = []any{sub()}
		case "anyOf", "allOf":
			s[k] = []any{g.schema(0), g.schema(0)}
		case "oneOf":
			s[k] = []any{g.schema(max(0, depth-1)), g.schema(max(0, depth-1))}
		case "not":
			s[k] = g.schema(0)
		case "uniqueItems":
			s[k] = true
		case "multipleOf":
			s[k] = g.pick(0.5, 1, 2)
		default:
			s[k] = sub()
		}
	}
	return s
}

// Goal: where no difference is reported, there is none. Method: random schemas, each beside itself and a changed one, and a
// search among random values by the validator. The control: that search finds a value for many of the pairs with a difference.
func TestNoDifferenceIsHidden(t *testing.T) {
	integration.Slow(t)
	var agreed, shown int
	for seed := range uint64(3000) {
		g := grower{rand.New(rand.NewPCG(seed, 0))}
		tree := g.schema(2)
		old := parse(t, jsontext.Sorted(tree))
		if got := old.Misreads(parse(t, old.Text())); got != nil {
			t.Fatalf("seed %d: %s does not read itself: %s", seed, old.Text(), got)
		}
		maps.Copy(tree, g.schema(1))
		changed := parse(t, jsontext.Sorted(tree))
		for _, pair := range [][2]*Schema{{old, changed}, {changed, old}} {
			var misread any
			for range 100 {
				if v := g.value(2); pair[1].Compiled.Validate(v) == nil && pair[0].Compiled.Validate(v) != nil {
					misread = fmt.Sprint(v)
					break
				}
			}
			switch told := pair[0].Misreads(pair[1]) != nil; {
			case misread != nil && !told:
				t.Fatalf("seed %d: %s is said to read %s, and refuses %v", seed, pair[0].Text(), pair[1].Text(), misread)
			case misread != nil:
				shown++
			case !told && old.Text() != changed.Text():
				agreed++
			}
		}
	}
	if agreed < 1000 || shown < 1000 {
		t.Errorf("%d changes are read, and for %d a value shows that they are not", agreed, shown)
	}
}

// FuzzMisreads. Goal: any two texts are rejected or compared. Method: they are.
func FuzzMisreads(f *testing.F) {
	for _, c := range widenings {
		f.Add(strings.ReplaceAll(c[0], "'", `"`), strings.ReplaceAll(c[1], "'", `"`))
	}
	f.Fuzz(func(t *testing.T, a, b string) {
		reader, err := Language{}.Parse(a, nil)
		if err != nil {
			return
		}
		if (Language{}).Identity(a) != (Language{}).Identity(reader.Text()) {
			t.Errorf("it is stored as another: %s", reader.Text())
		}
		if writer, err := (Language{}).Parse(b, nil); err == nil {
			reader.Misreads(writer)
		}
	})
}
