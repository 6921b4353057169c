package syntax

import (
	"math/rand/v2"
	"strings"
	"testing"
)

// checkParts fails unless each part of a PREPARE, an EXECUTE or a LOCK is the text at its position, and parses in the place where a
// connection puts it. It returns the number of parts.
func checkParts(t *testing.T, text string) (parts int) {
	places := map[string]string{
		"TYPE": "SELECT CAST(NULL AS %)", "STATEMENT": "%", "ARGUMENT": "SELECT CAST((%) AS text)", "TABLE": "SELECT 1 FROM %",
	}
	all, err := ParseDialect(text, Postgres)
	if err != nil || len(all) != 1 {
		return 0
	}
	c, ok := all[0].(*SessionCommand)
	if !ok || c.Verb != "PREPARE" && c.Verb != "EXECUTE" && c.Verb != "LOCK" {
		return 0
	}
	for _, o := range c.Options {
		if o.Value == "" || !strings.HasPrefix(text[o.ValuePos.Offset:], o.Value) {
			t.Fatalf("%q has no %q at %d", text, o.Value, o.ValuePos.Offset)
		}
		if alone, err := ParseDialect(strings.Replace(places[o.Name.Text], "%", o.Value, 1), Postgres); len(alone) > 1 {
			t.Fatalf("%q of %q is %d statements: %v", o.Value, text, len(alone), err)
		} else if err != nil && o.Name.Text == "STATEMENT" {
			t.Fatalf("%q of %q: %v", o.Value, text, err)
		}
	}
	return len(c.Options)
}

var sessionSamples = []string{
	"PREPARE p ( int , numeric ( 2 , 1 ) , text [ ] ) AS SELECT $1 + 1 /* ; */ FROM t",
	"PREPARE p AS INSERT INTO t VALUES ( $1 , ';' )",
	"EXECUTE p ( 1 + 2 , 'a,b' , ARRAY [ 1 , 2 ] )",
	`LOCK TABLE ONLY public.a , "b c" * IN ACCESS SHARE MODE NOWAIT`,
	"SET TIME ZONE INTERVAL '+05:30' HOUR TO MINUTE",
}

// Goal: the parts of session commands are cut out whole. Method: samples in which a word is dropped or replaced, from a seed.
func TestSessionCommandParts(t *testing.T) {
	random, words, parts := rand.New(rand.NewPCG(1, 2)), strings.Fields(strings.Join(sessionSamples, " ")), 0
	for range 5000 {
		sample := strings.Fields(sessionSamples[random.IntN(len(sessionSamples))])
		sample[random.IntN(len(sample))] = []string{"", words[random.IntN(len(words))]}[random.IntN(2)]
		parts += checkParts(t, strings.Join(sample, " "))
	}
	if parts < 1000 {
		t.Errorf("only %d parts were checked", parts)
	}
}

func FuzzSessionCommandParts(f *testing.F) {
	for _, sample := range sessionSamples {
		f.Add(sample)
	}
	f.Fuzz(func(t *testing.T, text string) { checkParts(t, text) })
}
