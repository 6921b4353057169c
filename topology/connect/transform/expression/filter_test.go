package expression

import (
	"errors"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// Goal: a filter that is too large or costs too much ends its search, and a plain one never does. Method: each is compiled and run
// over many records, of which it has to match all or be stopped.
func TestFilterBudget(t *testing.T) {
	small, large := `{"n":1,"tags":["a","b"]}`, strings.Repeat("a", 1<<20)
	for _, c := range []struct {
		source, value string
		records       int
		stopped       bool
	}{
		{`value.n == 1 && "b" in value.tags && key matches "^\\w{1,20}$"`, small, 50_000, false},
		{`value contains "a" && value matches "^a"`, large, 40, false},
		{`value == nil || len(value) > 0`, strings.Repeat("[", 1<<16), 1, false},
		{strings.Repeat(" ", maxLength) + "true", small, 1, true},
		{strings.Repeat("!", maxNodes+2) + "true", small, 1, true},
		{`key matches "` + strings.Repeat("a{1000}", 11) + `"`, small, 1, true},
		{`value matches "[ab]{1000}c"`, large, 1, true},
		{`len(1..900000) > 0`, small, 1, true},
		{`all(1..5000, # > 0)`, small, 1, false},
		{`all(1..5000, # > 0)`, small, 100, true},
		{`len(reduce(1..40, #acc + #acc, "a")) > 0`, small, 1, true},
	} {
		match, err := Filter(c.source)
		wanted := true
		for i := 0; i < c.records && err == nil && wanted; i++ {
			wanted, err = match(&connect.Record{Key: data.Bytes([]byte("k")), Value: data.Bytes([]byte(c.value))})
		}
		if errors.Is(err, fault.InvalidRequest) != c.stopped || !c.stopped && !wanted {
			t.Errorf("%.60s over %d records: %t, %v", c.source, c.records, wanted, err)
		}
	}
}

// Goal: text is charged by the budget alone, so a large record can be searched as a whole. Method: expressions that copy two megabytes.
func TestFilterOfLargeText(t *testing.T) {
	value := []byte(`{"a":"` + strings.Repeat("a", 2<<20) + `b"}`)
	for _, source := range []string{`toJSON(value) contains "ab"`, `(value.a + value.a) endsWith "ab"`, `len(toBase64(value.a)) > 0`} {
		match, err := Filter(source)
		if err != nil {
			t.Fatal(err)
		}
		if found, err := match(&connect.Record{Value: data.Value{Tree: value}}); err != nil || !found {
			t.Errorf("%s: %t, %v", source, found, err)
		}
	}
}
