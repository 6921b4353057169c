package metasync

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
)

const backToFive = "`millstream group reset GROUP --topic a:0 --to-offset 5 --execute`"

// cutOver promotes the topic a at offset 20, after the last copy of the groups unless it is forced.
func (w *world) cutOver(p mirror.Promotion) {
	w.t.Helper()
	if !p.Forced {
		_, err := w.finish()
		w.must(err)
	}
	p.Cut = []record.Offset{20}
	w.must(w.Logs.Promote(w.t.Context(), w.topic("a"), p))
}

func (w *world) loseSource() {
	w.fail(kmsg.Metadata, kerr.UnknownServerError, kfake.Fault{})
	w.fail(kmsg.OffsetFetch, kerr.UnknownServerError, kfake.Fault{})
}

func (w *world) commitHere() { w.here.set("g", mirror.GroupOffset{Topic: "a", Offset: 20}) }

// Goal: the first commit of a late group is a warning with the copied offset, whatever happens between the copy and that commit, and an
// orderly move is none. Method: the log ends at 20 when the group is copied at 5; in each event, the control reaches 20 there first.
func TestFirstCommitAfterThePromotion(t *testing.T) {
	for name, event := range map[string]func(*world){
		"promoted":           func(w *world) { w.cutOver(mirror.Promotion{}); w.refresh() },
		"at once":            func(w *world) { w.cutOver(mirror.Promotion{}) },
		"forced":             func(w *world) { w.refresh(); w.cutOver(mirror.Promotion{Forced: true}); w.refresh() },
		"reversed":           func(w *world) { w.cutOver(mirror.Promotion{Reverse: true}); w.refresh(); w.commit("g", "a", 20, "") },
		"restarts":           func(w *world) { w.cutOver(mirror.Promotion{}); w.restart(); w.refresh(); w.restart() },
		"the source is lost": func(w *world) { w.refresh(); w.loseSource(); w.cutOver(mirror.Promotion{Forced: true}); w.restart() },
		"another topic is still mirrored": func(w *world) {
			w.create("b", 1)
			w.commit("g", "b", 0, "")
			w.cutOver(mirror.Promotion{})
			w.refresh()
		},
		"the group is deleted there, and nothing is promoted": func(w *world) {
			w.commit("other", "a", 20, "")
			w.refresh()
			_, err := w.Admin.DeleteGroup(w.t.Context(), "g")
			w.must(err)
			w.refresh()
		},
	} {
		for _, orderly := range []bool{false, true} {
			t.Run(fmt.Sprint(name, "/orderly=", orderly), func(t *testing.T) {
				w := newGroupWorld(t)
				w.fill("a", 20, 20)
				w.commit("g", "a", 5, "")
				if w.refresh(); orderly {
					w.commit("g", "a", 20, "")
				}
				event(w)
				w.healthy()
				w.commitHere()
				if w.refresh(); !orderly {
					w.warns("group g: it has committed in topic a", "may have skipped records", backToFive)
					w.restart()
					w.refresh()
					w.warns("group g: ", backToFive)
					w.Advance(lateShown)
					w.refresh()
				}
				w.healthy()
				w.refresh()
				w.restart()
				w.rests()
				w.healthy()
				w.equal("what stays stored", w.part.memory.keys(prefixLate+topicMark(w.topic("a").ID)+"/"), "[]")
			})
		}
	}
}

// Goal: a first copy that the promotion makes is watched too, although it stores nothing. Method: no refresh sees the group before.
func TestFirstCopyByThePromotion(t *testing.T) {
	for name, c := range map[string]struct {
		first  int64 // -1: the other cluster lacks the group
		then   func(*world)
		warned bool
	}{
		"a refresh precedes the commit": {5, (*world).refresh, true},
		"none does":                     {5, func(*world) {}, true},
		"the source responds later": {5, func(w *world) {
			outage := w.fail(kmsg.OffsetFetch, kerr.UnknownServerError, kfake.Fault{})
			w.commitHere()
			w.refresh()
			outage.Remove()
		}, true},
		"at the cut":             {20, (*world).refresh, false},
		"at the cut, and faster": {20, func(*world) {}, false},
		"a consumer joins":       {5, func(w *world) { w.refresh(); w.here.group("g").Joined = true }, false},
		"a new group":            {-1, func(*world) {}, false},
	} {
		t.Run(name, func(t *testing.T) {
			w := newGroupWorld(t)
			if w.fill("a", 20, 20); c.first >= 0 {
				w.commit("g", "a", c.first, "")
			}
			w.cutOver(mirror.Promotion{})
			c.then(w)
			w.commitHere()
			if w.refresh(); c.warned {
				w.warns("group g: ", backToFive)
			} else {
				w.healthy()
			}
		})
	}
}

// Goal: a start that the coordinator has seen outlasts the promotion too. Method: it forgets the start with the commit.
func TestEarlyStartAfterThePromotion(t *testing.T) {
	w := newGroupWorld(t)
	w.fill("a", 20, 20)
	w.commit("g", "a", 5, "")
	w.part.env.Target.Groups = askedBeforeCopy{w.here}
	w.refresh()
	w.cutOver(mirror.Promotion{})
	w.refresh()
	w.commitHere()
	w.refresh()
	w.warns("group g: ", "has found no offset here before the copy", backToFive)
}

// Goal: a removal names the groups that have committed, and those that have yet to, without the other cluster and without a write. Method:
// no refresh follows the promotion; the control was copied at the cut.
func TestLateGroups(t *testing.T) {
	w := newGroupWorld(t)
	w.fill("a", 20, 20)
	w.commit("g", "a", 5, "")
	w.commit("waiting", "a", 5, "")
	w.commit("control", "a", 20, "")
	w.refresh()
	w.commit("last", "a", 5, "")
	w.cutOver(mirror.Promotion{})
	w.commitHere()
	env, writes := w.env(), w.here.writes
	env.Source = nil
	committed, undecided, err := LateGroups(t.Context(), env)
	w.must(err)
	w.equal("the groups that have committed", len(committed), "1")
	w.equal("g is named", strings.HasPrefix(committed[0], "group g: ") && strings.Contains(committed[0], backToFive), "true")
	w.equal("the undecided", undecided, "[groups last, waiting: "+uncommitted.text()+"]")
	w.equal("writes", w.here.writes-writes, "0")

	w.here.denied = errInjected
	_, _, err = LateGroups(t.Context(), env)
	w.equal("the error", err, uncheckedCommits(errInjected).Error())
	w.refresh()
	w.warns("whether consumers have skipped records is unknown")
}

// Goal: the remedy skips nothing, however many partitions there are. Method: a table.
func TestResetCommands(t *testing.T) {
	many := copies{}
	for n := range record.Partition(copiesInWarning + 1) {
		many[n] = 100 - record.Offset(n)
	}
	for want, c := range map[string]copies{
		"--topic a --to-time TIME": {}, "--topic a:3 --to-offset 7": {3: 7}, "PARTITION=OFFSET of 0=5 1=7": {1: 7, 0: 5},
		"--topic a --to-offset 84": many,
	} {
		if got := (&suspect{topic: mirror.Topic{Name: "a"}, copies: c}).reset(); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// Goal: copies survive their text, and no text breaks the parser. Method: seeded copies are the corpus.
func FuzzCopies(f *testing.F) {
	random := rand.New(rand.NewPCG(1, 1))
	for size := range 20 {
		c := copies{}
		for range size {
			c[record.Partition(random.Int32())] = record.Offset(random.Int64())
		}
		if got := parseCopies(c.String()); !maps.Equal(got, c) {
			f.Fatalf("%v becomes %v", c, got)
		}
		f.Add(c.String() + " =1 x -1=2")
	}
	f.Fuzz(func(t *testing.T, note string) {
		if c := parseCopies(note); !maps.Equal(parseCopies(c.String()), c) {
			t.Errorf("%q is not stable", note)
		}
	})
}
