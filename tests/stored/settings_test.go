//go:build node || integration

package stored

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"testing"

	"github.com/millstream-io/millstream/cluster"
)

// Goal: stored group settings and cluster-wide defaults still apply, and deleted ones stay deleted. Method: everything that is not a
// built-in default, of the cluster, a group and a topic.
func TestStoredSettings(t *testing.T) {
	archives, _ := filepath.Glob("testdata/*-settings*.tar.zst")
	if len(archives) == 0 {
		t.Fatal("there is no archive")
	}
	for _, archive := range archives {
		dir := filepath.Join(t.TempDir(), "data")
		w, err := Unpack(archive, dir)
		if err != nil {
			t.Fatal(err)
		}
		open(t, dir, func(ctx context.Context, m *cluster.Member) {
			settingsHold(t, ctx, m, w, "workers")
		})
	}
}

// settingsHold takes the names of all groups that have settings, sorted.
func settingsHold(t *testing.T, ctx context.Context, m *cluster.Member, w Written, groups ...string) {
	got, noList := m.Client().ConfiguredGroups(ctx)
	defaults, noDefaults := m.Client().ClusterConfigs(ctx)
	group, noGroup := m.Client().GroupConfigs(ctx, "workers")
	topic, noTopic := m.Client().DescribeConfigs(ctx, w.Topics[0].Name)
	for _, e := range slices.Concat(defaults, group, topic) {
		if e.Source == "cluster" || e.Source == "group" {
			got = append(got, e.Key+"="+e.Value)
		}
	}
	want := append(groups,
		"log.retention.bytes=9000000000", "group.share.delivery.count.limit=7", "share.delivery.count.limit=7",
		"share.auto.offset.reset=by_duration:PT1H", "retention.bytes=9000000000",
	)
	if err := errors.Join(noList, noDefaults, noGroup, noTopic); err != nil || !slices.Equal(got, want) {
		t.Errorf("the settings are %q (%v), want %q", got, err, want)
	}
}
