//go:build node || integration

package stored

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/origin"
)

// Goal: what capture stored about its tables holds: a warning stays, a request for a snapshot is followed once, and the headers of
// its records are read. Method: both archives, whose paused source has read tags twice and is asked to read items again.
func TestStoredCapture(t *testing.T) {
	for _, archive := range []string{"faa21f4b-capture", "faa21f4b-capture-killed"} {
		t.Run(archive, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			c := longRetention(filepath.Join(t.TempDir(), "data"))
			if _, err := Unpack("testdata/"+archive+".tar.zst", c.DataDir); err != nil {
				t.Fatal(err)
			}
			c.Connect = &worker.Config{Plugins: []connect.Plugin{new(Shop).Plugin()}}
			m := clustertest.Start(t, c)
			captureGoesOn(t, ctx, m)
		})
	}
}

// awaitSnapshot waits until items is read again, and the warning about tags is the only one.
func awaitSnapshot(t *testing.T, ctx context.Context, m *cluster.Member) {
	t.Helper()
	for ; ; <-time.After(20 * time.Millisecond) {
		s, err := m.Connect().Status(ctx, caller.Who{}, "shop")
		if err != nil {
			t.Fatal(err)
		}
		if len(s.Tasks) == 1 && len(s.Tasks[0].Warnings) == 1 && len(readAll(t, ctx, m, "db.shop.items")) >= 4 {
			if w := s.Tasks[0].Warnings[0]; !strings.Contains(w, "shop.tags") || !strings.Contains(w, "a partition was attached") {
				t.Errorf("the warning is %q", w)
			}
			return
		}
	}
}

// notesOf lists what the records say of their exact price. Each must be of a snapshot, and the second one must follow the first.
func notesOf(t *testing.T, ctx context.Context, m *cluster.Member, topic string) string {
	t.Helper()
	var notes []string
	var places []connect.Mark
	for _, r := range readAll(t, ctx, m, topic) {
		exact, err := change.ExactOf(r.Headers)
		s, captured := origin.Captured(r.Headers)
		if err != nil || !captured || !s.Snapshot {
			t.Errorf("%s, offset %d: %+v, %v", topic, r.Offset, s, err)
		}
		notes, places = append(notes, exact.After["price"].Text), append(places, s.At)
	}
	if len(places) == 4 && places[1].Compare(places[2]) >= 0 {
		t.Errorf("%s: the snapshots are at %v", topic, places)
	}
	return fmt.Sprintf("%q", notes)
}

func captureGoesOn(t *testing.T, ctx context.Context, m *cluster.Member) {
	if n := len(readAll(t, ctx, m, "db.shop.items")); n != 2 {
		t.Fatalf("items has %d records while its source is paused, want 2", n)
	}
	if err := m.Connect().Resume(ctx, caller.Who{}, "shop"); err != nil {
		t.Fatal(err)
	}
	awaitSnapshot(t, ctx, m)
	for _, topic := range []string{"db.shop.items", "db.shop.tags"} {
		if got := notesOf(t, ctx, m, topic); got != `["" "NaN" "" "NaN"]` {
			t.Errorf("%s has the notes %s, want those of two snapshots", topic, got)
		}
	}
}
