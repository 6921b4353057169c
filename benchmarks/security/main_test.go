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

// Goal: the program runs to completion, and prints its last lines. Method: tiny sizes.
func TestQuick(t *testing.T) {
	if testing.Short() {
		t.Skip("it starts four nodes")
	}
	c, out := settings{Settings: measure.Settings{Dir: t.TempDir(), Quick: true}}, &strings.Builder{}
	var err error
	if c.binary, err = os.Executable(); err == nil {
		err = run(c, out)
	}
	if got := out.String(); err != nil || strings.Contains(got, "INVALID") || !strings.Contains(got, "logins_per_s of login/OAUTHBEARER") {
		t.Errorf("%v:\n%s", err, got)
	}
}
