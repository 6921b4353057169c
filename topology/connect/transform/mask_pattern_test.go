package transform_test

import (
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/tests/integration"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
	"github.com/millstream-io/millstream/topology/connect/transform"
)

// Goal: personal data is found in the forms that it has in logs, and what only looks like it stays. Method: a table; "" is unchanged.
func TestMaskPattern(t *testing.T) {
	chain := chainOf(t, "MaskPattern")
	for in, want := range map[string]string{
		"1.2.3.95":                             "1.2.3.XXX",
		"ip_10.0.0.1:80, 010.000.000.255.":     "ip_10.0.0.XXX:80, 010.000.000.XXX.",
		"10.0.0.1.443 > ::ffff:10.0.0.2":       "10.0.0.XXX.443 > ::ffff:10.0.0.XXX",
		"[2001:db8:7:1::9]:80":                 "[2001:db8:7::XXXX]:80",
		"source:2001:DB8::1: refused":          "source:2001:db8:0::XXXX: refused",
		"2001:db8:1:2:3:4:5:6:443":             "2001:db8:1::XXXX:443",
		"To: 'zoë.o'neil+x@mail.example.org'.": "To: 'XXX@mail.example.org'.",
		"4111111111111111":                     "XXXXXXXXXXXX1111",
		"no. 7 4111 1111 1111 1111 12/29":      "no. 7 XXXX XXXX XXXX 1111 12/29",
		"3782-822463-10005":                    "XXXX-XXXXXX-X0005",
		"4111111111111111@example.org":         "XXX",
		"4111111111111111 6b8eba43-5517-4221-4453-411664a0dcc8 4111-1111-1111-1111": "XXXXXXXXXXXX1111 " +
			"6b8eba43-5517-4221-4453-411664a0dcc8 XXXX-XXXX-XXXX-1111",
		"4111111111111111b7550b5fd6ddbb21 4111111111111111 face4111111111111111": "4111111111111111b7550b5fd6ddbb21 " +
			"XXXXXXXXXXXX1111 faceXXXXXXXXXXXX1111",
		"4111111111111111D25122010000000000000F": "XXXXXXXXXXXX1111D25122010000000000000F",
		"4111111111111111D25122010000000F":       "XXXXXXXXXXXX1111D25122010000000F",
		"4111111111111111AB0000000000012345":     "XXXXXXXXXXXX1111AB0000000000012345",

		"1.2.3 1.2.3.256 1234.1.1.1 12:30:45 std::vector Face::add aa:bb:cc:dd:ee:01": "",
		"sig%3D4111111111111111b7550b5fd6ddbb21":                                      "",
		"4111111111111112 1700000000004 @ada a@b 2024-02-29T10:00:00Z ::":             "",
	} {
		if want == "" {
			want = in
		}
		if got := applied(chain, data.Text(in)); got != `"`+want+`"` {
			t.Errorf("%s: %s, want %s", in, got, want)
		}
	}
}

// Goal: a number that is masked as a card is a warning, unless the user has named its field.
func TestMaskedNumberWarns(t *testing.T) {
	for _, c := range []struct {
		text, fields string
		warns        bool
	}{
		{"0.4111111111111111", "", true}, {"-4111111111111111.50", "", true}, {"0.4111111111111111", "n", false},
		{"0.4111111111111112", "", false}, {"4111 1111 1111 1111", "", false}, {"no.4111111111111111", "", false},
		{"123456789", "", false}, {"4111111111111111", "", true}, {"-4111111111111111", "", true}, {"4111111111111111", "n", false},
	} {
		chain, problems := transform.NewChain(connect.Config{
			"transforms": "m", "transforms.m.type": "MaskPattern$Value", "transforms.m.fields": c.fields,
			"transforms.m.patterns": "card", "transforms.m.regex": `^\d{9}$`,
		}, transform.BuiltIn())
		_, err := chain.Apply(&connect.Record{Value: data.Value{Tree: data.Object{{Name: "n", Value: c.text}}}})
		if warnings := chain.TakeWarnings(); len(warnings) > 0 != c.warns || err != nil || problems != nil {
			t.Errorf("%+v: %q, %v, %v", c, warnings, err, problems)
		}
	}
}

// Goal: a mask that leaves a JSON column invalid is a warning.
func TestMaskedJSONWarns(t *testing.T) {
	for text, warns := range map[string]bool{`{"n":4111111111111111}`: true, `{"n":"4111111111111111"}`: false} {
		chain, v := chainOf(t, "MaskPattern"), data.Value{Schema: &data.Schema{Type: data.TypeString, Name: data.NameJSON}, Tree: text}
		if got, warnings := applied(chain, v), chain.TakeWarnings(); len(warnings) > 0 != warns {
			t.Errorf("%s: %s with %q", text, got, warnings)
		}
	}
}

// Goal: the settings choose what is masked, where and how. Method: a table on one nested value; the hash beside the standard library's.
func TestMaskPatternSettings(t *testing.T) {
	integration.Slow(t)
	mac := hmac.New(sha256.New, []byte("k"))
	mac.Write([]byte("a@b.c"))
	hash := fmt.Sprintf("%x", mac.Sum(nil)[:16])
	v := parsed(t, `{"a":["a@b.c 1.2.3.4",5],"b":{"c":"id=12 a@b.c"}}`)
	for settings, want := range map[string]string{
		"patterns=IP":                         `{"a":["a@b.c 1.2.3.XXX",5],"b":{"c":"id=12 a@b.c"}}`,
		"fields=b,nowhere":                    `{"a":["a@b.c 1.2.3.4",5],"b":{"c":"id=12 XXX@b.c"}}`,
		`regex=(id=)\d+|z* ; replacement=$1#`: `{"a":["a@b.c 1.2.3.4",5],"b":{"c":"id=# a@b.c"}}`,
		"patterns=email ; hash.key=k":         `{"a":["` + hash + ` 1.2.3.4",5],"b":{"c":"id=12 ` + hash + `"}}`,
	} {
		if got := applied(chainOf(t, "MaskPattern ; "+settings), v); got != want {
			t.Errorf("%s: %s, want %s", settings, got, want)
		}
	}
	if got := applied(chainOf(t, "MaskPattern || Cast ; spec=string"), data.Bytes([]byte("1.2.3.4"))); got != `"MS4yLjMuWFhY"` {
		t.Errorf("text in bytes: %s", got)
	}
	for _, settings := range []string{"regex=a", "regex=a{999} ; replacement=" + strings.Repeat("$0", 99)} {
		if got := applied(chainOf(t, "MaskPattern ; "+settings), data.Text(strings.Repeat("a", 300_000))); !strings.Contains(got, "too often") {
			t.Errorf("%.30s: %.100s", settings, got)
		}
	}
}

// Goal: whatever surrounds personal data, it does not stay. Method: seeded noise of the characters that the patterns look for, with an
// address of each kind and a card between spaces.
func TestMaskPatternAmidNoise(t *testing.T) {
	chain, random := chainOf(t, "MaskPattern"), rand.New(rand.NewPCG(3, 4))
	noise := func() (s string) {
		for range random.IntN(24) {
			s += []string{"1", "4", "25", ".", ":", "::", "@", "a", "x", " ", "-", "é", "\xff"}[random.IntN(13)]
		}
		return s
	}
	for i := range 20_000 {
		secret := []string{"10.20.30.177", "2001:db8::77f", "grace@example.org", "5555 5555 5555 4444"}[i%4]
		in := noise() + " " + secret + " " + noise()
		if got := applied(chain, data.Text(in)); got[0] != '"' || strings.Contains(got, secret) || strings.Contains(got, "5555 5555") {
			t.Fatalf("%q: %s", in, got)
		}
	}
}

// Goal: bytes that are no text are masked or warned of, in a source and in a sink, and the remedies end the warning.
func TestMaskPatternOnBinaryData(t *testing.T) {
	const encoded = "/2FAYi5vcmc="
	for _, b := range []any{[]byte("\xffa@b.org"), encoded} {
		for line, want := range map[string]struct{ masks, warns bool }{
			"MaskPattern":                                      {false, true},
			`MaskPattern ; regex=\w.*`:                         {false, true},
			"MaskPattern ; regex=.{4,}":                        {false, true},
			"MaskPattern ; fields=t":                           {false, false},
			"MaskPattern ; regex=.+ ; fields=b || MaskPattern": {true, false},
			"ReplaceField ; exclude=b || MaskPattern":          {true, false},
		} {
			r := connect.Record{
				Topic: "t", Value: data.Value{Tree: data.Object{{Name: "b", Value: b}, {Name: "t", Value: ""}}},
				Headers: []record.Header{{Key: change.HeaderTypes, Value: []byte(`{"b":"bytes"}`)}},
			}
			chain := chainOf(t, line)
			_, err := chain.Apply(&r)
			got, warnings := string(data.AppendJSON(nil, r.Value)), strings.Join(chain.TakeWarnings(), "")
			if err != nil || strings.Contains(got, encoded) == want.masks || strings.Contains(warnings, `field "b" has bytes`) != want.warns {
				t.Errorf("%s on %T: got %s with %q, %v", line, b, got, warnings, err)
			}
		}
	}
}
