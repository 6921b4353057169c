//go:build integration

package main

import (
	"os"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/benchmarks/server/servertest"
)

// TestMain lets the test binary act as the nodes: nothing needs to be built.
func TestMain(m *testing.M) {
	servertest.Member()
	os.Exit(m.Run())
}

// Goal: the program runs to completion and prints all of its metrics. Method: one round of each.
func TestQuick(t *testing.T) {
	if testing.Short() {
		t.Skip("three processes, killed in turns")
	}
	if _, err := measure.CPU(os.Getpid()); err != nil {
		t.Skip(err)
	}
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	if err := run(settings{Settings: measure.Settings{Dir: t.TempDir(), Quick: true}, binary: self}, &out); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"# cpu_percent of idle, 17 partitions = ", "# p50_ms of killed/millstream = ", "# p50_ms of handed on/millstream = ",
		`"subject":"frozen/millstream"`, `"subject":"killed/franz-go"`, `"subject":"frozen/franz-go, short timeouts"`,
		"# most_ms of stopped/franz-go = ", "# mb_per_s of a follower catches up = ", "# ratio p99_ms writer, during a move",
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is missing in\n%s", want, &out)
		}
	}
}
