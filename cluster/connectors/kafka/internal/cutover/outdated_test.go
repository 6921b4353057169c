package cutover

import (
	"fmt"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/reverse"
	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/sitetest"
	"github.com/millstream-io/millstream/cluster/mirror"
)

// plan returns the findings of a dry run, which has no source offsets.
func (w *world) plan() []mirror.Finding {
	env, plan := w.env(), mirror.Plan{}
	env.Stored = nil
	Plan(w.t.Context(), env, &plan)
	return plan.Findings
}

// Goal: after going back, records in the old topic are a problem for the status and for each request, but those of the way back are not.
// Method: a record goes back with another offset; then clients write there.
func TestSecondAttempt(t *testing.T) {
	w := newWorld(t)
	w.promote(mirror.Promote{Reverse: true})
	if found := w.plan(); len(found) != 1 || found[0].Blocks {
		t.Errorf("the findings are %+v", found)
	}
	w.Logs.Skip("t", 0, 2)
	w.goBack("d")
	if found := w.plan(); len(found) != 1 || found[0].Blocks {
		t.Errorf("after the way back, the findings are %+v", found)
	}
	part := NewWatch(w.env())
	sitetest.Run(t, part)
	w.verify(mirror.VerifiedTopic{Name: "t", Verdict: mirror.Equal, Records: 3})
	if warnings := append(w.awaitLook(part), w.promote(mirror.Promote{}).Warnings...); len(warnings) > 0 {
		t.Fatalf("the warnings are %q", warnings)
	}

	w.Produce("t", 0, "e")
	const place = "does not copy (partition 0 from offset 4)"
	expect(t, w.awaitLook(part), place, "delete the topic here")
	w.verify(mirror.VerifiedTopic{Name: "t", Verdict: mirror.Differs, Records: 3}, place)
	w.Mirror("u", 1, nil)
	w.refused(mirror.Promote{}, place, "delete the topic here")
	w.promote(mirror.Promote{Topics: []string{"u"}})
	expect(t, w.promote(mirror.Promote{Force: true}).Warnings, place)
	if found := w.plan(); len(found) != 2 || found[0].Subject != "topic t" || !found[0].Blocks || found[1].Blocks {
		t.Errorf("the findings are %+v", found)
	}
}

// Goal: a mirror that is added again after going back fails each check, although it knows nothing of the way back. Method: it has no source
// offsets. Its remedy is another while a topic keeps those from being deleted.
func TestSecondMirror(t *testing.T) {
	w := newWorld(t)
	w.promote(mirror.Promote{Reverse: true})
	w.goBack("d")
	w.Produce("t", 0, "e")
	w.forgot = true
	const place = "partition 0 from offset 3"
	if found := w.plan(); len(found) != 1 || !found[0].Blocks || !strings.Contains(found[0].Remedy, "add the mirror again") {
		t.Errorf("the findings are %+v", found)
	}
	part := NewWatch(w.env())
	sitetest.Run(t, part)
	expect(t, w.awaitLook(part), place, "If its clients have moved back")
	expect(t, []string{sitetest.Progress(part).Doubts["t"]}, place)
	w.verify(mirror.VerifiedTopic{Name: "t", Verdict: mirror.Differs, Records: 3}, place)
	w.refused(mirror.Promote{}, place, "add the mirror again")
	w.Mirror("u", 1, nil)
	w.refused(mirror.Promote{}, place, "a mirror of another name")
}

// Goal: a forgotten producer fails a verification and a repeated promotion, and the last look finds it. Method: no task runs, with and
// without a way back.
func TestForgottenProducerIsNotEqual(t *testing.T) {
	for _, reversed := range []bool{false, true} {
		t.Run(fmt.Sprint("reversed ", reversed), func(t *testing.T) {
			w := newWorld(t)
			w.promote(mirror.Promote{Reverse: reversed})
			w.verify(mirror.VerifiedTopic{Name: "t", Verdict: mirror.Equal, Records: 3})
			w.Produce("t", 0, "d")
			const place = "partition 0 from offset 3"
			w.verify(mirror.VerifiedTopic{Name: "t", Verdict: mirror.Differs, Records: 3}, place)
			w.refused(mirror.Promote{}, place)
			warnings, err := LastLook(t.Context(), w.env())
			sitetest.Must(t, err)
			expect(t, warnings, place)
		})
	}
}

// Goal: the last look names what either cluster has got after the way back, and what that has missed, which needs no source. Method: a
// record is deleted before it is copied back.
func TestLastLook(t *testing.T) {
	w := newWorld(t)
	w.promote(mirror.Promote{Reverse: true})
	w.Logs.Append("t", 0, sitetest.Words("missed")...)
	w.Logs.Append("t", 0, sitetest.Words("d")...)
	w.Logs.Expire("t", 0, 4)
	stop := sitetest.Run(t, reverse.New(w.env()))
	sitetest.Await(t, "the record is there", func() bool { return w.Source.PartitionInfo("t", 0).HighWatermark == 4 })
	stop()
	w.promote(mirror.Promote{EndReverse: true, Force: true})
	w.Logs.Append("t", 0, sitetest.Words("slow")...)
	w.Produce("t", 1, "back")
	const missed = "1 offset of t/0 had been deleted here"
	env := w.env()
	warnings, err := LastLook(t.Context(), env)
	sitetest.Must(t, err)
	expect(t, warnings, missed, "does not copy (partition 1 from offset 0)", "has ended (partition 0 from offset 5)")
	env.Source = nil
	if warnings, err = LastLook(t.Context(), env); err == nil || len(warnings) != 1 {
		t.Errorf("without the source it returns %q, %v", warnings, err)
	}
	expect(t, warnings, missed)
}

// Goal: a forced promotion without a source names the topics that were promoted before, and only those. Method: two in a row.
func TestForceCannotLookAtPromotedTopics(t *testing.T) {
	w := newWorld(t)
	for _, want := range []int{0, 1} {
		env := w.env()
		env.Source = nil
		got, err := Promote(t.Context(), env, mirror.Promote{Force: true})
		sitetest.Must(t, err)
		if n := strings.Count(strings.Join(got.Warnings, "\n"), "records beyond the cut of t is unknown"); n != want {
			t.Errorf("the warnings are %q, want %d about t", got.Warnings, want)
		}
		w.Mirror(fmt.Sprint("u", want), 1, nil)
	}
}
