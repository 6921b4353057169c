//go:build integration

package main

import (
	"os"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/benchmarks/measure"
)

// Goal: every part runs to completion, and its states add up. Method: tiny sizes.
func TestQuick(t *testing.T) {
	if _, err := measure.AnonymousMemory(os.Getpid()); err != nil {
		t.Skip(err)
	}
	var out strings.Builder
	err := run(settings{Settings: measure.Settings{Dir: t.TempDir(), Quick: true}, parts: allParts}, &out)
	if err != nil || !strings.Contains(out.String(), "# ratio idle_anon_mb ") {
		t.Fatalf("%v\n%s", err, &out)
	}
}
