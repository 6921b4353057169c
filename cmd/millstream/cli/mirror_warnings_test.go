//go:build node || integration

package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/clustertest"
)

// Goal: `mirror add` itself names records that do not fit the registry, and `status --wait` never returns before their review; a
// promotion needs them accepted. Method: the record has the id of a string schema, and is a string only in the control. No second refresh
// comes in time, and the topic's partitions are in three tasks.
func TestMirrorReviewsSchemasFirst(t *testing.T) {
	const misfit = "do not fit the schemas"
	for name, c := range map[string]struct {
		payload, options string
		code             int
		added, status    string
	}{
		"misfit":    {"\x7e", "", exitPartial, "(?s)unsafe +schema ids: .*" + misfit + ".*copies records that may be", "^problem .*" + misfit},
		"unchecked": {"\x7e", " --no-check", 0, "^added mirror old", "^problem .*" + misfit},
		"control":   {"\x04ab", "", 0, "added mirror old", "^mirror +old"},
	} {
		t.Run(name, func(t *testing.T) {
			old, here := oldSite(t), site{t, clustertest.Start(t, siteConfig())}
			old.does(0, "topic create events --partitions 3", "")
			old.run(`{"type":"string"}`, "schema register events-value - --type avro").must(t, 0)
			event := client.Record{Topic: "events", Value: []byte("\x00\x00\x00\x00\x01" + c.payload)}
			if _, err := old.Client().Produce(t.Context(), event); err != nil {
				t.Fatal(err)
			}
			here.does(c.code, "mirror add old refresh.interval.ms=600000 --tasks 3 --from kafka://"+old.KafkaAddr()+c.options, c.added)
			here.does(0, "mirror status old --wait 50s", c.status)
			if name != "control" {
				here.does(exitFailure, "mirror promote old", "nothing was promoted: .*"+misfit+".*mirror alter old sync.schemas.unchecked.topics=RE")
				here.does(0, "mirror alter old sync.schemas.unchecked.topics=events", "")
			}
			here.does(0, "mirror promote old", "promoted")
		})
	}
}

// Goal: the first commit of a late group after the promotion is in the status, also when the task cannot reach the source any more, and its
// remedy brings the skipped records back, and ends it; a removal names the groups that have yet to commit. Method: the groups appear at
// the source after the records. A reset to the end stands for the commit of a consumer that has started early.
func TestMirrorLateCommit(t *testing.T) {
	const remedy = "group reset GROUP --topic orders:0 --to-offset 1 --execute"
	for _, how := range []string{"", "--reverse", "--force"} {
		t.Run("promote "+how, func(t *testing.T) {
			old, here := oldSite(t), site{t, clustertest.Start(t, siteConfig())}
			here.does(0, addFrom(old), "")
			here.does(0, "mirror status old --wait 50s", "")
			for group, to := range map[string]string{"flink": "1", "waiting": "1", "orderly": "3"} {
				old.does(0, "group reset "+group+" --topic orders:0 --execute --to-offset "+to, "")
				here.comesTo("group lag "+group, `orders\t0\t`+to+`\t`)
			}
			here.does(0, "mirror promote old "+how, "groups flink, waiting: .*"+remedy)
			here.comesTo("mirror status old --wait 50s", "^mirror +old")
			for _, group := range []string{"orderly", "flink"} {
				here.does(0, "group reset "+group+" --topic orders:0 --execute --to-end", "")
			}
			named := "group flink: it has committed in topic orders.*" + remedy + ".*for an hour\n"
			if how != "--reverse" { // the way back has a warning of its own
				named = "^problem +" + named + "\nmirror "
			}
			here.comesTo("mirror status old", named)
			switch how {
			case "--force":
				if err := old.Close(); err != nil {
					t.Fatal(err)
				}
				here.does(0, "connect restart old", "")
				here.comesTo("mirror status old", "(?s)no connection to the source.*group flink: [^\n]*"+remedy+"[^\n]*of that run\n")
			case "--reverse":
				here.comesTo("mirror promote old --end-reverse", "(?s)no longer copied back.*group flink: .*"+remedy+".*If it moves back")
				old.does(0, "group lag flink", `orders\t0\t1\t`)
			}
			here.does(0, strings.Replace(remedy, "GROUP", "flink", 1), `orders\t0\t3\t1`)
			clustertest.Await(t, "the warning ends", func() bool { return !strings.Contains(fmt.Sprint(here.status().Problems), "flink") })
			said := here.run("", "mirror rm old").must(t, 0)
			said.says(t, "group waiting: it has yet to commit")
			if all := said.stdout + said.stderr; strings.Contains(all, "flink") || strings.Contains(all, "orderly") {
				t.Errorf("the removal says:\n%s", all)
			}
		})
	}
}

// Goal: a late group is named with its copied offset while no task runs, before and after its first commit. Method: the mirror is paused
// or removed before the source is lost, and the promotion is forced.
func TestMirrorLateCommitWithoutTask(t *testing.T) {
	const (
		remedy    = "[^\n]*group reset GROUP --topic orders:0 --to-offset 1 --execute"
		undecided = "group flink: it has yet to commit" + remedy
	)
	for halt, says := range map[string]string{"pause": "", "rm": undecided} {
		t.Run(halt, func(t *testing.T) {
			old, here := oldSite(t), site{t, clustertest.Start(t, siteConfig())}
			here.does(0, addFrom(old), "")
			here.does(0, "mirror status old --wait 50s", "")
			// The refresh that copies the second group has stored the mark of the first.
			for _, group := range []struct{ name, to string }{{"flink", "1"}, {"orderly", "3"}} {
				old.does(0, "group reset "+group.name+" --topic orders:0 --execute --to-offset "+group.to, "")
				here.comesTo("group lag "+group.name, `orders\t0\t`+group.to+`\t`)
			}
			here.does(0, "mirror "+halt+" old", says)
			if err := old.Close(); err != nil {
				t.Fatal(err)
			}
			here.comesTo("mirror status old", undecided)
			here.does(0, "mirror promote old --force", "group flink: "+remedy)
			here.comesTo("mirror status old", undecided)
			here.does(0, "group reset flink --topic orders:0 --execute --to-end", "")
			here.comesTo("mirror status old", "group flink: it has committed in topic orders"+remedy)
		})
	}
}

// Goal: a reversed topic that is deleted at the source is one problem, and not one for each partition. Method: two tasks share it.
func TestMirrorNamesDeletedTopicOnce(t *testing.T) {
	old, here := oldSite(t), site{t, clustertest.Start(t, siteConfig())}
	here.does(0, addFrom(old)+" --tasks 2", "")
	here.does(0, "mirror promote old --reverse", "")
	old.does(0, "topic delete orders --yes", "")
	here.comesTo("mirror status old", "^problem +topic orders is stopped: it has been deleted in the other cluster.*\n\nmirror ")
}
