//go:build integration

package main

import (
	"os"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/servers"
)

// Goal: the program runs to completion, so every Nexmark query runs as a view and has as many rows as its SELECT. Method: tiny
// sizes, without Flink.
func TestQuick(t *testing.T) {
	servers.PostgresProgram(t, "initdb")
	if _, err := measure.CPU(os.Getpid()); err != nil {
		t.Skip(err)
	}
	defer harness.Remove()
	var out strings.Builder
	err := run(settings{Settings: measure.Settings{Dir: t.TempDir(), Quick: true}, only: ".*", binary: harness.Binary(t)}, &out)
	if t.Log(&out); err != nil || !strings.Contains(out.String(), "millstream/q22") || !strings.Contains(out.String(), "freshness") {
		t.Fatalf("figures are missing: %v", err)
	}
}
