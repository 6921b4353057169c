//go:build node || integration

package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/client"
)

// Goal: only a stop that can lose records is recorded, once, and only for flush.policy=interval. Method: restart with the files that each
// kind of stop leaves.
func TestPowerCutIsRecorded(t *testing.T) {
	operate(t, 1, func(w *trio) {
		const marker = "recovery/running"
		for _, policy := range []string{"durable", "interval"} {
			topic := client.NewTopic{Name: policy, Partitions: 1, Configs: map[string]string{"flush.policy": policy}}
			_, err := w.member(1).Client().CreateTopic(w.t.Context(), topic)
			w.succeeds(err)
		}
		boot, err := os.ReadFile(filepath.Join(w.dirs[1], marker))
		w.succeeds(err)
		want, id := 0, w.member(1).table.Load().Topics["interval"].Partitions[0].Replicas[0].ID
		for _, c := range []struct {
			name, file, content string
			loses               bool
		}{
			{"clean stop", "", "", false},
			{"kill", marker, string(boot), len(boot) == 0},
			{"reboot", marker, "another boot", true},
			{"unknown boot", marker, "", true},
			{"interrupted start", "recovery/losses.json", withChecksum(fmt.Sprintf(`{"power_cut":{"time_ms":1,"ends":{"%d":0}}}`, id)), true},
			{"clean stop after a loss", "", "", false},
			{"no room for a new marker", marker + ".partial/obstacle", "", false},
		} {
			w.stop(1)
			if _, err := os.Stat(filepath.Join(w.dirs[1], marker)); err == nil {
				w.t.Fatal("a clean stop has left the marker")
			}
			if c.file != "" {
				w.writeFile(1, c.file, c.content)
			}
			if c.loses {
				want++
			}
			stopped := time.Now().UnixMilli() // equal losses at the same time are recorded once
			w.until("a later time", func() bool { return time.Now().UnixMilli() > stopped })
			w.start(1)
			if now, err := os.ReadFile(filepath.Join(w.dirs[1], marker)); string(now) != string(boot) {
				w.t.Errorf("%s: the marker has %q, so a kill would count as a power cut: %v", c.name, now, err)
			}
			if got, err := w.member(1).Client().ReviewLosses(w.t.Context()); err != nil || len(got) != want {
				w.t.Fatalf("%s: the losses are %+v, want %d: %v", c.name, got, want, err)
			}
		}
		w.awaitHealth(1, 1, "interval/0: offsets from 0 on may be lost (power cut")
	})
}

// Goal: a power cut counts by the policy of the last write, not by the present one. Method: two cuts after a change to durable.
func TestPowerCutAndChangeOfPolicy(t *testing.T) {
	withRecords(t, 1, func(w *trio) {
		w.setTopicConfig("flush.policy", "interval")
		w.writeUncompressed(3)
		<-time.After(time.Minute) // of fake time, in which the commit index is written
		w.setTopicConfig("flush.policy", "durable")
		for range 2 {
			w.stop(1)
			w.writeFile(1, "recovery/running", "another boot")
			w.start(1)
			if got, err := w.member(1).Client().ReviewLosses(w.t.Context()); len(got) != 1 {
				w.t.Fatalf("the losses are %+v: %v", got, err)
			}
			w.writeUncompressed(1)
		}
	})
}
