//go:build integration

package main

import (
	"os"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/benchmarks/measure"
)

// The program runs to completion with tiny sizes and prints its ratios: those to Kafka Streams if it is installed.
func TestQuick(t *testing.T) {
	if _, err := measure.ResidentMemory(os.Getpid()); err != nil {
		t.Skip(err)
	}
	if testing.Short() {
		t.Skip("it builds two programs")
	}
	var out strings.Builder
	if err := run(settings{Settings: measure.Settings{Dir: t.TempDir(), Quick: true}, parts: allParts}, &out); err != nil {
		t.Fatalf("%v\n%s", err, &out)
	}
	wanted := []string{"# ratio lines_per_s " + onServer + " / " + inNode + " = "}
	if !strings.Contains(out.String(), "# left out: ") {
		wanted = append(wanted, "# ratio lines_per_cpu_s "+onKafka+" / "+streams+" = ",
			"# ratio resident_mb "+onKafkaExact+" / "+streamsExact+" = ")
	}
	for _, want := range wanted {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is missing in\n%s", want, &out)
		}
	}
}
