package actor_test

import (
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/actor"
	tt "github.com/millstream-io/millstream/topology/topologytest"
)

// notes is the type of most tests: state, messages and replies are text.
var (
	notes  = actor.NewType[string, string, string]("notes")
	input  = topology.NewTopic("in", serde.String, serde.String)
	output = topology.NewTopic("out", serde.String, serde.String)

	errBroken = errors.New("broken")
)

const (
	notesMailbox = "app-mailbox.notes-repartition"
	notesReplies = "app-replies.notes-repartition"
)

type (
	textContext = actor.Context[string, string, string]
	textHandler = actor.Handler[string, string, string]
)

// appendText adds the message to the state, and replies with that.
func appendText(ctx *textContext, m string) error {
	ctx.State += m
	ctx.Reply(ctx.State)
	return nil
}

// bothModes runs a test with inline and with concurrent handlers.
func bothModes(t *testing.T, test func(t *testing.T, mode ...actor.Option)) {
	t.Run("inline", func(t *testing.T) { test(t) })
	t.Run("concurrent", func(t *testing.T) { test(t, actor.Concurrent(4), actor.Attempts(1)) })
}

// notesTopology feeds notes from input, and lets them emit to output.
func notesTopology(t *testing.T, handle textHandler, opts ...actor.Option) *topology.Topology {
	t.Helper()
	b := topology.NewBuilder("app")
	actor.Define(b, notes, handle, append(opts, actor.Emits(output))...).Feed(topology.From(b, input))
	return built(t, b)
}

func built(t *testing.T, b *topology.Builder) *topology.Topology {
	t.Helper()
	topo, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	return topo
}

func equal[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("%s: got %+v, want %+v", what, got, want)
	}
}

const noState = "(none)"

func wantState(t *testing.T, d *tt.Driver, id, want string) {
	t.Helper()
	got, ok := tt.Store(d, notes.Store(), id)
	if !ok {
		got = noState
	}
	equal(t, "state of "+id, got, want)
}

func wantReply(t *testing.T, c tt.ActorCall[string], want string) {
	t.Helper()
	if got, err := c.Wait(); got != want || err != nil {
		t.Fatalf("reply is %q, %v; want %q", got, err, want)
	}
}

func wantFailure(t *testing.T, c tt.ActorCall[string], code error, text string) {
	t.Helper()
	if got, err := c.Wait(); !errors.Is(err, code) || !strings.Contains(err.Error(), text) {
		t.Fatalf("reply is %q, %v; want %v with %q", got, err, code, text)
	}
}

func callNotes(d *tt.Driver, id, m string) tt.ActorCall[string] {
	return tt.StartCall(d, notes, id, m, "")
}
