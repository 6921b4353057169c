package metasync

import (
	"fmt"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/topology/connect"
)

// Goal: exactly the changes that delete records sooner are held. Method: a table; a key without a value is removed.
func TestWithoutDeleting(t *testing.T) {
	for _, tt := range []struct{ here, changes, held string }{
		{"retention.ms=10 retention.bytes=-1", "retention.ms=9 retention.bytes=9 max.message.bytes=1", "retention.bytes retention.ms"},
		{"retention.ms=10 retention.bytes=10", "retention.ms=11 retention.bytes=-1", ""},
		{"", "retention.ms=10 retention.bytes=-1", "retention.ms"},
		{"cleanup.policy=delete", "cleanup.policy=compact compaction.keep.per.key=5", "cleanup.policy compaction.keep.per.key"},
		{"cleanup.policy=compact", "cleanup.policy=compact,delete", "cleanup.policy"},
		{"cleanup.policy=compact,delete", "cleanup.policy=compact compaction.keep.per.key=5", ""},
		{"compaction.keep.per.key=5", "compaction.keep.per.key", "compaction.keep.per.key"},
		{"min.compaction.lag.ms=5 delete.retention.ms=5", "min.compaction.lag.ms=0 delete.retention.ms=6", "min.compaction.lag.ms"},
	} {
		changes := map[string]*string{}
		for key, value := range pairs(strings.Fields(tt.changes)...) {
			if changes[key] = nil; value != "" {
				changes[key] = &value
			}
		}
		harmless, held := withoutDeleting(changes, pairs(strings.Fields(tt.here)...))
		if strings.Join(held, " ") != tt.held || len(harmless)+len(held) != len(changes) {
			t.Errorf("%+v: holds %v, and passes %d", tt, held, len(harmless))
		}
	}
}

// Goal: a copy with unproven records takes no shorter retention but everything else, and each remedy works. Method: a checkpoint says so.
func TestUnprovenTopicKeepsItsRetention(t *testing.T) {
	for name, tt := range map[string]struct {
		remedy    func(*world)
		retention string
	}{
		"retention": {func(w *world) { w.Logs.Expire("a", 0, 4) }, "1"},
		"deletion":  {func(w *world) { w.Logs.Delete("a") }, "1"},
		"promotion": {func(w *world) {
			warnings, err := w.finish()
			w.equal("the promotion", []any{strings.Contains(warnings, "changes of retention.ms"), err}, "[true <nil>]")
			w.promote("a")
		}, "604800000"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, nil)
			w.create("a", 1)
			w.refresh()
			w.fill("a", 4, 4)
			w.must(w.Source.DeleteRecords("a", 0, 4))
			p := w.topic("a").Partition(0)
			unproven := mirror.Checkpoint{TopicID: p.ID.String(), UnprovenTo: 4}
			w.must(w.env().Store(t.Context(), connect.Position{Where: mirror.CheckpointName(p), Note: unproven.Note()}))
			w.alter("a", "retention.ms", "1")
			w.alter("a", "max.message.bytes", "5000")
			w.grow("a", 2)
			w.refresh()
			a := w.topic("a")
			w.equal("the copy", fmt.Sprint(a.Partitions, " ", a.Settings["retention.ms"], " ", a.Settings["max.message.bytes"]), "2 604800000 5000")
			w.warns("topic a: changes of retention.ms are not copied")
			w.rests()

			tt.remedy(w)
			w.refresh()
			w.healthy()
			w.equal("the retention", w.topic("a").Settings["retention.ms"], tt.retention)
		})
	}
}
