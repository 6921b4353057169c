package workerapps

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/internal/schemajson"
	"github.com/millstream-io/millstream/cluster/internal/workerapps/dispatch"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/state/serde/registered"
	"github.com/millstream-io/millstream/topology/actor/batch"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
	"github.com/millstream-io/millstream/topology/plan"
)

// Goal: no version changes where an input's ids come from, also after one without that input, and the definition stays readable.
// Method: one history, whose end is the stored sample.
func TestInputOptionsAcrossVersions(t *testing.T) {
	var current *spec
	for i, step := range [][2]string{
		{`input_options {topic: "x"}`, "not among the inputs"},
		{`inputs: "x" input_options {topic: "x" key_field: "a" value_field: "b"}`, "both"},
		{`inputs: "x" input_options {topic: "x" method: "m"}`, "which the type lacks"},
		{`inputs: "x"`, "format 1"},
		{`inputs: "x" input_options {topic: "x" rows: true}`, "from the key as it is, not from the decoded key"},
		{`inputs: "y" input_options {topic: "y" value_field: "a"}`, "format 2"},
		{`inputs: "x" input_options {topic: "x" key_field: "a"}`, "from the key as it is, not from the field"},
		{`inputs: "y"`, `from the field "a" of the value, not`},
		{`inputs: "x"`, "format 1"},
		{`inputs: ["k", "r", "y"] outputs: "o" methods: "m" output_options {topic: "o" subject: "v" key_subject: "k"}
			input_options [{topic: "y" value_field: "a" method: "m"}, {topic: "k" key_field: "a"}, {topic: "r" rows: true}]`, "format 2"},
	} {
		r, next := registration(t, fmt.Sprintf(`version: "%d" types {name: "t" %s}`, i, step[0])), current
		types, err := parseRegistration(r)
		if err == nil {
			next, err = decide(current, r, types, 1)
		}
		got := fmt.Sprint(err)
		if err == nil {
			current, got = next, fmt.Sprint("format ", next.Format)
		}
		if !strings.Contains(got, step[1]) {
			t.Fatalf("step %d: got %s, want %s", i, got, step[1])
		}
	}
	sample, err := os.ReadFile("../../../tests/stored/testdata/worker-options-2.json")
	stored, readErr := decodeSpec(definition.Definition{Body: sample})
	written, _ := json.Marshal(current)
	again, _ := json.Marshal(stored)
	if want := strings.TrimSpace(string(sample)); errors.Join(err, readErr) != nil || string(written) != want || string(again) != want {
		t.Errorf("this build stores\n%s\nand reads the sample as\n%s\n%v", written, again, errors.Join(err, readErr))
	}
	held := &placement.Table{Members: map[record.MemberID]*placement.Member{1: {ID: 1}}, HeldAt: meta.BeforeHolds}
	if err := checkFormat(held, current.Types); !errors.Is(err, fault.UnsupportedVersion) || checkFormat(held, nil) != nil {
		t.Errorf("during a held upgrade: %v", err)
	}
}

type registryThatIsDown struct{ registered.Registry }

var errDown = schema.Refuse(schema.LogFailed, "the log has no leader")

func (registryThatIsDown) Schema(context.Context, schema.ID) (schema.Schema, error) {
	return schema.Schema{}, errDown
}

func (registryThatIsDown) Version(context.Context, string, schema.Number, schema.Which) (schema.Version, error) {
	return schema.Version{}, errDown
}

// Goal: an outage of the registry fails no message. Method: a value, an id and an output each need a registry that is down.
func TestRegistryOutageOnlyDelays(t *testing.T) {
	const withSchema = "\x00\x00\x00\x00\x01\x02"
	r := &revision{
		app:     &application{s: &Service{ports: Ports{Logger: slog.New(slog.DiscardHandler)}}},
		schemas: schemajson.New(registryThatIsDown{}, schemajson.Codecs{}),
	}
	actor := func(value string) batch.Actor {
		return batch.Actor{Messages: []*batch.Message{{Message: mailbox.Message{Kind: mailbox.Input, Payload: []byte(value)}}}}
	}
	b, results := &batch.Batch{Actors: []batch.Actor{actor("1"), actor(withSchema)}}, make([]batch.Result, 2)
	s := r.withJSON(b, selection{picks: []pick{{0, 1}, {1, 1}}, messages: 2, asJSON: []string{""}}, results)
	if s.messages != 1 || results[1].Wait == 0 || results[1].Err != nil {
		t.Errorf("%d messages go to a worker, and the other has %+v", s.messages, results[1])
	}
	if s = r.withJSON(b, selection{picks: []pick{{0, 1}, {1, 1}}, messages: 2, asJSON: []string{"other"}}, results); s.messages != 2 {
		t.Error("a method that takes bytes waits for the registry")
	}
	_, idErr := (&inputReader{}).readRecord(r.schemas, inputRecord{Key: withSchema})
	_, outputErr := r.schemas.Latest(t.Context(), "out-value", false)
	if !errors.Is(idErr, serde.ErrUnavailable) || !errors.Is(outputErr, serde.ErrUnavailable) {
		t.Errorf("the id has %v, and the output has %v", idErr, outputErr)
	}
}

// Goal: the status says that messages wait for the registry, for as long as they do. Method: the registry of an application goes down
// and responds again; then it goes down, and nothing asks it any more.
func TestRegistryOutageIsInTheStatus(t *testing.T) {
	now, registry := time.Unix(1, 0), &struct{ registered.Registry }{}
	s := &Service{dispatcher: &dispatch.Dispatcher{}, ports: Ports{
		Logger: slog.New(slog.DiscardHandler), Now: func() time.Time { return now },
		Registry: func(definition.Owner) registered.Registry { return registry },
	}}
	r := s.revise(nil, definition.Definition{Name: "a"})
	s.revisions.Store(&map[string]*revision{"a": r})
	check := func(when string, waits bool) {
		sum := app.NodeWorkers{Served: true}.Plus(s.Local()[0])
		sum.Error = "" // the definition is empty
		if says := strings.Contains(r.status(sum).Problem, "schema registry"); says != waits || (sum.State(app.Running) == app.Waiting) != waits {
			t.Errorf("%s: %s, %q", when, sum.State(app.Running), sum.Problem())
		}
	}
	for name, ask := range map[string]func(){
		"an input":  func() { _, _ = r.toJSON([]byte("\x00\x00\x00\x00\x01\x02")) },
		"an output": func() { _, _ = r.schemas.Latest(t.Context(), "out-value", false) },
	} {
		registry.Registry = registryThatIsDown{}
		ask()
		check(name+" in an outage", true)
		registry.Registry = registered.InMemory(nil)
		ask()
		check(name+" after it", false)
		registry.Registry = registryThatIsDown{}
		ask()
		now = now.Add(outageExpiry)
		check(name+" that has moved away", false)
	}
}

// Goal: the sources of ids that a removal leaves stay readable, count only with their states, and wait for the end of an upgrade.
// Method: the stored sample, with the mailbox of one of its two types.
func TestKeptIDSources(t *testing.T) {
	sample, err := os.ReadFile("../../../tests/stored/testdata/worker-kept-2.json")
	table := &placement.Table{
		Members: map[record.MemberID]*placement.Member{1: {ID: 1}}, Topics: map[string]*placement.Topic{mailbox.Topic("a", "t"): {}},
	}
	check := func(known spec, sameIDs string) error {
		r := registration(t, `version: "1" types {name: "t" inputs: "x" input_options {topic: "x" key_field: "id" `+sameIDs+`}}`)
		types, err := parseRegistration(r)
		if err != nil {
			t.Fatal(err)
		}
		return known.checkUnrecordedIDs(table, r, types)
	}
	without, with := check(spec{}, ""), check(spec{}, `same_ids_as {topic: "x"}`)
	if !errors.Is(without, fault.PolicyViolation) || with != nil {
		t.Errorf("a state that nothing describes: %v; with same_ids_as: %v", without, with)
	}
	sources := map[string]string{"t x": rawKey, "deleted x": rawKey}
	d := keepIDs(table, "a", sources)[0].Definition
	if err != nil || string(d.Body) != strings.TrimSpace(string(sample)) {
		t.Errorf("this build stores %s; %v", d.Body, err)
	}
	if table.HeldAt = meta.BeforeHolds; keepIDs(table, "a", sources) != nil {
		t.Error("it is stored during a held upgrade")
	}
	table.Definitions = map[string][]definition.Definition{keptKind: {d}}
	kept, err := keptSpec(table, "a")
	if err != nil || len(kept.FormerIDs) != 1 || kept.FormerIDs["t x"] != rawKey || check(kept, "") != nil {
		t.Errorf("it is read as %v; %v", kept.FormerIDs, err)
	}
}

type registryThatDenies struct{ registered.Registry }

func (registryThatDenies) Schema(context.Context, schema.ID) (schema.Schema, error) {
	return schema.Schema{}, schema.Refuse(schema.Denied, "ann may not describe the topic")
}

// Goal: a producer cannot stop an input with the schema of another topic. Method: a key whose schema the registry denies.
func TestDeniedSchemaCostsOneRecord(t *testing.T) {
	schemas := schemajson.New(registryThatDenies{}, schemajson.Codecs{})
	_, err := (&inputReader{}).readRecord(schemas, inputRecord{Key: "\x00\x00\x00\x00\x01\x02"})
	if _, ofRecord := errors.AsType[unreadableError](err); !ofRecord || errors.Is(err, serde.ErrUnusable) {
		t.Errorf("%T: %v", err, err)
	}
	a := &application{s: &Service{ports: Ports{Now: time.Now}}}
	a.s.revisions.Store(&map[string]*revision{"": {app: a}})
	h := &handler{program: &program{app: a}, of: actorType{OnError: policySkip}}
	if decision := h.onError(t.Context(), &plan.RecordError{Err: err}); decision != plan.DeadLetter {
		t.Errorf("under the policy skip, the record is not kept: %v", decision)
	}
}
