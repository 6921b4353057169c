package transform_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
	"github.com/millstream-io/millstream/topology/connect/transform"
)

func warnsOfNumber(t *testing.T, line string, v data.Value) bool {
	t.Helper()
	chain := chainOf(t, line)
	if _, err := chain.Apply(&connect.Record{Value: v}); err != nil {
		t.Fatal(err)
	}
	return strings.Contains(strings.Join(chain.TakeWarnings(), "\n"), "masks only text")
}

// Goal: a number that would be masked as text is a warning, and the warning's remedies end it. Method: a table.
func TestUnmaskedNumbers(t *testing.T) {
	const card = `{"n":4111111111111111,"s":""}`
	for _, c := range []struct {
		line, value string
		warns       bool
	}{
		{"MaskPattern", card, true},
		{"MaskPattern ; fields=n", card, true},
		{"MaskPattern", `4111111111111111`, true},
		{"MaskPattern", `{"a":[{"n":4111111111111111.00}]}`, true},
		{"MaskPattern", `{"n":4.111111111111111e15}`, true},
		{"MaskPattern", `{"op":"c","after":` + card + `}`, true},
		{"MaskPattern", `{"op":"d","before":` + card + `}`, true},
		{"Cast ; spec=n:string || MaskPattern ; fields=n", `{"n":4111111111111111.0}`, true},
		{"Cast ; spec=n:int64 || Cast ; spec=n:string || MaskPattern ; fields=n", `{"n":4111111111111111.0}`, false},
		{"MaskField ; fields=n || MaskPattern", `{"n":[4111111111111111]}`, false},
		{`MaskPattern ; regex=\d{9}`, `{"n":123456789}`, true},
		{`MaskPattern ; regex=\d{4} ; fields=n`, `{"n":123456789}`, true},
		{`MaskPattern ; regex=.+ ; fields=n`, `{"n":-1.5}`, true},
		{`MaskPattern ; regex=\d{4}`, `{"n":123456789}`, false},
		{"MaskPattern", `{"n":4111111111111112,"at":1799415397000,"x":0.4111111111111111}`, false},
		{"MaskPattern", `{"op":"c","after":{},"source":{"lsn":4111111111111111}}`, false},
		{"MaskPattern ; patterns=ip,email", card, false},
		{"MaskPattern ; fields=s", card, false},
		{"Cast ; spec=n:string || MaskPattern ; fields=n", card, false},
		{"ReplaceField ; exclude=n || MaskPattern", card, false},
	} {
		if got := warnsOfNumber(t, c.line, parsed(t, c.value)); got != c.warns {
			t.Errorf("%s of %s: warns is %v", c.line, c.value, got)
		}
	}
}

// Goal: unmasked.fields accepts only the fields that it lists.
func TestAcceptedNumbers(t *testing.T) {
	settings := settingsOf("MaskPattern")
	settings[transform.UnmaskedKey] = "order.n"
	chain, _ := transform.NewChain(settings, transform.BuiltIn())
	applied(chain, parsed(t, `{"order":{"n":4111111111111111},"cards":[{"n":4111111111111111}]}`))
	if got := chain.TakeWarnings(); len(got) != 1 || !strings.Contains(got[0], `field "cards.n"`) {
		t.Errorf("%q", got)
	}
}

// Goal: keys that are data give a few warnings, which one entry accepts.
func TestNumbersBelowManyKeys(t *testing.T) {
	for unmasked, want := range map[string]int{"": 4, "*.id": 0} {
		settings := settingsOf("MaskPattern")
		settings[transform.UnmaskedKey] = unmasked
		chain, _ := transform.NewChain(settings, transform.BuiltIn())
		for user := range 20 {
			applied(chain, parsed(t, fmt.Sprintf(`{"users":{"u%d":{"id":4111111111111111}}}`, user)))
		}
		if got := chain.TakeWarnings(); len(got) != want || want > 0 && !strings.Contains(got[0], `field "*.id"`) {
			t.Errorf("unmasked.fields=%s: %q", unmasked, got)
		}
	}
}

// Goal: a captured timestamp is no card, although the microseconds of 2100 begin with a 4.
func TestTimeIsNoUnmaskedNumber(t *testing.T) {
	for name, warns := range map[string]bool{"": true, data.NameMicroTimestamp: false} {
		v := data.Value{Schema: &data.Schema{Type: data.TypeInt64, Name: name}, Tree: int64(4111111111111111)}
		if got := warnsOfNumber(t, "MaskPattern", v); got != warns {
			t.Errorf("%q: warns is %v", name, got)
		}
	}
}
