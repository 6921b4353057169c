//go:build integration

package main

import (
	"strings"
	"testing"

	"github.com/millstream-io/millstream/benchmarks/measure"
)

// Goal: the program runs to completion, and statements and topologies have the same results. Method: tiny sizes.
func TestQuick(t *testing.T) {
	var out strings.Builder
	if err := run(settings{Settings: measure.Settings{Dir: t.TempDir(), Quick: true}}, &out); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"# ratio records_per_s filter/sql", "# ratio records_per_s fraud/sql", "# first_row_ms of push"} {
		if !strings.Contains(out.String(), want) || strings.Contains(out.String(), "INVALID") {
			t.Errorf("%q is missing, or a run is invalid:\n%s", want, &out)
		}
	}
}
