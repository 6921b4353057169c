//go:build integration && linux

package overload

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// outcome is what has become of a visitor.
type outcome string

const (
	waiting      outcome = "waiting"
	stalled      outcome = "stalled" // it has reached the point at which its habit stops it
	served       outcome = "served"
	refused      outcome = "refused"
	disconnected outcome = "disconnected"
	failed       outcome = "failed" // with an error that no limit explains
)

func outcomeOf(err error) outcome {
	switch {
	case err == nil:
		return served
	case errors.Is(err, errRefused):
		return refused
	case errors.Is(err, errDisconnected), isSocketError(err):
		return disconnected
	}
	return failed
}

// tally counts the visitors of a crowd by outcome. One that has stalled and then ended counts under both.
type tally map[outcome]int

// proof says whether a crowd has misbehaved as it should, so that no scenario passes by doing nothing.
type proof func(tally) bool

func someStalled(t tally) bool { return t[stalled] > 0 }

func allEndedSomeServed(t tally) bool { return t[waiting] == 0 && t[served] > 0 }

func allEndedSomeRefused(t tally) bool { return t[waiting] == 0 && t[refused] > 0 }

func allEndedSomeAnswered(t tally) bool { return t[waiting] == 0 && t[served]+t[refused] > 0 }

// crowd is visitors that do the same.
type crowd struct {
	name     string
	visitors []*visitor
	proof    proof
}

// tally counts the outcomes, and returns an error of each.
func (c *crowd) tally() (tally, map[outcome]error) {
	counts, examples := tally{}, map[outcome]error{}
	for _, v := range c.visitors {
		v.mu.Lock()
		result, err := v.outcome, v.err
		v.mu.Unlock()
		if v.hasStalled() {
			counts[stalled]++
		}
		if result != waiting || !v.hasStalled() {
			counts[result]++
		}
		if err != nil {
			examples[result] = err
		}
	}
	return counts, examples
}

func (c *crowd) String() string {
	counts, examples := c.tally()
	text := fmt.Sprintf("%s, %d clients: %v", c.name, len(c.visitors), counts)
	for _, result := range []outcome{refused, disconnected, failed} {
		if err := examples[result]; err != nil {
			text += fmt.Sprintf("\n  %s, for example: %.240s", result, strings.TrimPrefix(err.Error(), string(result)+": "))
		}
	}
	return text
}

var loopbackAddress = regexp.MustCompile(`127\.0\.0\.\d+:\d+`)

// warnedOf returns the addresses, with their ports, that the warnings of a log name.
func warnedOf(log string) map[string]bool {
	addresses := map[string]bool{}
	for line := range strings.Lines(log) {
		var entry struct{ Level string }
		if json.Unmarshal([]byte(line), &entry) == nil && entry.Level == "WARN" {
			for _, address := range loopbackAddress.FindAllString(line, -1) {
				addresses[address] = true
			}
		}
	}
	return addresses
}

// namedIn returns the visitors that have one of the addresses.
func (c *crowd) namedIn(addresses map[string]bool) []*visitor {
	return slices.DeleteFunc(slices.Clone(c.visitors), func(v *visitor) bool {
		return !slices.ContainsFunc(v.localAddresses(), func(address string) bool { return addresses[address] })
	})
}

// Goal: a crowd that has done nothing, or was only turned away, proves nothing. Method: crowds with made-up outcomes.
func TestCheckerOfCrowds(t *testing.T) {
	ended := func(err error) *visitor { return &visitor{outcome: outcomeOf(err), err: err} }
	reader := func(received int64) *visitor {
		v := &visitor{outcome: waiting, habit: habit{stalls: true}}
		v.received.Store(received)
		return v
	}
	for i, c := range []struct {
		proof    proof
		visitors []*visitor
		want     bool
	}{
		{someStalled, []*visitor{reader(0), reader(firstBytes)}, true},
		{someStalled, []*visitor{reader(firstBytes - 1), ended(errRefused), ended(nil)}, false},
		{allEndedSomeServed, []*visitor{ended(nil), ended(io.EOF)}, true},
		{allEndedSomeServed, []*visitor{ended(nil), reader(0)}, false},
		{allEndedSomeServed, []*visitor{ended(errRefused), ended(io.EOF)}, false},
		{allEndedSomeAnswered, []*visitor{ended(errRefused)}, true},
		{allEndedSomeAnswered, []*visitor{ended(io.EOF), ended(errors.New("syntax error"))}, false},
		{allEndedSomeAnswered, nil, false},
		{allEndedSomeRefused, []*visitor{ended(io.EOF)}, false},
	} {
		if counts, _ := (&crowd{visitors: c.visitors}).tally(); c.proof(counts) != c.want {
			t.Errorf("case %d: %v is judged wrongly", i, counts)
		}
	}
}

// Goal: only a warning with a client's own address names it. Method: lines about other ports, and of other levels.
func TestCheckerOfLog(t *testing.T) {
	c := crowd{visitors: []*visitor{{addresses: []string{"127.0.0.1:4100"}}}}
	for line, want := range map[string]int{
		`{"level":"WARN","msg":"client cut off","remote":"127.0.0.1:4100"}`:  1,
		`{"level":"WARN","msg":"client cut off","remote":"127.0.0.1:41000"}`: 0,
		`{"level":"WARN","msg":"client cut off","client":"127.0.0.1"}`:       0,
		`{"level":"INFO","msg":"connected","remote":"127.0.0.1:4100"}`:       0,
	} {
		if got := len(c.namedIn(warnedOf(line))); got != want {
			t.Errorf("%s names %d clients, want %d", line, got, want)
		}
	}
}
