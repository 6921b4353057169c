package meta

import (
	"strings"
	"testing"
)

// Goal: exactly the sources that could copy a message for ever, or that nats-server takes for a cycle, are rejected. Method: streams
// a, b and c, each with its own subjects, are created in turn; only the last may fail.
func TestCyclesOfSources(t *testing.T) {
	const mapped = `"transforms":[{"source":"a.>","destination":"b.>"}]`
	for _, c := range []struct {
		sources [3]string
		cycle   bool
	}{
		{[3]string{`{"name":"b"}`, `{"name":"c"}`, `{"name":"a"}`}, true},
		{[3]string{`{"name":"b"},{"name":"c"}`, `{"name":"c"}`, `{"name":"d"}`}, false},
		{[3]string{`{"name":"c","filter":"c.>"}`, `{"name":"d"}`, `{"name":"a","filter":"a.>"}`}, false},
		{[3]string{`{"name":"c","filter":"a.x"}`, `{"name":"d"}`, `{"name":"a","filter":"b.>"}`}, true},
		{[3]string{`{"name":"c","filter":"x.>"}`, `{"name":"d"}`, `{"name":"a","filter":"x.y"}`}, true},
		{[3]string{`{"name":"c","filter":"c.>"}`, `{"name":"a",` + mapped + `}`, `{"name":"b","filter":"b.>"}`}, true},
	} {
		m := afterChanges()
		for i, name := range []string{"a", "b", "c"} {
			command, err := createStream(name, `"sources":[`+c.sources[i]+`]`)(m.Table())
			if err == nil {
				err = m.apply(command.stored, uint64(11+i))
			}
			if want := c.cycle && i == 2; (err != nil) != want || want && !strings.Contains(err.Error(), "detected cycle") {
				t.Errorf("%s, at %s: %v", c.sources, name, err)
			}
		}
	}
}
