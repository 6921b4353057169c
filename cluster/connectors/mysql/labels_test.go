package mysql

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// Goal: any labels are read back from a column's type. Method: quote them as the catalog does, with seeded and fuzzed text.
func FuzzEnumLabels(f *testing.F) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 100 {
		text := make([]byte, r.IntN(8))
		for i := range text {
			text[i] = "n',)\\\n|"[r.IntN(7)]
		}
		f.Add(string(text))
	}
	quoted := strings.NewReplacer("|", "','", "'", "''", `\`, `\\`, "\n", `\n`, "\r", `\r`, "\x00", `\0`)
	f.Fuzz(func(t *testing.T, labels string) {
		enumLabels("enum('" + labels)
		if got := enumLabels("enum('" + quoted.Replace(labels) + "')"); !slices.Equal(got, strings.Split(labels, "|")) {
			t.Errorf("%q is read as %q", labels, got)
		}
	})
}
