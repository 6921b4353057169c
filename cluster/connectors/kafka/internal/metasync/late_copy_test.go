package metasync

import (
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/mirror"
)

// Goal: a group that may have skipped records is named without any help from its coordinator, and others are not. Method: the log here
// ends at 20 when the group is first copied; then something happens, and the group commits here.
func TestLateCopy(t *testing.T) {
	for name, c := range map[string]struct {
		first  int64
		then   func(*world)
		warned bool
	}{
		"behind the end":       {5, func(*world) {}, true},
		"the task restarts":    {5, (*world).restart, true},
		"at the end":           {20, func(*world) {}, false},
		"it reaches the end":   {5, func(w *world) { w.commit("g", "a", 20, "") }, false},
		"it advances a little": {5, func(w *world) { w.commit("g", "a", 19, "") }, true},
		"it reaches the end after a restart": {5, func(w *world) {
			w.restart()
			w.commit("g", "a", 20, "")
		}, false},
		"members commit":            {5, func(w *world) { w.joinThere("g"); w.here.group("g").OnlyMembersCommit = true }, false},
		"members commit only here":  {5, func(w *world) { w.here.group("g").OnlyMembersCommit = true }, true},
		"a member joins and leaves": {5, (*world).joinAndLeave, true},
		"the mark is not stored": {5, func(w *world) {
			w.must(w.part.memory.set(w.t.Context(), map[string]string{groupKey("g"): ""}))
			w.restart()
		}, true},
	} {
		t.Run(name, func(t *testing.T) {
			w := newGroupWorld(t)
			w.fill("a", 20, 20)
			w.commit("g", "a", c.first, "")
			w.refresh()
			c.then(w)
			w.refresh()
			w.healthy()
			w.here.set("g", mirror.GroupOffset{Topic: "a", Offset: 20})
			if w.refresh(); c.warned {
				w.warns("group g: ", "may have skipped records")
				w.Advance(lateShown)
				w.refresh()
			}
			w.healthy()
			w.restart()
			w.rests()
			w.healthy()
		})
	}
}

// Goal: a promotion names a late group that has yet to commit here. Method: a refresh makes the first copy, or the promotion does,
// in its last pass or an earlier one.
func TestLateCopyInAPromotion(t *testing.T) {
	for name, before := range map[string]func(*world){
		"refresh": (*world).refresh, "last pass": func(*world) {}, "earlier pass": func(w *world) {
			_, err := w.finish()
			w.must(err)
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newGroupWorld(t)
			w.fill("a", 20, 20)
			w.commit("g", "a", 5, "")
			before(w)
			warnings, err := w.finish()
			w.must(err)
			w.equal("it warns", strings.Contains(warnings, "group g: its offsets were first copied"), "true")
			w.equal("it has the offset", strings.Contains(warnings, backToFive), "true")
		})
	}
}

// Goal: a promotion without the other cluster names a late group too. Method: the control was copied at the end of the log.
func TestLateCopyWithoutTheSource(t *testing.T) {
	w := newGroupWorld(t)
	w.fill("a", 20, 20)
	w.commit("late", "a", 5, "")
	w.commit("control", "a", 20, "")
	w.refresh()
	warnings := Doubts(t.Context(), w.request(), []mirror.Topic{w.topic("a")})
	w.equal("it warns", len(warnings) == 1 && strings.HasPrefix(warnings[0], "group late: its offsets were first copied"), "true")
	w.equal("it has the offset", strings.Contains(warnings[0], backToFive), "true")
}

// joinAndLeave has a member of the group g commit in another topic, before a consumer without membership does.
func (w *world) joinAndLeave() {
	w.joinThere("g")
	g := w.here.group("g")
	g.HasMembers, g.OnlyMembersCommit = true, true
	w.refresh()
	g.HasMembers, g.OnlyMembersCommit = false, false
}
