package metasync

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

const backToFive = "`millstream group reset GROUP --topic a:0 --to-offset 5 --execute`"

// cutOver promotes the topic a at offset 20, after the last copy of the groups unless it is forced.
func (w *world) cutOver(p mirror.Promotion) {
	w.t.Helper()
	if !p.Forced {
		_, err := w.finish()
		w.must(err)
	}
	p.Time, p.Cut = w.Now(), []record.Offset{20}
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
				if topic := w.topic("a"); name == "reversed" {
					named := ReturningGroups(t.Context(), w.request(), []mirror.Topic{topic})
					w.equal("the end of the way back names it", strings.Contains(fmt.Sprint(named), backToFive), fmt.Sprint(!orderly))
					w.must(w.Logs.Promote(t.Context(), topic, mirror.Promotion{}))
					w.refresh()
				}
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
		"at the cut":                    {20, (*world).refresh, false},
		"at the cut, and faster":        {20, func(*world) {}, false},
		"members commit":                {5, func(w *world) { w.refresh(); w.here.group("g").OnlyMembersCommit = true }, false},
		"a member joins and leaves":     {5, (*world).joinAndLeave, true},
		"a new group":                   {-1, func(*world) {}, false},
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
	w.warns("group g: ", "started without a copied offset", backToFive)
}

// Goal: a commit that may have replaced the promotion's first copy is a warning if the other cluster cannot tell. Method: it fails in three
// ways at the review. The control is a group that commits after the review.
func TestReviewWithoutTheSource(t *testing.T) {
	for name, lose := range map[string]func(*world){
		"lost":          (*world).loseSource,
		"denied":        func(w *world) { w.fail(kmsg.OffsetFetch, kerr.GroupAuthorizationFailed, kfake.Fault{}) },
		"not connected": nil,
	} {
		t.Run(name, func(t *testing.T) {
			const doubt = "group g: it has committed in topic a, and the mirror cannot tell whether it has skipped records"
			w := newGroupWorld(t)
			w.fill("a", 20, 20)
			w.commit("g", "a", 5, "")
			w.cutOver(mirror.Promotion{})
			if w.commitHere(); lose == nil {
				env := w.request()
				env.Source = nil
				w.unwatched(env, doubt)
				w.Advance(lateShown)
				w.unwatched(env, doubt)
				named, err := Unwatched(t.Context(), env, Removed)
				w.equal("after the removal", []any{named, err}, "[[] <nil>]")
				w.here.group("g").Joined = true
				w.unwatched(env)
				return
			}
			lose(w)
			w.refresh()
			w.here.set("new", mirror.GroupOffset{Topic: "a", Offset: 20})
			w.refresh()
			w.warns(doubt, "--to-time TIME")
			w.Advance(lateShown)
			w.refresh()
			w.healthy()
		})
	}
}

// Goal: an unanswered review is repeated, for a limited time. Method: the other cluster returns in time or too late. It has the group g,
// and lacks the other one.
func TestReviewIsRepeated(t *testing.T) {
	for _, inTime := range []bool{true, false} {
		t.Run(fmt.Sprint("inTime=", inTime), func(t *testing.T) {
			w := newGroupWorld(t)
			w.fill("a", 20, 20)
			w.commit("g", "a", 5, "")
			w.cutOver(mirror.Promotion{})
			w.commitHere()
			w.here.set("new", mirror.GroupOffset{Topic: "a", Offset: 20})
			failure := w.fail(kmsg.OffsetFetch, kerr.UnknownServerError, kfake.Fault{})
			if w.refresh(); !inTime {
				w.Advance(reviewRetries)
			}
			w.refresh()
			failure.Remove()
			if w.refresh(); inTime {
				w.warns("group g: ", backToFive)
				w.warns("group new: ", "cannot tell") // it may have been deleted there meanwhile
			} else {
				w.warns("groups g, new: ", "cannot tell")
			}
			w.equal("the review", w.part.memory.note(reviewKey(topicMark(w.topic("a").ID))), reviewDone)
		})
	}
}

// Goal: an idle partition does not clear a group whose copy in another is unknown. Method: each kind of promotion. The control has
// both copies.
func TestPartitionWithoutACopy(t *testing.T) {
	for _, p := range []mirror.Promotion{{}, {Forced: true}, {Reverse: true}} {
		p.Cut = []record.Offset{5, 20}
		s := suspect{topic: mirror.Topic{Name: "a", Promotion: &p}, copies: copies{0: 5}, own: copies{0: 5, 1: 20}}
		if s.isBack() || s.isHarmless(nil) || !strings.Contains(s.reset(), "--to-time") || !strings.Contains(s.reset(), backToFive) {
			t.Errorf("%+v: it is cleared, or its remedy is %q", p, s.reset())
		}
		if s.copies[1] = 20; !s.isBack() || !s.isHarmless(nil) {
			t.Errorf("%+v: it is not cleared with both copies", p)
		}
	}
}

// Goal: the warning ends for good once the group is back at its copies, and no sooner. Method: a reset too far, and then the right one.
func TestResetEndsTheWarning(t *testing.T) {
	for _, promoted := range []bool{false, true} {
		t.Run(fmt.Sprint("promoted=", promoted), func(t *testing.T) {
			w := newGroupWorld(t)
			w.fill("a", 20, 20)
			w.commit("g", "a", 5, "")
			if w.refresh(); promoted {
				w.cutOver(mirror.Promotion{})
			}
			for _, offset := range []record.Offset{20, 6} {
				w.here.set("g", mirror.GroupOffset{Topic: "a", Offset: offset})
				w.refresh()
				w.warns("group g: ", "may have skipped records")
			}
			w.here.set("g", mirror.GroupOffset{Topic: "a", Offset: 5})
			w.refresh()
			w.commitHere()
			w.refresh()
			w.healthy()
		})
	}
	half := suspect{copies: copies{0: 5, 1: 7}}
	if half.observe([]mirror.GroupOffset{{Offset: 5}, {Partition: 1, Offset: 7, Copied: true}}); half.isBack() {
		t.Error("a partition without a commit counts as reset")
	}
}

// unwatched wants one warning for each pattern, in order.
func (w *world) unwatched(env *site.Env, patterns ...string) {
	w.t.Helper()
	warnings, err := Unwatched(w.t.Context(), env, Idle)
	w.must(err)
	matches := func(warning, pattern string) bool { return regexp.MustCompile("^" + pattern).MatchString(warning) }
	if !slices.EqualFunc(warnings, patterns, matches) {
		w.t.Fatalf("got %q, want %q", warnings, patterns)
	}
}

// Goal: without a task, the groups that have committed and those that have yet to are named with their copies, without the other cluster
// and without a write. Method: no refresh follows the promotion; the control was copied at the cut.
func TestUnwatchedGroups(t *testing.T) {
	w := newGroupWorld(t)
	w.fill("a", 20, 20)
	w.commit("g", "a", 5, "")
	w.commit("waiting", "a", 5, "")
	w.commit("control", "a", 20, "")
	w.refresh()
	w.unwatched(w.request(), "groups g, waiting: it has yet to commit.*"+backToFive)
	w.commit("last", "a", 5, "")
	w.cutOver(mirror.Promotion{})
	w.commitHere()
	env, writes := w.env(), w.here.writes
	env.Source = nil
	w.unwatched(env, "group g: it has committed.*if you have reset it since.*"+backToFive+".*of that run$",
		"groups last, waiting: it has yet to commit.*"+backToFive)
	w.equal("writes", w.here.writes-writes, "0")

	w.here.denied = errInjected
	_, err := Unwatched(t.Context(), env, Idle)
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

// Goal: members that start before their group is copied are named with its offset in the other cluster, whenever they start and commit.
// Method: the group is at 5 there, and commits 20 here. The control is a group that the other cluster lacks.
func TestMembersWithoutACopy(t *testing.T) {
	join := func(w *world) { w.here.group("g").HasMembers = true; w.commit("g", "a", 5, "") }
	for name, event := range map[string]func(*world){
		"promoted": func(w *world) { join(w); w.refresh(); w.cutOver(mirror.Promotion{}); w.refresh() },
		"the source is lost": func(w *world) {
			join(w)
			w.commit("g", "a", 3, "")
			w.refresh()
			w.commit("g", "a", 5, "")
			w.refresh()
			w.loseSource()
			named := fmt.Sprint(Doubts(w.t.Context(), w.request(), []mirror.Topic{w.topic("a")}))
			w.equal("the forced promotion names it", strings.Contains(named, backToFive), "true")
			w.cutOver(mirror.Promotion{Forced: true})
			w.restart()
		},
		"paused until it has committed":      func(w *world) { join(w); w.cutOver(mirror.Promotion{}) },
		"paused until before that":           func(w *world) { join(w); w.cutOver(mirror.Promotion{}); w.refresh() },
		"it appears before the first review": func(w *world) { w.cutOver(mirror.Promotion{Reverse: true}); join(w) },
		"it appears afterwards":              func(w *world) { w.cutOver(mirror.Promotion{}); w.refresh(); join(w) },
	} {
		t.Run(name, func(t *testing.T) {
			w := newGroupWorld(t)
			w.fill("a", 20, 20)
			event(w)
			w.commitHere()
			w.here.set("new", mirror.GroupOffset{Topic: "a", Offset: 20})
			w.here.group("new").Joined = true
			w.refresh()
			w.warns("group g: it has committed in topic a", backToFive)
			w.here.set("g", mirror.GroupOffset{Topic: "a", Offset: 5})
			w.refresh()
			w.commitHere()
			w.refresh()
			w.healthy()
		})
	}
}

// Goal: a group without a copy is not named if it is reset in time, or if a way back has committed it there. Method: it reads on.
func TestLaterReviewsSpare(t *testing.T) {
	for name, event := range map[string]func(*world){
		"a reset": func(w *world) { w.cutOver(mirror.Promotion{}); w.refresh(); w.commit("g", "a", 5, "") },
		"a reset right after the last commit there": func(w *world) {
			w.cutOver(mirror.Promotion{})
			w.commit("g", "a", 3, "")
			w.refresh()
			w.commit("g", "a", 5, "")
		},
		"a way back": func(w *world) {
			w.cutOver(mirror.Promotion{Reverse: true})
			w.refresh()
			w.refresh()
			isNew := connect.Position{Where: site.ReturnedKey("a", 0, "g"), Note: "new " + w.topic("a").ID.String()}
			w.must(w.env().Store(w.t.Context(), isNew))
			w.must(w.Logs.Promote(w.t.Context(), w.topic("a"), mirror.Promotion{}))
			w.commit("g", "a", 5, "")
			w.commitHere()
			w.refresh()
			w.healthy()
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newGroupWorld(t)
			w.fill("a", 20, 20)
			event(w)
			w.here.set("g", mirror.GroupOffset{Topic: "a", Offset: 5})
			w.refresh()
			w.commitHere()
			w.Advance(reviewInterval)
			w.refresh()
			w.healthy()
		})
	}
}

// Goal: the remedy for a group that has read beyond the cut there skips no record here. Method: it commits 25 there after a cut at 20.
func TestGroupBeyondTheCut(t *testing.T) {
	for _, isFirstReview := range []bool{false, true} {
		t.Run(fmt.Sprint("isFirstReview=", isFirstReview), func(t *testing.T) {
			w := newGroupWorld(t)
			w.fill("a", 20, 20)
			if w.cutOver(mirror.Promotion{}); !isFirstReview {
				w.refresh()
			}
			w.commit("g", "a", 25, "")
			w.here.set("g", mirror.GroupOffset{Topic: "a", Offset: 30})
			w.refresh()
			w.warns("group g: ", "--to-offset 20 ")
		})
	}
}

// Goal: a group that has caught up there is named too, if it starts here after later records. Method: no review precedes its commit.
func TestCaughtUpGroupWithoutACopy(t *testing.T) {
	for _, reverse := range []bool{false, true} {
		t.Run(fmt.Sprint("reverse=", reverse), func(t *testing.T) {
			w := newGroupWorld(t)
			w.fill("a", 20, 20)
			w.cutOver(mirror.Promotion{Reverse: reverse})
			w.commit("g", "a", 20, "")
			w.here.set("g", mirror.GroupOffset{Topic: "a", Offset: 30})
			w.refresh()
			w.warns("group g: ", "--to-offset 20 ")
		})
	}
}

// Goal: a mirror that is added again after the promotion names a group that then moves without a copy, and only its dry run names one
// that had moved before. Method: both are at 5 there, and commit 20 here.
func TestGroupsOfAMirrorAddedAgain(t *testing.T) {
	for _, reverse := range []bool{false, true} {
		t.Run(fmt.Sprint("reverse=", reverse), func(t *testing.T) {
			w := newGroupWorld(t)
			w.fill("a", 20, 20)
			w.commit("moved", "a", 5, "")
			w.cutOver(mirror.Promotion{Reverse: reverse})
			w.here.set("moved", mirror.GroupOffset{Topic: "a", Offset: 20})
			w.must(w.part.memory.keepOnly(t.Context(), prefix, func(string) bool { return false }))
			w.restart()
			w.commit("g", "a", 5, "")
			w.here.set("new", mirror.GroupOffset{Topic: "a", Offset: 20})
			var plan mirror.Plan
			w.must(Plan(t.Context(), w.request(), &plan))
			named := slices.DeleteFunc(plan.Findings, func(f mirror.Finding) bool { return !strings.Contains(f.Remedy, backToFive) })
			if len(named) != 1 || named[0].Subject != "group moved" || named[0].Blocks {
				t.Errorf("the dry run names %v", named)
			}
			w.refresh()
			w.Advance(reviewInterval)
			w.refresh()
			w.healthy()
			w.commitHere()
			w.refresh()
			w.warns("group g: it has committed in topic a", backToFive)
		})
	}
}
