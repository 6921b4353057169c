package actor_test

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/actor"
	"github.com/millstream-io/millstream/topology/plan"
)

// Goal: Build names each wrong use, with the user's line. Method: one topology for each.
func TestBuildFaults(t *testing.T) {
	with := func(opts ...actor.Option) func(*topology.Builder) {
		return func(b *topology.Builder) { actor.Define(b, notes, appendText, opts...) }
	}
	type hidden struct{ _ int }
	for want, define := range map[string]func(*topology.Builder){
		"Concurrent is 0":               with(actor.Concurrent(0)),
		"Timeout needs Concurrent":      with(actor.Timeout(time.Second)),
		"ExpireAfter is 1ms":            with(actor.ExpireAfter(time.Millisecond)),
		"the topology does not define":  with(actor.SendsTo(relays[0])),
		"serde for the values of topic": with(actor.Emits(topology.Topic[string, hidden]{Name: "out"})),
		"belongs to notes":              with(actor.Emits(topology.Topic[string, string]{Name: notesReplies})),

		"no handler":             func(b *topology.Builder) { actor.Define(b, notes, nil) },
		"not a valid name":       func(b *topology.Builder) { actor.Define(b, actor.NewType[string, string, string]("a.b"), appendText) },
		"no serde for the state": func(b *topology.Builder) { actor.Define(b, actor.NewType[hidden, string, string]("a"), nil) },
		"already read":           func(b *topology.Builder) { with()(b); with()(b) },
		"output out twice": func(b *topology.Builder) {
			actor.Output(actor.Define(b, notes, appendText, actor.Emits(output)), output)
		},
		"OnReply": func(b *topology.Builder) { actor.OnReply(actor.Define(b, notes, appendText), notes, nil) },
	} {
		b := topology.NewBuilder("app")
		define(b)
		if _, err := b.Build(); err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "define_test.go:") {
			t.Errorf("want %q, got %v", want, err)
		}
	}
}

// Goal: the default JSON loses no field in silence. Method: a nested unexported field, and each way to allow one.
func TestUnexportedFieldsAreRefused(t *testing.T) {
	type inner struct{ Count, seen int }
	type lossy struct{ All map[string][]*inner }
	type base struct{ At time.Time }
	type fine struct {
		base
		Next  *fine
		Cache inner `json:"-"`
	}
	b, typ := topology.NewBuilder("app"), actor.NewType[lossy, inner, fine]("a")
	actor.Define(b, typ, func(ctx *actor.Context[lossy, inner, fine], m inner) error {
		ctx.Reply(fine{base: base{ctx.Now()}, Cache: inner{Count: m.seen}})
		return nil
	})
	_, err := b.Build()
	if err == nil || !strings.Contains(err.Error(), "field All.seen of the state") || !strings.Contains(err.Error(), "seen of the message") {
		t.Errorf("got %v", err)
	}
	equal(t, "with named serdes", typ.WithSerdes(serde.JSON[lossy](), serde.JSON[inner](), nil).Check(), nil)
}

// Goal: diagrams show the mailbox with all its writers. Method: the text, and the edges for Mermaid.
func TestDiagram(t *testing.T) {
	g := notesTopology(t, appendText).Graph()
	equal(t, "text", regexp.MustCompile(` \(fixture_test.go:\d+\)`).ReplaceAllString(plan.ASCII(g), ""), `app

sub-topology 0
0 notes.mailbox <== app-mailbox.notes-repartition
`+"`"+`-- 1 notes [notes, notes.system]
    |-- 2 notes.replies ==> app-replies.notes-repartition
    |-- 3 notes.send.notes ==> app-mailbox.notes-repartition
    `+"`"+`-- 4 notes.emit.out ==> out

sub-topology 1
5 source-5 <== in
`+"`"+`-- 6 sink-6 ==> app-mailbox.notes-repartition
`)
	equal(t, "edges", regexp.MustCompile(`t0 --> n\d|n\d --> t0`).FindAllString(plan.Mermaid(g), -1),
		[]string{"t0 --> n0", "n3 --> t0", "n6 --> t0"})
}

// Goal: a new mailbox follows the largest input, and an existing one keeps its count. Method: the counts of all internal topics.
func TestPartitionCounts(t *testing.T) {
	for _, c := range []struct{ input, existing, want int }{{1, 0, 4}, {12, 0, 12}, {12, 2, 2}} {
		got, err := plan.Partitions(notesTopology(t, appendText).Graph(), func(topic string) int {
			return map[string]int{"in": c.input, notesMailbox: c.existing}[topic]
		})
		equal(t, "error", err, nil)
		equal(t, "counts", got,
			map[string]int{notesMailbox: c.want, notesReplies: c.want, "app-notes-changelog": c.want, "app-notes.system-changelog": c.want})
	}
}

// Goal: `app diff` says which changes keep the actors. Method: other options, another type before them, and other partitions.
func TestChangedTopology(t *testing.T) {
	b := topology.NewBuilder("app")
	countRelayed(b, true)
	actor.Define(b, notes, appendText).Feed(topology.From(b, output))
	old, larger := notesTopology(t, appendText), built(t, b)
	for i, c := range []struct {
		old, next *topology.Topology
		rollout   plan.Rollout
		loses     bool
	}{
		{old, notesTopology(t, keepTimers, actor.Concurrent(8), actor.ExpireAfter(time.Hour)), plan.RolloutRolling, false},
		{old, larger, plan.RolloutStop, false},
		{larger, old, plan.RolloutStop, true},
		{old, notesTopology(t, appendText, actor.Partitions(9)), plan.RolloutReset, true},
	} {
		if diff := plan.Compare(plan.Describe(c.old.Graph()), plan.Describe(c.next.Graph())); diff.Rollout != c.rollout || diff.Loses != c.loses {
			t.Errorf("change %d: %+v", i, diff)
		}
	}
}
