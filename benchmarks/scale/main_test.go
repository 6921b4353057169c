//go:build integration

package main

import (
	"io"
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

// Every part runs to completion with tiny sizes, loses nothing and prints its metrics.
func TestQuick(t *testing.T) {
	if _, err := measure.ProcessIO(os.Getpid()); err != nil {
		t.Skip(err)
	}
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	for part, want := range map[string]string{
		"partitions": "# growth p50_ms of partitions/a record to a waiting reader: ",
		"clients":    "# growth took_ms of clients/all read one tail: ",
		"bytes":      "# growth took_ms of bytes/retention: ",
		"copy":       " with 20000 records a second: ",
		"large":      "extrapolated in a straight line, not measured: ",
	} {
		t.Run(part, func(t *testing.T) {
			t.Parallel()
			var out strings.Builder
			err := run(settings{Settings: measure.Settings{Dir: t.TempDir(), Quick: true}, parts: part, binary: self}, &out)
			if err != nil || !strings.Contains(out.String(), want) {
				t.Errorf("%v; want %q in:\n%s", err, want, out.String())
			}
		})
	}
	if err := run(settings{parts: "partition"}, io.Discard); err == nil {
		t.Error("a part that there is not has run")
	}
}

// Goal: a cost is named where it grows faster than its work, and only there. Method: made-up figures.
func TestWhatGrowsFasterIsNamed(t *testing.T) {
	var out strings.Builder
	c, g := settings{clients: 100}, &growth{out: measure.NewResults(&out, "", t.TempDir())}
	for size, cost := range map[int]float64{10: 3, 100: 30} {
		at := &trial{growth: g, part: "clients", size: size}
		at.add("all", moreWork, map[string]float64{"took_ms": cost}, nil)
		at.add("one", sameWork, map[string]float64{"took_ms": cost}, nil)
	}
	g.conclude(c)
	if want := ": took_ms of clients/one (10.00)\n"; !strings.HasSuffix(out.String(), want) {
		t.Errorf("want %q at the end of:\n%s", want, out.String())
	}
}
