package mapping

import (
	"strings"
	"testing"

	"github.com/millstream-io/millstream/proto/nats"
)

var examples = []struct{ source, destination, subject, want, filter string }{
	{"", "all.>", "a.b", "all.a.b", "all.>"},
	{"a.*.*.>", "$2.{{ Wildcard(1) }}.$x.>", "a.b.c.d.e", "c.b.$x.d.e", "*.*.$x.>"},
	{"a", "b.{{partition(1)}}.{{random(9)}}", "a", "b.0.8", "b.*.*"},
	{"*", "x.{{split(1,-)}}.y", "-a--b-", "x.a.b.y", "x.>"},
	{"*", "{{splitFromLeft(1,2)}}.{{SplitFromRight(1,2)}}", "12345", "12.345.123.45", ">"},
	{"*", "{{sliceFromLeft(1,2)}}.{{SliceFromRight(1,2)}}", "12345", "12.34.5.1.23.45", ">"},
	{"*", "{{left(1,2)}}.{{right(1,2)}}.{{left(1,9)}}", "12345", "12.45.12345", "*.*.*"},
}

func highest(n int) int { return n - 1 }

// Goal: each function maps as documented, and invalid mappings are rejected. Method: examples; tests/nats compares with nats-server.
func TestMap(t *testing.T) {
	for _, e := range examples {
		m, err := Parse(e.source, e.destination)
		if err != nil {
			t.Fatal(err)
		}
		if got, ok := m.Map(e.subject, highest); !ok || got != e.want || m.Filter() != e.filter {
			t.Errorf("%s: got %q in %q, want %q in %q", e.destination, got, m.Filter(), e.want, e.filter)
		}
	}
	for _, destination := range []string{
		"", "*", ">", "a..b", "a b", "$0", "$2", "{{wildcard()}}", "{{wildcard(1,1)}}", "{{left(1)}}", "{{left(1,-1)}}", "{{other(1)}}",
		"{{(1)}}", "{{wildcard}}", "{{partition(x,1)}}",
	} {
		if _, err := Parse("a.*", destination); err == nil {
			t.Errorf("%q is accepted", destination)
		}
	}
}

// Goal: no mapping panics, and none leaves its filter, on which ACLs rely. Method: fuzzing.
func FuzzMap(f *testing.F) {
	for _, e := range examples {
		f.Add(e.source, e.destination, e.subject)
	}
	f.Fuzz(func(t *testing.T, source, destination, subject string) {
		m, err := Parse(source, destination)
		if err != nil || !nats.ValidSubject(subject) {
			return
		}
		got, ok := m.Map(subject, highest)
		if len(got) > nats.MaxLineBytes || !nats.ValidFilter(m.Filter()) || ok && nats.ValidSubject(got) && !nats.Match(m.Filter(), got) {
			t.Errorf("%q is not in %q", got, m.Filter())
		}
	})
}

// Goal: a mapping makes little work and no long subject of any input. Method: each limit, and the size just within it.
func TestLimits(t *testing.T) {
	for destination, accepted := range map[string]bool{
		"a" + strings.Repeat(".$1", maxReads): true, "a" + strings.Repeat(".$1", maxReads+1): false,
		"{{partition(2" + strings.Repeat(",1", maxReads+1) + ")}}": false, "a" + strings.Repeat(".{{partition(2)}}", maxReads+1): false,
		strings.Repeat("a", nats.MaxLineBytes): true, strings.Repeat("a", nats.MaxLineBytes+1): false,
	} {
		if _, err := Parse("*", destination); (err == nil) != accepted {
			t.Errorf("%.30s… of %d bytes: %v", destination, len(destination), err)
		}
	}
	for _, c := range []struct {
		destination string
		in, out     int
	}{{"$1.$1", 2047, 4095}, {"$1.$1", 2048, 0}, {"a", 4096, 1}, {"a", 4097, 0}, {"{{sliceFromLeft(1,1)}}", 2049, 0}} {
		m, _ := Parse("*", c.destination)
		if got, ok := m.Map(strings.Repeat("x", c.in), highest); !ok || len(got) != c.out {
			t.Errorf("%+v: %d bytes", c, len(got))
		}
	}
}
