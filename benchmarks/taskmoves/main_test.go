//go:build integration

package main

import (
	"os"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/benchmarks/measure"
)

func TestMain(m *testing.M) {
	runAsNode()
	os.Exit(m.Run())
}

// Goal: the program runs to completion and prints the figures of each part. Method: all of them, small.
func TestQuick(t *testing.T) {
	if testing.Short() {
		t.Skip("several clusters of three processes")
	}
	var out strings.Builder
	c := settings{Settings: measure.Settings{Dir: t.TempDir(), Quick: true, Repetitions: 1}, parts: "moves,restore,queries,scale"}
	if err := run(c, &out); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"killed_ms", "left_ms", "# ratio records_per_s", "# ratio p50_ms", "# ratio lines_per_s"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is missing in\n%s", want, &out)
		}
	}
}
