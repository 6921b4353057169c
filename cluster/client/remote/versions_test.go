//go:build node || integration

package remote_test

import (
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

// Goal: the newest version and earlier ones can be asked for by every way, in whichever task. Method: three versions each of
// users in several partitions.
func TestQueryVersions(t *testing.T) {
	t.Parallel()
	pages := topology.VersionedKV("pages", serde.String, serde.String, time.Hour)
	b := topology.NewBuilder("shop")
	topology.TableFrom(b, visits, pages)
	topo, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	s, users := openShop(t, topo), []string{"a", "ab", "b", "c", "d"}
	for _, user := range users {
		s.visit(user, "second", visitsAt.Add(time.Minute))
		s.visit(user, "first", visitsAt)
		s.visit(user, "third", visitsAt.Add(2*time.Minute))
		eventually(t, "the last visit is kept", func() bool {
			page, _, _ := topology.Get(within(t), s.member, "shop", pages, user)
			return page == "third"
		})
	}
	for way, q := range s.ways {
		for _, user := range users {
			for after, want := range map[time.Duration]string{-time.Second: "", 0: "first", 90 * time.Second: "second", time.Hour: "third"} {
				r, ok, err := topology.GetAsOf(within(t), q, "shop", pages, user, visitsAt.Add(after))
				since := visitsAt.Add(min(after.Truncate(time.Minute), 2*time.Minute))
				if err != nil || r.Value != want || ok && (!r.Time.Equal(since) || r.Partition != record.PartitionFor([]byte(user), 3)) {
					t.Errorf("%s: %s after %s: %v, %v, want %q", way, user, after, r, err, want)
				}
			}
		}
		if _, _, err := topology.GetAsOf(within(t), q, "shop", topology.KV("pages", serde.String, serde.String), "a", visitsAt); err == nil {
			t.Errorf("%s: a handle without versions is taken", way)
		}
	}
}
