package metasync

import (
	"context"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/mirror"
)

// askedBeforeCopy is a cluster in which a consumer without membership has found no offset just before each copy.
type askedBeforeCopy struct{ *localCluster }

func (c askedBeforeCopy) Copy(ctx context.Context, groups []mirror.GroupCopy) []error {
	errs := c.localCluster.Copy(ctx, groups)
	for _, g := range groups {
		for i := range c.group(g.Name).Offsets {
			c.group(g.Name).Offsets[i].Early = true
		}
	}
	return errs
}

// Goal: a consumer that has found no offset before the copy is a warning until its group is deleted, whatever the coordinator forgets.
// Method: right after the copy, the consumer commits and both the coordinator and the task restart.
func TestEarlyStartWithoutMembership(t *testing.T) {
	w := newGroupWorld(t)
	w.fill("a", 20, 20)
	w.commit("g", "a", 5, "")
	w.part.env.Target.Groups = askedBeforeCopy{w.here}
	w.refresh()
	w.has("g", "a/0@5")
	w.warns("group g: ", "auto.offset.reset")

	w.here.set("g", mirror.GroupOffset{Topic: "a", Offset: 20})
	w.restart()
	w.rests()
	w.warns("group g: ", "auto.offset.reset")

	delete(w.here.groups, "g")
	w.refresh()
	w.has("g", "a/0@5")
	w.healthy()
	w.restart()
	w.rests()
	w.healthy()
}

// Goal: a promotion names such a consumer if it makes the first copy itself. Method: no refresh sees the group.
func TestEarlyStartInAPromotion(t *testing.T) {
	w := newGroupWorld(t)
	w.fill("a", 20, 20)
	w.commit("g", "a", 5, "")
	env := w.request()
	env.Target.Groups = askedBeforeCopy{w.here}
	warnings, err := Finish(t.Context(), env, nil)
	w.must(err)
	w.equal("it warns", strings.Contains(strings.Join(warnings, "\n"), "group g: it was used here before"), "true")
}

// Goal: to find no offset is in order where the other cluster has none either. Method: a group that has moved reads one more partition.
func TestNoOffsetOnEitherSide(t *testing.T) {
	w := newWorld(t, nil)
	w.create("a", 2)
	w.commit("g", "a", 0, "")
	w.refresh()
	w.here.set("g", mirror.GroupOffset{Topic: "a"})
	w.here.set("g", mirror.GroupOffset{Topic: "a", Partition: 1, Early: true})
	w.refresh()
	w.healthy()
}
