package metasync

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/tests/integration"
)

const taskMetadata = "stream-time=1"

// addQuery copies a topic with records, and its group's offset in topic a.
func (w *world) addQuery(group, topic, metadata string) {
	w.create(topic, 1)
	w.commit(group, "a", 0, metadata)
	w.refresh()
	w.fill(topic, 2, 2)
}

func (w *world) dropQuery(group, topic string) {
	_, err := w.Admin.DeleteGroup(w.t.Context(), group)
	w.must(err)
	w.must(w.Source.DeleteTopic(topic))
}

// Goal: only the mirrored internal topics of dropped queries follow a deletion. Method: one topic for each case.
func TestDroppedQueryTopics(t *testing.T) {
	integration.Slow(t)
	const dropped, empty, recreated = "sql-a-1-x-changelog", "sql-b-2-x-repartition", "sql-c-3-x-changelog"
	const promoted, denied, running = "sql-d-4-x-changelog", "sql-e-5-x-changelog", "sql-f-6-x-changelog"
	const lookalike, ofApp = "sql-server-2019-orders-changelog", "app-x-changelog"
	w := newGroupWorld(t)
	groups := map[string]string{dropped: "sql-a-1", recreated: "sql-c-3", promoted: "sql-d-4", denied: "sql-e-5"}
	for topic, group := range groups {
		w.addQuery(group, topic, taskMetadata)
	}
	w.create(empty, 1)
	w.addQuery("sql-f-6", running, taskMetadata)
	w.addQuery("sql-server-2019", lookalike, "")
	w.addQuery("app", ofApp, taskMetadata)
	w.promote(promoted)

	groups[lookalike] = "sql-server-2019"
	for topic, group := range groups {
		w.dropQuery(group, topic)
	}
	w.must(w.Source.DeleteTopic(empty))
	w.must(w.Source.DeleteTopic(running))
	w.create(recreated, 2)
	w.fail(kmsg.Metadata, kerr.TopicAuthorizationFailed, kfake.Fault{Topic: denied})
	partitions := func() (all []int) {
		w.refresh()
		for _, name := range []string{dropped, empty, recreated, promoted, denied, running, lookalike, ofApp} {
			all = append(all, w.topic(name).Partitions)
		}
		return all
	}
	w.equal("the partitions here", partitions(), "[0 0 1 1 1 1 1 1]")
	w.dropQuery("app", ofApp)
	w.equal("after an application is deleted", partitions(), "[0 0 1 1 1 1 1 1]")
}

// Goal: the copy of a query's state outlasts an accident of the other cluster. Method: the query's input is lost with it.
func TestLostClusterKeepsQueryTopics(t *testing.T) {
	const changelog = "sql-a-1-x-changelog"
	for name, accident := range map[string]func(w *world){
		"empty":    func(w *world) { w.must(w.Source.DeleteTopic("b")) },
		"in part":  func(*world) {},
		"restored": func(w *world) { w.create("a", 1) },
	} {
		t.Run(name, func(t *testing.T) {
			w := newGroupWorld(t)
			w.create("b", 1)
			w.addQuery("sql-a-1", changelog, taskMetadata)
			w.dropQuery("sql-a-1", changelog)
			w.must(w.Source.DeleteTopic("a"))
			accident(w)
			w.refresh()
			_, _ = w.finish() // a forced promotion goes on after any error
			w.equal("the partitions here", w.topic(changelog).Partitions, "1")
		})
	}
}
