//go:build integration

package main

import (
	"os"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/benchmarks/measure"
)

// Goal: the program runs to completion, and the job counts every record. Method: tiny sizes.
func TestQuick(t *testing.T) {
	if _, err := measure.AnonymousMemory(os.Getpid()); err != nil {
		t.Skip(err)
	}
	t.Chdir("../..") // the server is built from the module's folder
	var out strings.Builder
	if err := run(settings{Settings: measure.Settings{Dir: t.TempDir(), Quick: true}}, &out); err != nil {
		t.Fatalf("%v\n%s", err, &out)
	}
	wanted := []string{"# the join adds ", "# ratio most_anon_mb ", "# added_cpu_percent of "}
	if !strings.Contains(out.String(), "# left out: ") {
		wanted = append(wanted, `{"counted_records":600,"repetition":0,"subject":"600 stored/job"}`)
	}
	for _, want := range wanted {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is missing in\n%s", want, &out)
		}
	}
}
