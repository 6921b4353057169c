//go:build node || integration

package cli

import (
	"errors"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: the offsets of a job with state are neither moved nor deleted, and those of other groups are. Method: groups with the commit
// metadata of 0.3.0's tasks, with and without a changelog, and one of Kafka Streams.
func TestOffsetsOfStateStay(t *testing.T) {
	t.Parallel()
	env := memberWith(t, 1, "orders", "sums-totals-changelog", "sql-sums-1-totals-changelog", "java-totals-changelog")
	cmd := func(line string) outcome { return commandLine(t, "", env, strings.Fields(line)...) }
	cl, err := dialMember(t.Context(), way{addr: strings.TrimPrefix(env[0], "MILLSTREAM_ADDR=")})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = cl.Close() }()
	orders := client.TopicPartition{Topic: "orders"}
	for _, c := range []struct{ group, metadata, advice string }{
		{"sums", "stream-time=1@0", "millstream app reset sums"}, {"sql-sums-1", "stream-time=1", "drop and create"},
		{"stateless", "stream-time=1", ""}, {"java", "AgAAAYtest==", ""},
	} {
		offset := client.GroupOffset{TopicPartition: orders, LeaderEpoch: record.NoEpoch, Metadata: c.metadata}
		if err := cl.SetGroupOffsets(t.Context(), c.group, offset); err != nil {
			t.Fatal(err)
		}
		if c.advice == "" {
			cmd("group reset "+c.group+" --to-start").must(t, 0)
			cmd("group delete "+c.group+" --dry-run").must(t, 0)
		} else {
			cmd("group reset "+c.group+" --to-start --execute").must(t, exitConflict).says(t, c.advice)
			cmd("group delete "+c.group+" --yes").must(t, exitConflict).says(t, c.advice)
		}
		if err := cl.DeleteGroupOffsets(t.Context(), c.group, orders); errors.Is(err, fault.NonEmptyGroup) != (c.advice != "") {
			t.Errorf("deleting the offsets of %s: %v", c.group, err)
		}
	}
}

// Goal: health and the description name a queue that a trim has passed, and no other. Method: two queues without workers.
func TestHealthNamesMissedRecords(t *testing.T) {
	t.Parallel()
	env := memberWith(t, 1, "jobs")
	cmd := func(line string) outcome { return commandLine(t, "", env, strings.Fields(line)...) }
	commandLine(t, "a\nb\nc\nd\n", env, "produce", "jobs").must(t, 0)
	cmd("consume jobs --queue slow -n 1").must(t, 0)
	cmd("consume jobs --queue fast -n 4").must(t, 0)
	cmd("topic trim jobs --partition 0 --to end --yes").must(t, 0)
	if out := cmd("group describe slow --output json").must(t, 0).stdout; !strings.Contains(out, `"removed": 3`) {
		t.Errorf("the description: %s", out)
	}
	out := cmd("cluster health").must(t, 0).stdout
	if !strings.Contains(out, "queue slow has missed 3 records of topic jobs") || strings.Contains(out, "fast") {
		t.Errorf("health: %s", out)
	}
	cmd("group delete slow --yes").must(t, 0)
	if out := cmd("cluster health").must(t, 0).stdout; strings.Contains(out, "slow") {
		t.Errorf("health names a deleted queue: %s", out)
	}
}
