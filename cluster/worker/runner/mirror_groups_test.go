//go:build node || integration

package runner_test

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/cluster/worker/runner"
	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// groupWorld is a mirror with one topic of two partitions. The topic and the group have its name.
type groupWorld struct {
	*world
	mirror.Target
	topic  mirror.Topic
	denied map[runner.Use]error
}

func newGroupWorld(t *testing.T) *groupWorld {
	w := &groupWorld{world: newWorld(t, 0), denied: map[runner.Use]error{}}
	w.Target = runner.MirrorCluster(runner.Attempt{
		Port: member, Task: connect.Task{Connector: w.name}, Allow: func(use runner.Use, _ string) error { return w.denied[use] },
		Audited: runner.Audited{Port: member, Who: who},
	}).(mirror.Provider).MirrorTarget()
	origin := mirror.Origin{Mirror: w.name, Cluster: "there"}
	w.must(w.Logs.Create(t.Context(), []mirror.NewTopic{{Name: w.name, Partitions: 2, Replicas: 1, Origin: origin}})[0])
	w.topic, _ = w.Logs.Topic(w.name)
	return w
}

func (w *groupWorld) copyOffset(share bool, n int, offset, seen record.Offset) error {
	o := mirror.OffsetCopy{Partition: w.topic.Partition(n), Offset: offset, Seen: seen}
	return w.Groups.Copy(w.Context(), []mirror.GroupCopy{{Name: w.name, Share: share, Offsets: []mirror.OffsetCopy{o}}})[0]
}

func (w *groupWorld) commitHere(n record.Partition, offset record.Offset, metadata string) {
	w.call(func(d time.Time, done func(error)) {
		o := []broker.CommitOffset{{Topic: w.name, Partition: n, Offset: offset, LeaderEpoch: record.NoEpoch, Metadata: metadata}}
		c := broker.CommitGroup{Who: who, Group: w.name, Generation: group.NoGeneration, Offsets: o, Deadline: d}
		member.CommitGroup(c, func(errs []error) { done(errs[0]) })
	})
}

func (w *groupWorld) heartbeat(kind group.Kind, epoch int32) {
	w.call(func(d time.Time, done func(error)) {
		h := group.MemberHeartbeat{Kind: kind, Member: group.Identity{ID: "m"}, Epoch: epoch, RebalanceMs: -1}
		if epoch == 0 {
			h.Topics, h.RebalanceMs, h.Owned = []string{w.name}, 60_000, []group.TopicPartitions{}
		}
		member.MemberHeartbeat(broker.MemberHeartbeat{Who: who, Group: w.name, Deadline: d, MemberHeartbeat: h},
			func(_ group.MemberAssignment, err error) { done(err) })
	})
}

// groupHas checks the offsets of the group, of which those committed here have an exclamation mark.
func (w *groupWorld) groupHas(want string) mirror.Group {
	w.Helper()
	g := w.Groups.Describe(w.Context(), []string{w.name})[0]
	w.must(g.Err)
	var words []string
	for _, o := range g.Offsets {
		words = append(words, fmt.Sprintf("%d@%d%s", o.Partition, o.Offset, map[bool]string{false: "!"}[o.Copied]))
	}
	if got := strings.Join(words, " "); got != want {
		w.Fatalf("the group has %q, not %q", got, want)
	}
	return g
}

func (w *groupWorld) isInUse(err error) {
	w.Helper()
	if !errors.Is(err, mirror.ErrGroupInUse) {
		w.Fatalf("the copy ends with %v, not with ErrGroupInUse", err)
	}
}

// Goal: a copy replaces only copied offsets of a group without members, is not undone by an older one, and ends with the promotion.
// Method: copies around each of those events.
func TestMirrorCopiesOffsets(t *testing.T) {
	w := newGroupWorld(t)
	w.groupHas("")
	w.must(cmp.Or(w.copyOffset(false, 0, 9, -1), w.copyOffset(false, 0, 5, 9), w.copyOffset(false, 1, 7, -1)))
	w.must(w.copyOffset(false, 1, 6, -1)) // it has read the other cluster before the previous copy
	w.groupHas("0@5 1@7")
	names, err := w.Groups.List(t.Context())
	if w.must(err); !slices.Contains(names, w.name) {
		t.Errorf("the listing is %v", names)
	}

	w.heartbeat(group.KindConsumer, 0)
	w.isInUse(w.copyOffset(false, 0, 8, 5))
	if !w.groupHas("0@5 1@7").HasMembers {
		t.Error("the group has no members")
	}
	w.heartbeat(group.KindConsumer, -1)
	w.commitHere(0, 5, "")
	w.isInUse(w.copyOffset(false, 0, 8, 5))
	w.must(w.copyOffset(false, 1, 8, 7))
	w.groupHas("0@5! 1@8")

	w.must(w.Logs.Promote(t.Context(), w.topic, mirror.Promotion{}))
	w.must(w.copyOffset(false, 1, 9, 8))
	w.groupHas("0@5! 1@8")
}

// Goal: a group that a task of this cluster has committed to gets no copy in any partition, and a denied one is neither shown nor changed.
// Method: the metadata of a stream task, and a denial.
func TestMirrorSparesGroups(t *testing.T) {
	w := newGroupWorld(t)
	w.commitHere(0, 3, "stream-time=5")
	w.isInUse(w.copyOffset(false, 1, 8, -1))
	if !w.groupHas("0@3!").Reserved {
		t.Error("the group is not reserved")
	}
	w.denied[runner.MirrorGroup] = errBad
	names, err := w.Groups.List(t.Context())
	g := w.Groups.Describe(t.Context(), []string{w.name})[0]
	if err != nil || len(names) > 0 || !errors.Is(g.Err, errBad) || len(g.Offsets) > 0 || !errors.Is(w.copyOffset(false, 1, 8, -1), errBad) {
		t.Errorf("despite the denial it gets %v, %v, %+v", names, err, g)
	}
}

// Goal: a share group's start offsets are copied until it has had a member. Method: copies before and after one has come and gone.
func TestMirrorCopiesStartOffsets(t *testing.T) {
	w := newGroupWorld(t)
	for n := range 2 {
		var b record.Builder
		for range 10 {
			w.must(b.Append(&record.Record{TimestampMs: 1, Value: []byte("v")}))
		}
		frame, err := b.Build(mirror.FrameRoom, record.CodecNone)
		w.must(err)
		w.must(w.Logs.Copy(t.Context(), []mirror.Copy{{Partition: w.topic.Partition(n), Frame: frame}})[0])
		w.must(w.copyOffset(true, n, 6, -1))
	}
	w.must(w.copyOffset(true, 0, 4, 6))
	if !w.groupHas("0@4 1@6").Share {
		t.Error("it is no share group")
	}
	w.heartbeat(group.KindShare, 0)
	w.heartbeat(group.KindShare, -1)
	w.isInUse(w.copyOffset(true, 0, 2, 4))
	w.groupHas("0@4! 1@6!")
}

// Goal: a deletion removes exactly the ACL that it names, and nothing changes without the owner's permission. Method: similar ACLs.
func TestMirrorChangesAccess(t *testing.T) {
	w := newGroupWorld(t)
	one := access.Rule{
		Principal: access.UserPrefix + w.name, Host: "*", Permission: access.Allow, Operation: access.Read, Kind: access.Topic, Name: "*",
		Pattern: access.Literal,
	}
	other, vague := one, one
	other.Name, vague.Name = "t", ""
	w.must(errors.Join(w.Access.CreateACLs(t.Context(), []access.Rule{one, other})...))
	w.must(w.Access.DeleteACLs(t.Context(), []access.Rule{one})[0])
	if w.Access.DeleteACLs(t.Context(), []access.Rule{vague})[0] == nil {
		t.Error("an ACL without a name is taken for a filter")
	}
	quota := []access.QuotaChange{{Entity: access.Entity{User: access.Party{Name: w.name}}, Set: map[string]float64{access.FetchBytes: 5}}}
	w.must(w.Access.AlterQuotas(t.Context(), quota)[0])

	w.denied[runner.MirrorACLs], w.denied[runner.MirrorQuotas] = errBad, errBad
	quota[0].Set = map[string]float64{access.FetchBytes: 6}
	for _, err := range slices.Concat(w.Access.CreateACLs(t.Context(), []access.Rule{one}),
		w.Access.DeleteACLs(t.Context(), []access.Rule{other}), w.Access.AlterQuotas(t.Context(), quota)) {
		if !errors.Is(err, errBad) {
			t.Errorf("a denied change ends with %v", err)
		}
	}
	clear(w.denied)
	rules, err := w.Access.ACLs()
	quotas, quotaErr := w.Access.Quotas()
	w.must(cmp.Or(err, quotaErr))
	isSet := func(q access.Quota) bool { return q.Entity == quota[0].Entity && q.Limits[access.FetchBytes] == 5 }
	if slices.Contains(rules, one) || !slices.Contains(rules, other) || !slices.ContainsFunc(quotas, isSet) {
		t.Errorf("the cluster has %v and %v", rules, quotas)
	}
}

// Goal: a dry run learns which topics do not fit, and creates none. Method: too many partitions, and a name that differs only by a dot.
func TestMirrorCapacity(t *testing.T) {
	w := newGroupWorld(t)
	w.create(w.name+".a", 1)
	errs := w.Capacity.Check(t.Context(), []mirror.NewTopic{
		{Name: w.name + "-fine", Partitions: 3, Replicas: 3}, {Name: w.name + "-wide", Partitions: 20_000}, {Name: w.name + "_a", Partitions: 1},
	})
	if _, created := w.Logs.Topic(w.name + "-fine"); created || errs[0] != nil || errs[1] == nil || errs[2] == nil {
		t.Errorf("created: %t; the errors are %v", created, errs)
	}
}
