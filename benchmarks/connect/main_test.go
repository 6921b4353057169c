//go:build integration

package main

import (
	"os"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/cmd/millstream/cli"
	"github.com/millstream-io/millstream/cmd/millstream/plugins"
)

// TestMain lets the test binary act as the node, with its connectors: nothing needs to be built.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "server" {
		os.Exit(cli.Main(cli.Process{Args: os.Args, Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr, Connect: plugins.All()}))
	}
	os.Exit(m.Run())
}

// Goal: the program runs to completion. Method: tiny sizes; Apache Kafka Connect takes part if it is installed.
func TestQuick(t *testing.T) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := measure.ResidentMemory(os.Getpid()); err != nil {
		t.Skip(err)
	}
	var out strings.Builder
	err = run(settings{Settings: measure.Settings{Dir: t.TempDir(), Quick: true}, binary: self}, &out)
	if t.Log(&out); err != nil {
		t.Fatal(err)
	}
	for _, way := range []string{inward, outward} {
		want := "# ratio records_per_cpu_s " + way + "/" + ours + " / " + way + "/" + withBroker + " = "
		if strings.Contains(out.String(), "# left out: ") {
			want = `"` + way + "/" + ours + `"`
		}
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is missing", want)
		}
	}
}
