package reverse

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/sitetest"
	"github.com/millstream-io/millstream/cluster/mirror"
)

// shiftedWorld has the records 2, 3, 5, 6 and 8 here, which are 2 to 6 there, and a marker at the end.
func shiftedWorld(t *testing.T, settings map[string]string) *world {
	w := newWorld(t, settings)
	for _, words := range []string{"c=1 d=1", "e=1 f=1", "g=1"} {
		w.write(words)
		w.Logs.Skip("t", 0, 1)
	}
	w.start()
	return w
}

// Goal: offsets are translated and keep their metadata; a rewind here is followed, and what happens there after moving back is kept.
// Method: one group's life, with restarts of the task.
func TestGroupGoesBack(t *testing.T) {
	w := shiftedWorld(t, nil)
	w.groups.Commit("stayed", false, mirror.GroupOffset{Topic: "t", Offset: 1, Copied: true})
	w.commit("g", 6, "first")
	w.expectGroup("g", 5, "first")
	w.expectGroup("stayed", -1, "")
	w.commit("g", 10, "end")
	w.expectGroup("g", 7, "end")
	w.stop()
	w.commit("g", 3, "")
	w.start()
	w.expectGroup("g", 3, "")
	for _, there := range []int64{1, 6} {
		w.commitThere("g", there)
		w.start()
		w.expectGroup("g", there, "")
	}
	w.commit("g", 5, "")
	if w.expectGroup("g", 6, ""); !sitetest.Warns(w.part, `group "g"`, "both clusters") {
		t.Errorf("the warnings are %q", w.part.Warnings())
	}
	w.groups.Delete("g")
	w.complete()
	if _, kept := w.Stored()["reverse/group/t/0/g"]; kept || len(w.part.Warnings()) > 0 {
		t.Errorf("the deleted group is still stored (%v), or warned of: %q", kept, w.part.Warnings())
	}
}

// Goal: a group with members there is left alone, and counted as behind until they have left. Method: a consumer of another topic.
func TestGroupWithMembersThere(t *testing.T) {
	w := shiftedWorld(t, nil)
	sitetest.Must(t, w.Source.CreateTopic("other", 1, nil))
	consumer := w.NewClient(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("other"))
	_, err := w.Source.WaitGroupStable(t.Context(), "g", 1)
	sitetest.Must(t, err)
	w.commit("g", 6, "")
	w.await("it is behind", func(row mirror.TopicProgress) bool { return row.GroupsBehind == 1 })
	w.warns(`group "g" has members`)
	consumer.Close()
	w.expectGroup("g", 5, "")
}

// Goal: a group is not moved beyond the records that are there, and the way back is not complete until both are.
// Method: the source rejects writes for a while; Finish must agree with the status.
func TestGroupAheadOfTheCopy(t *testing.T) {
	w := shiftedWorld(t, nil)
	w.complete()
	fault := w.Source.Fault(produceFault(kerr.TopicAuthorizationFailed, -1))
	w.write("h i")
	w.commit("g", 12, "")
	w.await("it is behind", func(row mirror.TopicProgress) bool { return row.GroupsBehind == 1 && row.LagRecords == 2 })
	w.warns("allow the mirror's user to write")
	if got, _ := w.Admin.FetchManyOffsets(t.Context(), "g")["g"].Fetched.Lookup("t", 0); got.At != 7 {
		t.Errorf("the group is at %d there, want the end", got.At)
	}
	if missing := w.missing(); !strings.Contains(missing, "t/0 has 2 offsets") {
		t.Errorf("Finish misses %q", missing)
	}
	fault.Remove()
	w.expectGroup("g", 9, "")
}

// Goal: after compaction a translation repeats records rather than skip one, and says so. Method: a copied record vanishes.
func TestGroupAfterCompaction(t *testing.T) {
	w := shiftedWorld(t, map[string]string{"cleanup.policy": "compact"})
	w.complete()
	w.Logs.Remove("t", 0, 2)
	w.commit("g", 6, "")
	if w.expectGroup("g", 4, ""); !sitetest.Warns(w.part, `group "g"`, "up to 1 record of") {
		t.Errorf("the warnings are %q", w.part.Warnings())
	}
	w.commit("g", 10, "")
	if w.expectGroup("g", 7, ""); len(w.part.Warnings()) > 0 {
		t.Errorf("after it has caught up, the warnings are %q", w.part.Warnings())
	}
}

// Goal: the start offset of a share group goes back too. Method: one that has had members here.
func TestShareGroupGoesBack(t *testing.T) {
	w := shiftedWorld(t, nil)
	w.groups.Commit("s", true, mirror.GroupOffset{Topic: "t", Offset: 6})
	w.complete()
	described, err := w.Admin.DescribeShareGroupOffsets(t.Context(), "s")
	if got, _ := described["s"].Offsets.Lookup("t", 0); err != nil || got.StartOffset != 5 {
		t.Errorf("the share group has %+v there, %v", got, err)
	}
}

// Goal: the way back is refused to a user who may only read. Method: kfake with ACLs; a user who may write is the control.
func TestPermitted(t *testing.T) {
	may := func(operations ...kmsg.ACLOperation) (acls []kfake.ACL) {
		for _, o := range operations {
			acls = append(acls, kfake.ACL{
				Resource: kmsg.ACLResourceTypeTopic, Name: "t", Pattern: kmsg.ACLResourcePatternTypeLiteral, Operation: o, Allow: true,
			})
		}
		return acls
	}
	s := sitetest.New(t, kfake.EnableSASL(), kfake.EnableACLs(), kfake.SeedTopics(1, "t"),
		kfake.User("PLAIN", "reader", "x", may(kmsg.ACLOperationRead)...),
		kfake.User("PLAIN", "writer", "x", may(kmsg.ACLOperationRead, kmsg.ACLOperationWrite)...))
	for user, permitted := range map[string]bool{"reader": false, "writer": true} {
		env := s.Env(nil)
		env.Source = s.NewClient(kgo.SASL(plain.Auth{User: user, Pass: "x"}.AsMechanism()))
		_, err := Permitted(t.Context(), env, []string{"t"})
		if (err == nil) != permitted || err != nil && !strings.Contains(err.Error(), "write t") {
			t.Errorf("%s: %v", user, err)
		}
	}
}

// Goal: a group that has read records which the task has not seen yet is behind, and one that was set beyond the end is not.
// Method: two rounds over the same copy of a partition, before and after a write.
func TestGroupBeyondTheKnownEnd(t *testing.T) {
	w := newWorld(t, nil)
	p := *examined(t.Context(), w.env(), w.Logs.Topics())[0]
	w.commit("g", 3, "")
	for _, want := range []int64{0, 1} {
		round, err := newGroupCopier(w.env()).copy(t.Context(), []partition{p})
		if got := round.partitions[p.Partition].behind; err != nil || got != want {
			t.Errorf("%d offsets are behind, want %d; %v", got, want, err)
		}
		w.write("c")
	}
}
