//go:build integration

package main

import (
	"strings"
	"testing"

	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/servers"
)

// Goal: every part runs to its result. Method: tiny sizes.
func TestQuick(t *testing.T) {
	servers.Find(t, "weed")
	defer harness.Remove()
	var out strings.Builder
	err := run(settings{Settings: measure.Settings{Dir: t.TempDir(), Quick: true}, parts: allParts, binary: harness.Binary(t)}, &out)
	for _, want := range []string{"scan/30ms / gets/30ms = ", "produce/tiered / produce/local = ", "took_s of move = ", "memory/1x = "} {
		if err != nil || !strings.Contains(out.String(), want) {
			t.Fatalf("%q is missing: %v\n%s", want, err, &out)
		}
	}
}
