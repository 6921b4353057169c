package dbtype

import (
	"encoding/json"
	"math/rand/v2"
	"net/netip"
	"strings"
	"testing"
)

var samples = []*Rules{
	nil, {Class: Char, Length: 3}, {Class: CIText}, {Class: Money}, {Class: Inet}, {Class: CIDR}, {Class: UUID},
	{Class: Enum, Labels: []string{"b", "a"}}, {Class: MySQLEnum, Labels: []string{"b", "a"}, Collation: MySQLCollation("utf8mb4_general_ci")},
	{Collation: MySQLCollation("utf8mb4_bin")}, {Collation: MySQLCollation("utf8mb4_0900_ai_ci")},
	{Collation: MySQLCollation("utf8mb4_unicode_ci")},
}

func checkKeys(t *testing.T, a, b string) {
	a, b = strings.ToValidUTF8(a, "?"), strings.ToValidUTF8(b, "?")
	for _, r := range samples {
		if (r.Key(a) == r.Key(b)) != (r.Canonical(a) == r.Canonical(b)) || r.Key(r.Canonical(a)) != r.Key(a) || r.Key(r.Printed(a)) != r.Key(a) {
			t.Errorf("%+v: the keys and canonical forms of %q and %q disagree", r, a, b)
		}
	}
	padded := &Rules{Collation: MySQLCollation("utf8mb4_bin")}
	if strings.Compare(padded.Key(a), padded.Key(b)) != strings.Compare(a+strings.Repeat(" ", len(b)), b+strings.Repeat(" ", len(a))) {
		t.Errorf("%q and %q are not ordered as if padded", a, b)
	}
}

// Goal: hashing and sorting agree, and parsers read what is printed. Method: random values.
func TestKeysAndParsers(t *testing.T) {
	r, pieces := rand.New(rand.NewPCG(1, 2)), []string{"", "a", "A", "b", " ", "\t", "\x01", "é", "ß", "1", ".0", "/8", "::", "$", "-"}
	text := func() (s string) {
		for range r.IntN(4) {
			s += pieces[r.IntN(len(pieces))]
		}
		return s
	}
	for range 5000 {
		checkKeys(t, text(), text())
		cents := int64(r.Uint64()) >> r.IntN(64)
		if got, err := ParseMoney(FormatMoney(cents)); got != cents || err != nil {
			t.Fatalf("%d cents are read back as %d: %v", cents, got, err)
		}
		var b [16]byte
		b[r.IntN(16)], b[r.IntN(16)] = byte(r.Uint32()), byte(r.Uint32())
		p := netip.PrefixFrom(netip.AddrFrom16(b), r.IntN(129))
		if got, err := ParseAddress(FormatAddress(p, Inet), Inet); got != p || err != nil {
			t.Fatalf("%v is read back as %v: %v", p, got, err)
		}
	}
}

// Goal: the same for any text. Method: fuzzing.
func FuzzKeys(f *testing.F) {
	f.Add("10.1/16", "($1,000.005)")
	f.Fuzz(checkKeys)
}

// Goal: what is stored does not change. Method: read rules from their JSON, and compare their keys with recorded ones.
func TestStoredForms(t *testing.T) {
	for _, c := range []struct{ rules, value, canonical, key string }{
		{`{"class":"char","length":3}`, "a  ", "a", "a"},
		{`{"class":"citext","collation":{"ascii_case":true}}`, "AÉ", "aÉ", "aÉ"},
		{`{"class":"enum","labels":["b","a"]}`, "a", "a", "\x00\x00\x00\x02"},
		{`{"class":"enum","labels":["b","a"]}`, "new", "new", "\xffnew"},
		{`{"class":"money"}`, ".01", "$0.01", "\x00\x80\x00\x00\x00\x00\x00\x00\x01"},
		{`{"class":"inet"}`, "1.2.3.4/8", "1.2.3.4/8", " \x01\x00\x00\x00\x08\x01\x02\x03\x04"},
		{`{"collation":{"fold":"uca","pad_space":true}}`, "é _ ", "E _", "O \x03! \x02"},
	} {
		var r Rules
		if err := json.Unmarshal([]byte(c.rules), &r); err != nil || r.Canonical(c.value) != c.canonical || r.Key(c.value) != c.key {
			t.Errorf("%s: got %q and %q, %v", c.rules, r.Canonical(c.value), r.Key(c.value), err)
		}
	}
}
