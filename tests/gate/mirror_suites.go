package main

import (
	"fmt"
	"slices"
)

// mirrorSuites judge mirrors against Apache Kafka. The tests of a step share its start.
func mirrorSuites(z *sizes) []step {
	const folders = "cluster/mirror cluster/connectors/kafka/... cluster/worker/... cluster/internal/mirrorstatus cluster/broker " +
		"tests/mirror/... tests/kafkaserver "
	kafka := []string{"kcat", "javac", "mvn", "clients/kafka/4.4.0"}
	part := func(name string, seconds int, more string, needs []string, words ...string) step {
		return suite("mirror/"+name, seconds, folders+more, slices.Concat(kafka, needs), goTest{
			packages: "./tests/mirror", run: names(words...), flags: []string{"-parallel=6"},
			args: []string{fmt.Sprint("-seed=", z.seed), "-rounds=" + z.count("MIRROR_KILLS", 1, 10)},
		})
	}
	return []step{
		part("copies", 70, "partition", nil, "Copy", "Follows"),
		part("failures", 90, "", nil, "Failure", "Source", "Promote"),
		part("kills", 180, "partition cluster/internal/relay", nil, "Kills", "Frozen"),
		part("java", 120, "", []string{"clients/java/4.4.0"}, "Java"),
		part("runbooks", 70, "docs/start/from-kafka.md docs/operate/second-site.md cmd/millstream/cli",
			[]string{"clients/tools/4.4.0"}, "Runbook"),
		part("upgrade", 40, "partition/machine/meta", []string{"commit/" + release3}, "Upgrade"),
	}
}
