//go:build node || integration

package cluster

import (
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/record"
)

// acknowledgeLost expects that health warns of exactly these new losses of topic t, and acknowledges all.
func (w *trio) acknowledgeLost(want string) meta.Loss {
	w.t.Helper()
	m := w.member(1)
	losses := slices.DeleteFunc(meta.Losses(m.table.Load()), func(l meta.Loss) bool { return l.Acknowledged || l.Name != "t" })
	if len(losses) != 1 || fmt.Sprint(losses[0].Ranges) != want ||
		want != "[from 0 on]" && !strings.Contains(losses[0].Detail, broker.LostMarkers) {
		w.t.Fatalf("the losses are %+v, want %s", losses, want)
	}
	if checks := fmt.Sprint(w.state(1).Checks); !strings.Contains(checks, "cluster losses") {
		w.t.Errorf("health does not warn: %s", checks)
	}
	if err := m.metadata.Define(w.t.Context(), meta.AcknowledgeLosses(m.table.Load(), func(meta.Loss) bool { return true })); err != nil {
		w.t.Fatal(err)
	}
	return losses[0]
}

// withChecksum returns the content of recovery/losses.json.
func withChecksum(notes string) string {
	return fmt.Sprintf(`{"crc32":%d,"notes":%s}`, crc32.ChecksumIEEE([]byte(notes)), notes)
}

func (w *trio) removeFolder(node int, path string) {
	w.t.Helper()
	if err := os.RemoveAll(filepath.Join(w.dirs[node], path)); err != nil {
		w.t.Fatal(err)
	}
}

// Goal: a recovery names the absent holders of a batch, and they set it aside although the survivor has moved and the loss is
// acknowledged. Method: node 2 just returns. Node 3 cannot write the file pending, and stops with the new metadata, as after a crash.
func TestRecoverWithAbsentHolders(t *testing.T) {
	withRecords(t, 5, func(w *trio) {
		w.stopNodes(2, 3)
		w.damage([]uint64{1})
		w.within(time.Minute, "the end of their leases", func() (any, bool) { s := w.state(1).Members; return s, s[1].Away && s[2].Away })
		w.awaitHealth(1, 2, "topic recover")
		for _, execute := range []bool{false, true} {
			r, err := w.member(1).Client().RecoverPartition(w.t.Context(), client.TopicPartition{Topic: "t"}, execute)
			if err != nil || r.GivenUp != "offsets 1 to 1" || !slices.Equal(r.Unread, []record.MemberID{2, 3}) {
				w.t.Fatalf("%+v, %v", r, err)
			}
		}
		w.keepsAllBut(1)
		w.acknowledgeLost("[1 to 1 from 12 on]")
		w.within(time.Minute, "three replicas", func() (any, bool) { return w.placed(0), len(w.placed(0).Replicas) == 3 })
		w.moveTo([]int32{4})
		w.start(2)
		w.awaitSetAside(2, 1)

		if err := os.WriteFile(filepath.Join(w.dirs[3], "set-aside"), nil, 0o600); err != nil {
			w.t.Fatal(err)
		}
		w.start(3)
		w.stop(3)
		w.removeFolder(3, "set-aside")
		w.start(3)
		w.awaitSetAside(3, 1)

		w.stop(2)
		w.removeFolder(2, "set-aside")
		w.start(2)
		if _, err := os.Stat(filepath.Join(w.dirs[2], "set-aside")); err == nil {
			w.t.Error("a released replica is set aside again")
		}
	})
}

// Goal: accepting a loss counts only if there is one, and a log that is lost again gets a distant epoch. Method: the setting stays on,
// and the folder of the class goes twice. The second time, the node's notes go too, so that only the metadata knows the term.
func TestAcceptLossOfWholeLog(t *testing.T) {
	withRecords(t, 1, func(w *trio) {
		w.adjust = append(w.adjust, func(_ int, c *Config) { c.AcceptLoss = true })
		restart := func(without ...string) uint64 {
			w.stop(1)
			for _, path := range without {
				w.removeFolder(1, path)
			}
			w.start(1)
			tail, _, _ := w.member(1).storage.Log.Load(w.placed(0).Replicas[0].ID)
			return tail.Term
		}
		if term, losses := restart(), meta.Losses(w.member(1).table.Load()); term >= meta.TermGap || len(losses) > 0 {
			w.t.Fatalf("without a loss: term %d, %+v", term, losses)
		}
		first := restart("log/long")
		w.acknowledgeLost("[from 0 on]")
		second := restart("log/long", "recovery")
		w.acknowledgeLost("[from 0 on]")
		if third := restart(); first < meta.TermGap || second < first+meta.TermGap || third >= second+meta.TermGap {
			w.t.Errorf("the terms are %d, %d and %d", first, second, third)
		}
		w.awaitHealth(1, 0, "")
	})
}

// Goal: a loss is recorded although the start that accepted it has crashed. Method: the note of such a start, and one without the setting.
func TestAcceptLossAfterCrash(t *testing.T) {
	withRecords(t, 1, func(w *trio) {
		note := fmt.Sprintf(`{"accepted":{"time_ms":1,"classes":["long"],"ends":{"1":0,"%d":12}}}`, w.placed(0).Replicas[0].ID)
		w.stop(1)
		w.writeFile(1, "recovery/losses.json", withChecksum(note))
		w.start(1)
		if l := w.acknowledgeLost("[from 12 on]"); l.Term < meta.TermGap {
			w.t.Errorf("no gap before term %d", l.Term)
		}
	})
}

// Goal: a range that a recovery gives up shows in the status of the streams that had not copied it. Method: one source has copied all,
// and another is full after two records.
func TestRecoverWarnsCopies(t *testing.T) {
	withRecords(t, 1, func(w *trio) {
		status := func(topic string) stream.SourceStatus {
			u := streamUser{w.t, w.member(1), topic}
			return mustCall(u, u.m.cluster.DescribeStream, stream.Describe{}).Sources[0]
		}
		for topic, limits := range map[string]string{"all": "", "full": `,"max_records":2,"discard_new":true`} {
			streamUser{w.t, w.member(1), topic}.create(1, map[string]*string{config.KeyStream: new(`{"sources":[{"name":"t"}]` + limits + "}")})
		}
		w.within(time.Minute, "the copies", func() (any, bool) {
			all, full := status("all"), status("full")
			return []any{all, full}, all.Next == repairedRecords && full.Next == 2
		})
		w.stop(1)
		w.damage([]uint64{5})
		w.start(1)
		w.awaitHealth(1, 2, "topic recover")
		w.recoverPartition()
		w.within(time.Minute, "the warning", func() (any, bool) {
			s := status("full")
			return s, strings.Contains(s.Problem, "lost messages from sequence 6 to 6")
		})
		w.writeUncompressed(1)
		w.within(time.Minute, "a copy without a warning", func() (any, bool) {
			s := status("all")
			return s, s.Next == repairedRecords+1 && s.Problem == ""
		})
	})
}
