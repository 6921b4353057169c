//go:build integration

package main

import (
	"strings"
	"testing"

	"github.com/millstream-io/millstream/benchmarks/measure"
)

// Goal: the program runs to completion with correct replies, and prints its ratio. Method: tiny sizes.
func TestQuick(t *testing.T) {
	var out strings.Builder
	if err := run(settings{Settings: measure.Settings{Dir: t.TempDir(), Quick: true}, nodes: 1}, &out); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(out.String(), "# ratio p50_ms call / produce") {
		t.Errorf("no ratio in:\n%s", &out)
	}
}
