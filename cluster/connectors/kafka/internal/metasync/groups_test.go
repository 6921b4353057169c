package metasync

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/sitetest"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/tests/integration"
)

func newGroupWorld(t *testing.T, options ...kfake.Opt) *world {
	w := newWorld(t, nil, options...)
	w.create("a", 1)
	w.refresh()
	return w
}

func (w *world) finish() (string, error) {
	warnings, err := Finish(w.t.Context(), w.request(), nil)
	return strings.Join(warnings, "\n"), err
}

// Goal: offsets are clamped, caught up, rewound and renewed, with their metadata. Method: one group through those steps, also with a broker
// that takes one group in a request.
func TestGroupsFollow(t *testing.T) {
	for name, versions := range map[string]*kversion.Versions{"new": kversion.Stable(), "old": kversion.V2_7_0()} {
		t.Run(name, func(t *testing.T) {
			w := newGroupWorld(t, kfake.MaxVersions(versions))
			w.fill("a", 10, 4)
			w.commit("g", "a", 8, "meta")
			w.commit("connect-s", "a", 2, "connect epoch=1 topic=x reading=1 offset=2")
			w.refresh()
			w.has("g", "a/0@4")
			w.has("connect-s", "a/0@2")
			w.healthy()
			w.rests()
			if _, err := w.finish(); !errors.Is(err, ErrBehind) {
				t.Fatalf("a promotion gets %v", err)
			}

			w.fill("a", 0, 10)
			w.refresh()
			w.has("g", "a/0@8:meta")
			w.commit("g", "a", 1, "")
			_, err := w.finish()
			w.must(err)
			w.has("g", "a/0@1")
			w.rests()
			w.equal("the count", sitetest.Progress(w.part).Copied, "map[groups:2]")

			before := w.here.writes
			w.Advance(renewInterval)
			w.refresh()
			w.equal("renewals", w.here.writes-before, "2")
			w.rests()
		})
	}
}

// Goal: the groups of a trimmed topic get an offset that stays valid when the copy jumps to its start. Method: no record is copied.
func TestGroupOfATrimmedTopic(t *testing.T) {
	w := newGroupWorld(t)
	w.fill("a", 10, 0)
	w.must(w.Source.DeleteRecords("a", 0, 6))
	w.commit("g", "a", 8, "")
	w.refresh()
	w.has("g", "a/0@6")
}

// Goal: a group that has moved is never thrown back, and is named while it advances on both sides. Method: a commit here, then refreshes,
// a restart and a promotion without members; then commits there; then the remedy.
func TestMovedGroup(t *testing.T) {
	w := newGroupWorld(t)
	w.fill("a", 20, 20)
	w.joinThere("g")
	w.commit("g", "a", 5, "")
	w.refresh()
	w.commit("g", "a", 7, "") // the last commit before the move
	w.here.group("g").HasMembers = true
	w.refresh()
	w.has("g", "a/0@5")
	w.healthy()

	w.here.set("g", mirror.GroupOffset{Topic: "a", Offset: 12})
	w.here.group("g").HasMembers = false
	w.refresh() // it was late until its members committed
	w.rests()
	w.restart()
	w.rests()
	warnings, err := w.finish()
	w.equal("the promotion", []any{warnings, err}, "[ <nil>]")
	w.has("g", "a/0@12!")
	w.healthy()

	w.commit("g", "a", 9, "")
	w.refresh()
	w.warns("group g", "both sides")
	w.Advance(2 * advanceShown)
	w.refresh()
	w.healthy()

	w.commit("g", "a", 15, "")
	w.restart()
	w.refresh()
	w.warns("group g", "further ahead", "group delete")
	warnings, err = w.finish()
	w.equal("the promotion", []any{strings.Contains(warnings, "further ahead"), err}, "[true <nil>]")
	w.has("g", "a/0@12!")
	delete(w.here.groups, "g")
	w.refresh()
	w.has("g", "a/0@15")
	w.healthy()
}

// Goal: a consumer that starts here before its group is copied is named, also once it has committed beyond the other cluster's offset and
// after a restart, until the remedy is applied. Method: two groups get members here; the control has been copied before.
func TestEarlyStart(t *testing.T) {
	w := newGroupWorld(t)
	w.fill("a", 20, 20)
	w.joinThere("orderly")
	w.commit("orderly", "a", 5, "")
	w.refresh()
	w.commit("early", "a", 5, "")
	w.here.group("early").HasMembers, w.here.group("orderly").HasMembers = true, true
	w.refresh()
	w.warns("group early: ", "auto.offset.reset")

	for _, name := range []string{"early", "orderly"} {
		w.here.set(name, mirror.GroupOffset{Topic: "a", Offset: 20})
	}
	w.restart()
	w.refresh()
	w.rests()
	w.warns("group early: ", "auto.offset.reset")
	warnings, err := w.finish()
	w.equal("the promotion", []any{strings.HasPrefix(warnings, "group early: it was used here before"), err}, "[true <nil>]")

	delete(w.here.groups, "early")
	w.refresh()
	w.has("early", "a/0@5")
	w.healthy()

	w.here.groups["orderly"] = &mirror.Group{Name: "orderly", HasMembers: true} // deleted, and started too soon
	w.refresh()
	w.here.set("orderly", mirror.GroupOffset{Topic: "a", Offset: 20})
	w.refresh()
	w.warns("group orderly: ", "auto.offset.reset")

	_, err = w.Admin.DeleteGroup(t.Context(), "orderly")
	w.must(err)
	w.refresh()
	w.warns("group orderly: it has committed", backToFive)
	w.Advance(lateShown)
	w.refresh()
	w.refresh()
	w.healthy()
	w.equal("the groups that are remembered", len(w.part.memory.keys(prefixGroup)), "1")
}

// Goal: a group is named if only some of its partitions were copied in time. Method: the first commit of another partition comes just
// before the move.
func TestEarlyStartInOnePartition(t *testing.T) {
	w := newWorld(t, nil)
	w.create("a", 2)
	w.commit("g", "a", 0, "")
	w.refresh()
	w.here.group("g").HasMembers = true
	w.refresh()
	w.healthy()
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: "a", Partition: 1, LeaderEpoch: -1})
	w.must(w.Admin.CommitAllOffsets(t.Context(), "g", offsets))
	w.refresh()
	w.warns("group g: ", "auto.offset.reset")
}

// Goal: a mirror cannot count as caught up before the groups of each topic have been copied once. Method: the progress around refreshes,
// of which some cannot list the groups.
func TestFirstRefresh(t *testing.T) {
	w := newWorld(t, nil)
	pending := func(when, want string) {
		t.Helper()
		w.equal(when, sitetest.Progress(w.part).FirstRefresh, want)
	}
	pending("at first", "true")
	w.create("a", 1)
	w.refresh()
	pending("after a refresh", "false")
	outage := w.fail(kmsg.ListGroups, kerr.UnknownServerError, kfake.Fault{})
	w.refresh()
	pending("after a later one that fails", "false")
	w.create("b", 1)
	for range 2 {
		w.refresh()
		pending("with a new topic", "true")
	}
	outage.Remove()
	w.refresh()
	pending("at last", "false")
}

// Goal: errors that differ for each group make a bounded number of warnings. Method: a table.
func TestWarningsAreLimited(t *testing.T) {
	for count, want := range map[int]int{0: 0, 50: 50, 5000: 51} {
		if got := len(limited(make([]string, count))); got != want {
			t.Errorf("%d warnings become %d", count, got)
		}
	}
}

// Goal: a promotion fails for a group that should be copied and is not, and one such group costs no other. Method: injected errors.
func TestGroupFailures(t *testing.T) {
	w := newGroupWorld(t)
	w.fill("a", 5, 5)
	for _, name := range []string{"fine", "secret", "broken", "sink"} {
		w.commit(name, "a", 3, "")
	}
	fails := func(text string) {
		t.Helper()
		if _, err := w.finish(); !strings.Contains(fmt.Sprint(err), text) || errors.Is(err, ErrBehind) {
			t.Fatalf("a promotion gets %v, not %q", err, text)
		}
	}
	w.here.group("sink").Reserved = true
	w.here.failing = func(name string) bool { return name == "broken" }
	denial := w.fail(kmsg.OffsetFetch, kerr.GroupAuthorizationFailed, kfake.Fault{Group: "secret"})
	w.refresh()
	w.has("fine", "a/0@3")
	w.has("sink", "")
	w.warns("group secret", "Describe on the group")
	w.warns("group broken", "injected")
	w.warns("group sink", "sink connector")
	fails("group secret")
	denial.Remove()
	fails("group broken")

	w.here.failing = nil
	w.fail(kmsg.OffsetFetch, kerr.UnstableOffsetCommit, kfake.Fault{Group: "secret", Topic: "a", Count: 2})
	w.commit("secret", "a", 4, "")
	_, err := w.finish()
	w.must(err)
	w.has("secret", "a/0@4")
}

// Goal: groups that a listing hides are not left out in silence. Method: the other cluster denies every group.
func TestHiddenGroups(t *testing.T) {
	w := newGroupWorld(t)
	w.healthy()
	w.fail(kmsg.FindCoordinator, kerr.GroupAuthorizationFailed, kfake.Fault{})
	w.Advance(probeInterval)
	w.restart()
	w.refresh()
	w.warns("may not describe all groups")
	warnings, _ := w.finish()
	w.equal("the promotion warns", strings.Contains(warnings, "may not describe all groups"), "true")
}

// Goal: a share group gets its start offset until it is used here. Method: a reset there, a gap here, and then a member.
func TestShareGroups(t *testing.T) {
	w := newGroupWorld(t)
	w.fill("a", 10, 10)
	start := func(offset int64) {
		req := kmsg.NewPtrAlterShareGroupOffsetsRequest()
		req.GroupID, req.Topics = "s", []kmsg.AlterShareGroupOffsetsRequestTopic{{
			Topic: "a", Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: offset}},
		}}
		resp, err := req.RequestWith(t.Context(), w.Client)
		w.must(err)
		w.must(kerr.ErrorForCode(resp.ErrorCode))
	}
	start(4)
	w.refresh()
	w.has("s", "a/0@4")
	w.equal("it is a share group", []any{w.here.group("s").Share, sitetest.Progress(w.part).Copied}, "[true map[share groups:1]]")
	w.here.set("s", mirror.GroupOffset{Topic: "a", Offset: 6, Copied: true})
	w.rests()
	w.rests()
	start(2)
	w.refresh()
	w.has("s", "a/0@2")
	w.here.set("s", mirror.GroupOffset{Topic: "a", Offset: 9})
	w.rests()
}

// Goal: the requests of a refresh do not grow with the topics and the groups, and an idle one writes nothing. Method: 1,000 topics with
// 5,000 partitions and 1,000 groups on three brokers.
func TestScale(t *testing.T) {
	integration.Slow(t)
	w := newWorld(t, nil, kfake.NumBrokers(3))
	for n := range 1000 {
		w.create(fmt.Sprint("t", n), 5)
	}
	for n := range 1000 {
		var offsets kadm.Offsets
		for p := range int32(5) {
			offsets.Add(kadm.Offset{Topic: fmt.Sprint("t", n), Partition: p, LeaderEpoch: -1})
		}
		w.must(w.Admin.CommitAllOffsets(t.Context(), fmt.Sprint("g", n), offsets))
	}
	var requests atomic.Int64
	w.Source.Control(func(kmsg.Request) (kmsg.Response, error, bool) {
		requests.Add(1)
		return nil, nil, false
	})
	began := time.Now()
	w.refresh()
	first := requests.Swap(0)
	w.rests()
	t.Logf("%d requests at first, then %d; %v for both", first, requests.Load(), time.Since(began))
	w.healthy()
	w.equal("the copies", []any{len(w.Logs.Topics()), sitetest.Progress(w.part).Copied}, "[1000 map[groups:1000]]")
	if first > 80 || requests.Load() > 20 {
		t.Errorf("a refresh takes %d requests at first, and then %d", first, requests.Load())
	}
}

// Goal: records are released when their groups are copied or denied, and not while a retry may still copy one. Method: a fault in each
// step of a new topic's first refresh; the copier's note says how many partitions are released.
func TestGroupsReleaseRecords(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		key      kmsg.Key
		err      *kerr.Error
		released bool
	}{
		"the listing fails":     {kmsg.ListGroups, kerr.UnknownServerError, false},
		"a group is unreadable": {kmsg.OffsetFetch, kerr.UnknownServerError, false},
		"an end is unknown":     {kmsg.ListOffsets, kerr.UnknownServerError, false},
		"a group is denied":     {kmsg.OffsetFetch, kerr.GroupAuthorizationFailed, true},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, nil)
			releases := func(partitions int) bool {
				return strings.Contains(w.Stored()["start/a"].Note, fmt.Sprintf(`"grouped":%d`, partitions))
			}
			w.create("a", 2)
			w.Produce("a", 0, "v w x y z")
			w.commit("g", "a", 3, "")
			fault := w.fail(tt.key, tt.err, kfake.Fault{})
			w.refresh()
			w.has("g", "")
			w.equal("released despite the fault", releases(2), fmt.Sprint(tt.released))
			fault.Remove()
			w.refresh()
			w.has("g", "a/0@0")
			w.equal("released", releases(2), "true")
			w.grow("a", 3)
			w.refresh()
			w.equal("the new partition is released", releases(3), "true")

			w.Logs.Delete("a")
			w.fail(tt.key, tt.err, kfake.Fault{})
			w.here.groups = map[string]*mirror.Group{}
			w.refresh()
			w.equal("a new copy is released despite the fault", releases(3), fmt.Sprint(tt.released))
		})
	}
}
