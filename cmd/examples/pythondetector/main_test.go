//go:build integration

package main

import (
	"os/exec"
	"strings"
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// Goal: the detector finds the outlier, and the reading that crashes it costs itself only.
// Method: the program, on a node of its own.
func TestRun(t *testing.T) {
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip("python3 is not installed")
	}
	const want = `alerts boiler {"celsius":48.5,"usual":21.5}
connect-detector-dead-letter boiler {"celsius":"broken"}
`
	var out strings.Builder
	if err := run(t.Context(), &out); err != nil || out.String() != want {
		t.Fatalf("%v\n%s", err, &out)
	}
}
