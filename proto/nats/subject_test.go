package nats

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"time"
)

// words returns all texts of up to n parts.
func words(parts []string, between string, n int) []string {
	all, last := slices.Clone(parts), parts
	for range n - 1 {
		var next []string
		for _, w := range last {
			for _, p := range parts {
				next = append(next, w+between+p)
			}
		}
		all, last = append(all, next...), next
	}
	return all
}

// Goal: Covers and Overlap say what Match does. Method: every pair of short filters, judged by every short subject.
func TestFiltersAgreeWithMatch(t *testing.T) {
	subjects := words([]string{"a", "b", "c"}, ".", 4)
	filters := slices.DeleteFunc(words([]string{"a", "b", "*", ">"}, ".", 3), func(f string) bool { return !ValidFilter(f) })
	for _, a := range filters {
		if Literal(a) != ValidSubject(a) {
			t.Errorf("Literal(%q) = %v", a, Literal(a))
		}
		for _, b := range filters {
			both := slices.ContainsFunc(subjects, func(s string) bool { return Match(a, s) && Match(b, s) })
			onlyB := slices.ContainsFunc(subjects, func(s string) bool { return !Match(a, s) && Match(b, s) })
			if Overlap(a, b) != both || Covers(a, b) == onlyB {
				t.Errorf("%q and %q: overlap %v, covers %v", a, b, Overlap(a, b), Covers(a, b))
			}
		}
	}
	for _, c := range []struct {
		filter, subject string
		want            bool
	}{{"a.>", "a", false}, {"a.>", "a.b.c", true}, {"a.*", "a.b.c", false}, {"*.b", "a.b", true}, {"a*", "ab", false}} {
		if Match(c.filter, c.subject) != c.want {
			t.Errorf("Match(%q, %q) is not %v", c.filter, c.subject, c.want)
		}
	}
}

// Goal: the prefix leaves each subject a key. Method: a table.
func TestPrefix(t *testing.T) {
	for subjects, want := range map[string]string{
		"orders.>": "orders.", "$KV.cfg.>": "$KV.cfg.", "foo": "", "a.b.c": "a.b.", "a a.>": "", "a.*.c": "a.", ">": "",
		"$O.b.C.> $O.b.M.>": "$O.b.", "ab.c a.c": "",
	} {
		if got := Prefix(strings.Fields(subjects)); got != want {
			t.Errorf("%s: %q, want %q", subjects, got, want)
		}
	}
}

// Goal: the mapping of keys, which is stored, stays as it is. Method: one case of each kind.
func TestSubjectsOfKeys(t *testing.T) {
	for key, want := range map[string]string{
		"eu.17": "o.eu.17", "a b": "o.a%20b", "a..b": "o.a.%2Eb", "*": "o.%2A", "": "o.%", "a%20b": "o.a%20b%", "50%": "o.50%",
		"\xff": "o.%FF", "größe": "o.größe", "subject x.y": "x.y", "subject o.y": "o.subject%20o.y", "a.": "o.a%2E",
	} {
		if got := AppendSubject(nil, "o.", []byte(key)); string(got) != want {
			t.Errorf("key %q has subject %q, want %q", key, got, want)
		}
	}
	if a, b := AppendSubject(nil, "o.", nil), AppendSubject(nil, "", nil); string(a) != "o" || string(b) != "%null" {
		t.Errorf("the null key has subjects %q and %q", a, b)
	}
}

func checkOneToOne(t *testing.T, text []byte) {
	for _, prefix := range []string{"", "o."} {
		subject := AppendSubject(nil, prefix, text)
		if !ValidSubject(subject) {
			t.Fatalf("key %q has subject %q", text, subject)
		}
		if key := KeyOf(prefix, subject); !bytes.Equal(key, text) || (key == nil) != (text == nil) {
			t.Fatalf("prefix %q: key %q → %q → %q", prefix, text, subject, key)
		}
		if ValidSubject(text) {
			if back := AppendSubject(nil, prefix, KeyOf(prefix, text)); !bytes.Equal(back, text) {
				t.Fatalf("prefix %q: subject %q → %q → %q", prefix, text, KeyOf(prefix, text), back)
			}
		}
	}
}

// Goal: every key and every subject comes back as it was. Method: all short texts of the parts that mean something.
func TestKeysAndSubjectsAreOneToOne(t *testing.T) {
	checkOneToOne(t, nil)
	for _, w := range words([]string{"", "o", ".", " ", "%", "20", "2E", "25", "*", "null", "subject", "\xff"}, "", 5) {
		checkOneToOne(t, []byte(w))
	}
}

// Goal: durations are read as people write them. Method: a table.
func TestParseTTL(t *testing.T) {
	for s, want := range map[string]time.Duration{
		"90": 90 * time.Second, "1h30m": 90 * time.Minute, "0": 0, "-1": -1, "-1s": -1, "soon": -1, "": -1, "99999999999": -1,
	} {
		if got, ok := ParseTTL(s); ok != (want >= 0) || ok && got != want {
			t.Errorf("%q: %v, %v", s, got, ok)
		}
	}
}
