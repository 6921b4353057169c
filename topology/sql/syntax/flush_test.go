package syntax

import "testing"

// Goal: both dialects parse FLUSH with any number of names, and reject a broken list. Method: a table; -1 stands for an error.
func TestFlush(t *testing.T) {
	for text, want := range map[string]int{
		"FLUSH": 0, "flush; FLUSH a": 0, "FLUSH flush": 1, `FLUSH public.a, "b.c"`: 2, "FLUSH a,": -1, "FLUSH a b": -1, "FLUSH a.": -1,
	} {
		for _, d := range []Dialect{KSQL, Postgres} {
			if all, err := ParseDialect(text, d); (err != nil) != (want < 0) || err == nil && len(all[0].(*Flush).Names) != want {
				t.Errorf("%s in %s: %v, %v", text, d, all, err)
			}
		}
	}
}
