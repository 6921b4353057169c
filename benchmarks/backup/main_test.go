//go:build integration

package main

import (
	"strings"
	"testing"

	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/servers"
)

// Goal: every part runs to its result. Method: tiny sizes, with the program as its own baseline.
func TestQuick(t *testing.T) {
	servers.Find(t, "weed")
	defer harness.Remove()
	var out strings.Builder
	binary := harness.Binary(t)
	err := run(settings{Settings: measure.Settings{Dir: t.TempDir(), Quick: true}, parts: allParts, binary: binary, baseline: binary}, &out)
	for _, want := range []string{"local/encrypted / local/baseline = ", "tiered/baseline = ", "of resume/plain = ", "memory/1x = "} {
		if err != nil || !strings.Contains(out.String(), want) {
			t.Fatalf("%q is missing: %v\n%s", want, err, &out)
		}
	}
}
