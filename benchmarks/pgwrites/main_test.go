//go:build integration

package main

import (
	"strings"
	"testing"

	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/tests/servers"
)

// Goal: the program runs to completion. Method: tiny sizes, where PostgreSQL is installed.
func TestQuick(t *testing.T) {
	servers.PostgresProgram(t, "initdb")
	var out strings.Builder
	err := run(settings{Settings: measure.Settings{Dir: t.TempDir(), Quick: true}}, &out)
	if t.Log(&out); err != nil || strings.Count(out.String(), "# ratio ") != 5 {
		t.Fatalf("there are not five ratios: %v", err)
	}
}
