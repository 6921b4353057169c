package metasync

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/tests/integration"
)

// Goal: only the mirrored internal topics of queries follow a deletion or a recreation. Method: one topic for each case.
func TestDroppedQueryTopics(t *testing.T) {
	integration.Slow(t)
	const dropped, recreated, promoted, denied = "sql-a-1-x-changelog", "sql-b-2-x-repartition", "sql-c-3-x-changelog", "sql-d-4-x-changelog"
	names := []string{dropped, recreated, promoted, denied, "app-x-changelog"}
	w := newWorld(t, nil)
	for _, name := range names {
		w.create(name, 1)
	}
	w.refresh()
	w.promote(promoted)
	for _, name := range names {
		w.must(w.Source.DeleteTopic(name))
	}
	w.create(recreated, 2)
	w.fail(kmsg.Metadata, kerr.TopicAuthorizationFailed, kfake.Fault{Topic: denied})
	w.refresh()
	var partitions []int
	for _, name := range names {
		partitions = append(partitions, w.topic(name).Partitions)
	}
	w.equal("the partitions here", partitions, "[0 2 1 1 1]")
	w.healthy()
}
