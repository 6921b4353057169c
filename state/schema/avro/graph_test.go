package avro

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/state/schema"
)

// cases reads lines of a description, a tab and a schema.
func cases(t testing.TB, name string) (all [][2]string) {
	b, err := os.ReadFile("testdata/" + name + ".txt")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(b)) {
		what, text, _ := strings.Cut(strings.TrimSpace(line), "\t")
		all = append(all, [2]string{what, text})
	}
	return all
}

func parse(t testing.TB, text string, referenced ...schema.Source) *Schema {
	t.Helper()
	s, err := Language{}.Parse(strings.ReplaceAll(text, "'", `"`), referenced)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return s.(*Schema)
}

// Goal: what the specification or Java's parser accepts is accepted, is stored as the same schema and reads itself; what both
// reject is rejected. Method: two tables.
func TestAccepted(t *testing.T) {
	for _, c := range cases(t, "accepted") {
		s, err := Language{}.Parse(c[1], nil)
		if err != nil {
			t.Errorf("%s: %v", c[0], err)
		} else if got := s.Misreads(parse(t, s.Text())); got != nil || (Language{}).Identity(s.Text()) != (Language{}).Identity(c[1]) {
			t.Errorf("%s: stored as %s, %q", c[0], s.Text(), got)
		}
	}
	for _, c := range cases(t, "refused") {
		if _, err := (Language{}).Parse(c[1], nil); err == nil {
			t.Errorf("%s is accepted", c[0])
		}
	}
}

// Goal: no damaged schema panics, and one that is accepted reads itself. Method: seeded splices of the tables' schemas.
func TestSplices(t *testing.T) {
	all, r, accepted := append(cases(t, "accepted"), cases(t, "refused")...), rand.New(rand.NewPCG(1, 2)), 0
	for range 20_000 {
		a, b := strings.Split(all[r.IntN(len(all))][1], ","), strings.Split(all[r.IntN(len(all))][1], ",")
		text := strings.Join(append(a[:1+r.IntN(len(a))], b[r.IntN(len(b)):]...), ",")
		if s, err := (Language{}).Parse(text, nil); err == nil {
			if accepted++; s.Misreads(s) != nil {
				t.Fatalf("%s: %q", text, s.Misreads(s))
			}
		}
	}
	if accepted < 1000 {
		t.Errorf("only %d are accepted", accepted)
	}
}

// Goal: an invalid default counts as none, and the valid ones beside it stay. Method: write a value that lacks both; add such a field.
func TestInvalidDefault(t *testing.T) {
	const valid = `{'name':'a','type':{'type':'map','values':['null','float']},'default':{'k':1}}`
	s := parse(t, record(valid+`,{'name':'b','type':'string','default':null}`))
	if b, err := s.AppendPayload(nil, []byte(`{"b":""}`)); err != nil || string(b) != "\x02\x02k\x02\x00\x00\x80\x3f\x00\x00" {
		t.Errorf("%q, %v", b, err)
	}
	if got := s.Misreads(parse(t, record(valid))); len(got) != 1 || !strings.HasPrefix(got[0], "b: ") {
		t.Errorf("as a new field: %q", got)
	}
	if !strings.Contains(s.Text(), `"default":null`) {
		t.Errorf("it is stored as %s", s.Text())
	}
}

// Goal: two references may define the same type, but not two types of one name. Method: a fixed of the same size, and of another.
func TestDefinedInTwoReferences(t *testing.T) {
	holding := func(name string, size int) schema.Source {
		return schema.Source{Name: name, Text: fmt.Sprintf(
			`{"type":"record","name":"shop.%s","fields":[{"name":"id","type":{"type":"fixed","name":"ID","size":%d}}]}`, name, size)}
	}
	for size, ok := range map[int]bool{1: true, 2: false} {
		both := []schema.Source{holding("A", 1), holding("B", size)}
		_, err := Language{}.Parse(record(`{'name':'a','type':'A'},{'name':'b','type':'B'}`), both)
		if (err == nil) != ok {
			t.Errorf("size %d: %v", size, err)
		}
	}
}

// Goal: a decimal may get more digits, a larger scale only in a schema of Connect, and that hides no other difference. Method: readers
// of decimal(9,2), which lies in a union in an array, before another field.
func TestWiderDecimals(t *testing.T) {
	with := func(decimal, other string) *Schema {
		return parse(t, record(`{'name':'prices','type':{'type':'array','items':['null',{'type':'bytes','logicalType':'decimal',`+decimal+
			`}]}},{'name':'other','type':'`+other+`'}`))
	}
	const connect = `,'connect.name':'` + connectDecimal + `'`
	for _, c := range [][3]string{
		{`'precision':12,'scale':2`, "long", ""},
		{`'precision':11,'scale':4` + connect, "long", ""},
		{`'precision':11,'scale':4`, "long", "prices: the scale"},
		{`'precision':10,'scale':4` + connect, "long", "fewer digits"},
		{`'precision':12,'scale':1` + connect, "long", "fewer digits"},
		{`'precision':8,'scale':2`, "long", "(written as decimal(9,2), read as decimal(8,2))"},
		{`'precision':12,'scale':2`, "int", "other: "},
	} {
		got := with(c[0], c[1]).Misreads(with(`'precision':9,'scale':2`, "long"))
		if (got == nil) != (c[2] == "") || !strings.Contains(strings.Join(got, ""), c[2]) {
			t.Errorf("%s: %q, want %q", c[0], got, c[2])
		}
	}
}

// Goal: a record that always holds itself costs an error for each value, and no more. Method: read and write one that does so twice.
func TestEndlessRecord(t *testing.T) {
	s := parse(t, record(`{'name':'a','type':'User'},{'name':'b','type':'User'} /* twice */ // over`+"\n"))
	_, readErr := s.PayloadJSON(nil)
	_, decodeErr := s.Compiled.Decode(nil, new(any))
	if _, err := s.AppendPayload(nil, []byte(`{"a":{}}`)); err == nil || readErr == nil || decodeErr == nil {
		t.Error(err, readErr, decodeErr)
	}
}

// Goal: a default that has no end is judged in a finite time. Method: a schema whose defaults refer to each other through a union.
func TestEndlessDefault(t *testing.T) {
	const text = `{"type":"record","name":"R","fields":[{"name":"a","default":{},"type":["R",
		{"type":"record","name":"S","fields":[{"name":"a","default":{},"type":["R","S"]}]}]}]}`
	if _, err := (Language{}).Parse(text, nil); err == nil {
		t.Error("the schema is accepted")
	}
}
