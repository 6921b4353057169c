package jsonschema

import (
	"fmt"
	"strings"
	"testing"
)

// Goal: a oneOf reads only what fits one of its branches. Method: a table of writer, reader, and whether two branches may fit.
func TestOneOf(t *testing.T) {
	oneOf := func(branches ...string) string { return `{'oneOf':[` + strings.Join(branches, ",") + `]}` }
	tagged := func(tag string) string {
		return `{'type':'object','required':['kind'],'properties':{'kind':{'const':'` + tag + `'}}}`
	}
	open := func(name string) string { return `{'type':'object','required':['` + name + `']}` }
	closed := func(name string) string {
		return `{'type':'object','required':['` + name + `'],'properties':{'` + name + `':{}},'additionalProperties':false}`
	}
	const whole, number, text = `{'type':'integer'}`, `{'type':'number'}`, `{'type':'string'}`
	for _, c := range []struct {
		writer, reader string
		twice          bool
	}{
		{whole, oneOf(whole, number), true},
		{number, oneOf(whole, number), true},
		{text, oneOf(text, `{'const':'a'}`), true},
		{open("a"), oneOf(open("a"), open("b")), true},
		{oneOf(whole, text), oneOf(whole, text, whole), true},
		{whole, `{'anyOf':[` + whole + `,` + number + `]}`, false},
		{whole, oneOf(whole, text, `{'type':'null'}`), false},
		{oneOf(whole, number), oneOf(text, whole, number), false},
		{oneOf(open("a"), open("b")), oneOf(open("b"), open("a"), text), false},
		{oneOf(tagged("a"), tagged("b")), oneOf(tagged("a"), tagged("b"), tagged("c")), false},
		{closed("a"), oneOf(closed("a"), open("b")), false},
		{`{'type':'integer','minimum':1}`, oneOf(`{'type':'integer','minimum':0}`, `{'type':'number','exclusiveMaximum':0}`), false},
	} {
		got := parse(t, c.reader).Misreads(parse(t, c.writer))
		if (got != nil) != c.twice || c.twice && !strings.Contains(got[0], "#/oneOf: ") {
			t.Errorf("%s read as %s: %q", c.writer, c.reader, got)
		}
	}
}

// Goal: the steps of comparing enums grow with their length, not with its square, and a lost value is named. Method: count them for
// each way to write one, with a value more in the reader; then the other way round.
func TestEnumsAreLinear(t *testing.T) {
	for _, c := range []struct {
		form, value string
		n           int
	}{
		{`{'enum':[%s]}`, `'v%d'`, 20_000},
		{`{'type':'integer','enum':[%s]}`, `%d`, 20_000},
		{`{'oneOf':[{'type':'null'},{'$ref':'#/definitions/e'}],'definitions':{'e':{'enum':[%s]}}}`, `'v%d'`, 20_000},
		{`{'oneOf':[%s]}`, `{'const':%d}`, 1500},
	} {
		values := make([]string, c.n+1)
		for i := range values {
			values[i] = fmt.Sprintf(c.value, i)
		}
		few, many := parse(t, fmt.Sprintf(c.form, strings.Join(values[:c.n], ","))), parse(t, fmt.Sprintf(c.form, strings.Join(values, ",")))
		counted := newComparison()
		if d := counted.reads(many.Compiled, written{few.Compiled}); d != nil || counted.steps > 40*c.n {
			t.Errorf("%s: %v after %d steps", c.form, d, counted.steps)
		}
		if got := few.Misreads(many); len(got) != 1 || !strings.Contains(got[0], fmt.Sprint(c.n)) {
			t.Errorf("%s: %q", c.form, got)
		}
	}
	if got := parse(t, `{'enum':[1.0,{'a':[2e0],'b':null},'x']}`).Misreads(parse(t, `{'enum':[1,{'b':null,'a':[2]}]}`)); got != nil {
		t.Errorf("equal values in other spellings: %q", got)
	}
}
