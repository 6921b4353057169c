package archive

import (
	"fmt"
	"strings"
	"testing"
	"time"
	"unique"

	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: a loss keeps the backups that may have its records, and no others. Method: a to g are a millisecond apart. The topic is deleted
// after b, d is partial, and a copy of the cluster has made e.
func TestBeforeLosses(t *testing.T) {
	own := lineage{}.next(1, time.UnixMilli(0))
	p, id := pruning{lineages: lineages{}, coverage: map[string]coverage{}}, record.TopicID{1}
	for i, name := range strings.Fields("a b c d e f g") {
		p.all, p.lineages[name] = append(p.all, backup.Summary{ID: name, Time: time.UnixMilli(int64(i))}), own
	}
	p.all[3].Partial, p.lineages["e"] = &backup.Partial{}, own.next(2, time.UnixMilli(4))
	for _, name := range []string{"a", "b"} {
		p.coverage[name] = coverage{topics: []unique.Handle[string]{unique.Make("t")}}
	}
	for loss, want := range map[string]string{
		`"topic":"other"`: "cd", `"topic":"t"`: "bcd", `"merged":true`: "abcd", `"topic":"t","merged":true,"acknowledged":true`: "",
	} {
		stored := definition.Definition{Kind: "loss", Name: id.String(), Body: fmt.Appendf(nil, `[{"time_ms":5,%s}]`, loss)}
		table := &placement.Table{
			ByID: map[record.TopicID]*placement.Topic{id: {}}, Definitions: map[string][]definition.Definition{"loss": {stored}},
		}
		if got := strings.Join(p.beforeLosses(p.all[6], &Manifest{Table: table}), ""); got != want {
			t.Errorf("%s keeps %q, want %q", loss, got, want)
		}
	}
}

// Goal: where every backup leaves out some topic, a loss still keeps the last one that has all of its own. Method: c lacks a partition
// of it, and d has left it out.
func TestBeforeLossesWithExclusions(t *testing.T) {
	p, ofOther := pruning{coverage: map[string]coverage{}}, backup.Missing{Topic: "other", Reason: backup.Excluded}
	all := []backup.Missing{ofOther, ofOther, {Topic: "t", Reason: backup.Unavailable}, {Topic: "t", Reason: backup.Excluded}}
	for i := range all {
		id := "abcd"[i : i+1]
		p.all = append(p.all, backup.Summary{ID: id, Time: time.UnixMilli(int64(i)), Partial: &backup.Partial{Missing: all[i : i+1]}})
		p.coverage[id] = coverage{topics: []unique.Handle[string]{unique.Make("t")}}
	}
	if got := strings.Join(p.withTopicBefore(p.all, OpenLoss{Topic: "t", TimeMs: 9}), ""); got != "cb" {
		t.Errorf("it keeps %q", got)
	}
}
