//go:build integration

package main

import (
	"os"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/tests/harness"
)

// Goal: both parts run through on Millstream, and Kafka is left out with the reason where it is not installed. Method: tiny sizes.
func TestQuick(t *testing.T) {
	if _, err := measure.CPU(os.Getpid()); err != nil {
		t.Skip(err)
	}
	t.Setenv("FOREIGN_CLIENTS", "")
	t.Setenv("KAFKA_ADDRESS", "")
	defer harness.Remove()
	var out strings.Builder
	if err := run(settings{Settings: measure.Settings{Dir: t.TempDir(), Quick: true}, binary: harness.Binary(t)}, &out); err != nil {
		t.Fatalf("%v\n%s", err, &out)
	}
	for _, want := range []string{
		`"staying_revoked":0,"subject":"join/millstream"`, `"subject":"share/16KB/millstream"`, `"subject":"share/1MB/millstream"`,
		"# join/apache-kafka: left out: no Apache Kafka here",
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is missing in\n%s", want, &out)
		}
	}
}
