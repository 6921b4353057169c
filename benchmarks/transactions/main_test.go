//go:build integration

package main

import (
	"os"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/benchmarks/server/servertest"
)

// TestMain lets the test binary act as the node: nothing needs to be built.
func TestMain(m *testing.M) {
	servertest.Member()
	os.Exit(m.Run())
}

// Goal: the program runs to completion, finds every record and offset again, and prints its ratios. Method: tiny sizes.
func TestQuick(t *testing.T) {
	if testing.Short() {
		t.Skip("it starts five nodes")
	}
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	if err := run(settings{Settings: measure.Settings{Dir: t.TempDir(), Quick: true}, binary: self}, &out); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"# ratio rate_per_s " + produceWithin, "# ratio p50_ms " + roundWithin + " / ", roundInTurn + " / "} {
		if !strings.Contains(out.String(), want) || strings.Contains(out.String(), "INVALID") {
			t.Errorf("%q is missing, or a run is invalid:\n%s", want, &out)
		}
	}
}
