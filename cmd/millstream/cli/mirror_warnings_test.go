//go:build node || integration

package cli

import (
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/clustertest"
)

// Goal: `mirror add` itself names records that do not fit the registry, and `status --wait` never returns before their review. Method: the
// record has the id of a string schema, and is a string only in the control. No second refresh comes in time, and the topic's partitions
// are in three tasks.
func TestMirrorReviewsSchemasFirst(t *testing.T) {
	const misfit = "do not fit the schemas"
	for name, c := range map[string]struct {
		payload, options string
		code             int
		added, status    string
	}{
		"misfit":    {"\x7e", "", exitPartial, "(?s)blocked +schemas: .*" + misfit + ".*will not copy everything", "^problem .*" + misfit},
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
		})
	}
}

// Goal: the first commit of a late group after the promotion is in the status, also when the task cannot reach the source any more, and its
// remedy brings the skipped records back; a removal names it, and the groups that have yet to commit. Method: the groups appear at the
// source after the records. A reset to the end stands for the commit of a consumer that has started early.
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
			here.does(0, "mirror promote old "+how, "")
			here.comesTo("mirror status old --wait 50s", "^mirror +old")
			for _, group := range []string{"orderly", "flink"} {
				here.does(0, "group reset "+group+" --topic orders:0 --execute --to-end", "")
			}
			here.comesTo("mirror status old", "^problem +group flink: it has committed in topic orders.*"+remedy+".*after an hour\n\nmirror ")
			if how == "--force" {
				if err := old.Close(); err != nil {
					t.Fatal(err)
				}
				here.does(0, "connect restart old", "")
				here.comesTo("mirror status old", "no connection to the source.*group flink: .*"+remedy)
			}
			here.does(0, strings.Replace(remedy, "GROUP", "flink", 1), `orders\t0\t3\t1`)
			said := here.run("", "mirror rm old").must(t, 0)
			said.says(t, "group waiting: it has yet to commit")
			if all := said.stdout + said.stderr; strings.Count(all, "group flink: ") != 1 || strings.Contains(all, "orderly") {
				t.Errorf("the removal says:\n%s", all)
			}
		})
	}
}

// Goal: a reversed topic that is deleted at the source is one problem, and not one for each partition. Method: two tasks share it.
func TestMirrorNamesDeletedTopicOnce(t *testing.T) {
	old, here := oldSite(t), site{t, clustertest.Start(t, siteConfig())}
	here.does(0, addFrom(old)+" --tasks 2", "")
	here.does(0, "mirror promote old --reverse", "")
	old.does(0, "topic delete orders --yes", "")
	here.comesTo("mirror status old", "^problem +topic orders is stopped: topic orders has been deleted in the other cluster.*\n\nmirror ")
}
