//go:build integration

package main

import (
	"strings"
	"testing"

	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/kafkaserver"
)

// Goal: every part runs to its result. Method: tiny sizes.
func TestQuick(t *testing.T) {
	for part, version := range map[string]string{"kafka": "4.4.0", "connect": "4.4.0", "mirrormaker": mirrorMakerVersion} {
		_, err := kafkaserver.Jars(part, version)
		kafkaserver.Require(t, err)
	}
	defer harness.Remove()
	var out strings.Builder
	err := run(settings{Settings: measure.Settings{Dir: t.TempDir(), Quick: true}, parts: allParts, binary: harness.Binary(t)}, &out)
	for _, want := range []string{ours + " / " + theirs + " = ", "p99_ms of lag = ", "connections of many = ", "stall_s of promotion = "} {
		if err != nil || !strings.Contains(out.String(), want) {
			t.Fatalf("%q is missing: %v\n%s", want, err, &out)
		}
	}
	t.Log(&out)
}
