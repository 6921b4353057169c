//go:build integration

package main

import (
	"strings"
	"testing"

	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/tests/harness"
)

// Goal: all subjects compute the right totals, and the ratios are printed. Method: one small repetition.
func TestPythonQuick(t *testing.T) {
	if err := installed(); err != nil {
		t.Skip(err)
	}
	defer harness.Remove()
	var out strings.Builder
	c := settings{Settings: measure.Settings{Dir: t.TempDir(), Quick: true}, root: harness.Root(), binary: harness.Binary(t)}
	if err := run(c, &out); err != nil {
		t.Fatal(err)
	}
	if n := strings.Count(out.String(), "# ratio "); n != 6 {
		t.Errorf("%d ratios in\n%s", n, &out)
	}
}
