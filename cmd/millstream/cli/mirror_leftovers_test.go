//go:build node || integration

package cli

import (
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/statements"
)

// Goal: --wait shows a record that the source has got just before the command. Method: the mirror has looked at the promoted topic once.
func TestMirrorWaitsForANewLook(t *testing.T) {
	old, here := oldSite(t), site{t, clustertest.Start(t, siteConfig())}
	here.does(0, addFrom(old), "")
	here.does(0, "mirror promote old", "")
	here.does(0, "mirror alter old refresh.interval.ms=2000", "")
	here.does(0, "mirror status old --wait 1m", "^mirror")
	old.produce(0, "orders", "forgotten\n")
	here.does(0, "mirror status old --wait 1m", "1 offset of topic orders beyond the cut")
	old.produce(0, "orders", "forgotten\n")
	here.does(0, "mirror status old orders --wait 1m", "2 offsets of topic orders beyond the cut")

	old.does(0, "topic create late", "")
	here.comesTo("mirror verify old", "late\t.*takes no new topic")
}

// Goal: the end of the way back shows the present ends, and it and the removal name the selected topics that only this cluster has.
// Method: one topic that is selected, and one that is not.
func TestMirrorNamesTopicsCreatedHere(t *testing.T) {
	const named = "created here are not copied back, so the other cluster lacks their records: fresh\\. "
	old, here := oldSite(t), site{t, clustertest.Start(t, siteConfig())}
	here.does(0, addFrom(old), "")
	here.does(0, "mirror promote old --reverse", "")
	here.does(0, "topic create fresh", "")
	here.does(0, "topic create _confluent-unselected", "")
	here.produce(0, "fresh", "x\n")
	here.produce(0, "orders", "d\n")
	here.does(0, "mirror status old --wait 1m", "")
	here.comesTo("mirror promote old --end-reverse", "(?s)orders\tno longer copied back\t4 0 0\t.*"+named)
	here.does(0, "mirror rm old", named)
}

// Goal: the printed remedy for the outdated offsets of an excluded group works for a query with state, and a forced promotion does not
// advise itself. Method: its group is excluded, and a topic is deleted in the source.
func TestMirrorExcludedQuery(t *testing.T) {
	config := siteConfig()
	config.SQL = &statements.Config{}
	old, here := site{t, clustertest.Start(t, config)}, site{t, clustertest.Start(t, siteConfig())}
	execute := func(text string) {
		if _, err := old.SQL().Execute(t.Context(), statements.Request{Text: text}); err != nil {
			t.Fatal(err)
		}
	}
	execute("CREATE STREAM orders (n INT) WITH (KAFKA_TOPIC = 'orders', VALUE_FORMAT = 'JSON', PARTITIONS = 1);" +
		"CREATE TABLE totals AS SELECT n, COUNT(*) AS c FROM orders GROUP BY n; INSERT INTO orders VALUES (1); FLUSH;")
	old.does(0, "topic create logs", "")
	here.does(0, addFrom(old), "")
	here.does(0, "mirror status old --wait 1m", "")
	here.does(0, "mirror alter old --exclude-groups sql-.*", "")
	here.comesTo("mirror status old", "group sql-totals-1: the settings no longer select it.*changelogs")
	here.does(exitFailure, "mirror promote old", "nothing was promoted: group sql-totals-1")

	here.does(0, "mirror alter old --exclude _.*|.*-changelog", "")
	here.comesTo("mirror status old", "no longer select topic")
	for _, topic := range here.status().Topics {
		if strings.HasSuffix(topic.Name, "-changelog") {
			here.does(0, "topic delete --yes "+topic.Name, "")
		}
	}
	here.does(0, "group delete sql-totals-1 --yes", "")
	here.comesTo("mirror status old", "^mirror")

	old.does(0, "topic delete logs --yes", "")
	here.does(0, "mirror promote old --force", "promoted although topic logs has been deleted in the other cluster\n")
}
