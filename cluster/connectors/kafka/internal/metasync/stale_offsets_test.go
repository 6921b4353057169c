package metasync

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
)

// newCopiedWorld has copied the groups g and other at offset 2 of topic a.
func newCopiedWorld(t *testing.T) *world {
	w := newGroupWorld(t)
	w.fill("a", 5, 5)
	w.commit("g", "a", 2, "")
	w.commit("other", "a", 2, "")
	w.refresh()
	w.has("g", "a/0@2")
	return w
}

func (w *world) blocks(env *site.Env, text string) {
	w.t.Helper()
	if _, err := Finish(w.t.Context(), env, nil); !strings.Contains(fmt.Sprint(err), text) {
		w.t.Fatalf("a promotion gets %v, want %q", err, text)
	}
}

// Goal: copied offsets that are no longer selected are named, and block a promotion, until the group is used or deleted here. Method: the
// group is excluded, and then its topic.
func TestUnselectedCopies(t *testing.T) {
	w := newCopiedWorld(t)
	w.joinThere("g")
	w.refresh()
	env := w.env()
	env.HasGroup = func(name string) bool { return name != "g" }
	w.part = New(env).(*refresher)
	w.refresh()
	w.warns("group g", "no longer select", "group delete", "mirror alter old")
	w.blocks(env, "group g: the settings no longer select it")
	alone := strings.Join(Doubts(t.Context(), env, w.Logs.Topics()), "\n")
	w.equal("without the other cluster", strings.Count(alone, "no longer select it"), "1")
	w.has("g", "a/0@2")

	w.here.set("g", mirror.GroupOffset{Topic: "a", Offset: 3})
	w.refresh()
	w.warns("group g: it has committed in topic a") // it was copied behind the end, and no member has committed
	w.here.group("g").OnlyMembersCommit = true
	w.refresh()
	w.healthy()
	w.blocks(env, "<nil>")

	env = w.request()
	env.HasTopic = func(string) bool { return false }
	w.blocks(env, "topic a: the settings no longer select it")
}

// Goal: a promotion names an excluded group that has moved in only some partitions of a topic. Method: it commits in the second of two.
func TestPartlyMovedGroup(t *testing.T) {
	w := newWorld(t, nil)
	w.create("a", 2)
	w.commit("g", "a", 0, "")
	w.refresh()
	w.here.set("g", mirror.GroupOffset{Topic: "a", Partition: 1})
	env := w.request()
	env.HasGroup = func(name string) bool { return name != "g" }
	warnings, err := Finish(t.Context(), env, nil)
	if w.must(err); len(warnings) != 1 || !strings.Contains(warnings[0], "group g: it is in use here, and also has copied offsets") {
		t.Fatalf("a promotion warns of %q", warnings)
	}
}

// Goal: a group that the other cluster hides keeps its copies, which are named and block a promotion. Method: it is not listed, and denied.
func TestHiddenCopies(t *testing.T) {
	w := newCopiedWorld(t)
	_, err := w.Admin.DeleteGroup(t.Context(), "g")
	w.must(err)
	w.fail(kmsg.OffsetFetch, kerr.GroupAuthorizationFailed, kfake.Fault{Group: "g"})
	w.refresh()
	w.warns("group g", "may be outdated", "Describe on the group", "group delete")
	w.blocks(w.request(), "group g: the other cluster denies")
	w.has("g", "a/0@2")
}

// Goal: copies of deleted offsets stay. A promotion names them, and goes on. Method: the group is deleted there.
func TestDeletedCopies(t *testing.T) {
	w := newCopiedWorld(t)
	_, err := w.Admin.DeleteGroup(t.Context(), "g")
	w.must(err)
	w.refresh()
	w.has("g", "a/0@2")
	w.healthy()
	warnings, err := Finish(t.Context(), w.request(), nil)
	if w.must(err); !strings.Contains(strings.Join(warnings, "\n"), "group g: the other cluster has deleted offsets") {
		t.Fatalf("a promotion warns of %q", warnings)
	}
}
