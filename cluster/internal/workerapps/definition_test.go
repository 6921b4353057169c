package workerapps

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/fault"
)

func registration(t testing.TB, text string) *apiv1.WorkerRegister {
	r, given := &apiv1.WorkerRegister{App: "a", Version: "1"}, &apiv1.WorkerRegister{}
	if err := prototext.Unmarshal([]byte(text), given); err != nil {
		t.Fatal(err)
	}
	proto.Merge(r, given)
	return r
}

// Goal: each registration is refused with its reason, or leaves the right definition. Method: one history.
func TestRegistrations(t *testing.T) {
	var current *spec
	for i, step := range [][2]string{
		{`app: "a/b"`, "not a valid name"},
		{`worker_name: "a\n"`, "lines of at most"},
		{`max_in_flight: 65`, "the limit is 64"},
		{``, "0 actor types"},
		{`types {name: "t"} types {name: "t"}`, "twice"},
		{`types {name: "t" timeout_ms: -1}`, "timeout_ms is -1"},
		{`types {name: "t" on_error: 9}`, "no error policy"},
		{`types {name: "t" inputs: ""}`, "topic name is empty"},
		{`types {name: "t"} reconnect: true`, "was removed"},
		{`types {name: "t" inputs: ["x", "y"]} types {name: "u"}`, "1 since 9, after []"},
		{`types {name: "u" attempts: 3} types {name: "t" inputs: ["y", "x"]}`, "1 since 9, after []"},
		{`types {name: "t"} types {name: "u"}`, "other actor types or settings"},
		{`version: "2" types {name: "t"}`, "lacks the actor type u"},
		{`version: "2" types {name: "t" state_format: "bytes"} dropped_types: "u"`, "stored as json"},
		{`version: "2" types {name: "t"} dropped_types: "u"`, "2 since 14, after [1]"},
		{`types {name: "t"}`, "was replaced"},
		{`types {name: "t"} rollback: true reconnect: true`, "was replaced"},
		{`types {name: "t"} rollback: true`, "1 since 17, after [2]"},
	} {
		r, next := registration(t, step[0]), current
		types, err := parseRegistration(r)
		if err == nil {
			next, err = decide(current, r, types, uint64(i))
		}
		got := fmt.Sprint(err)
		if err == nil {
			current, got = next, fmt.Sprintf("%s since %d, after %v", next.Version, next.Generation, next.Replaced)
		}
		if !strings.Contains(got, step[1]) {
			t.Fatalf("%s: got %s, want %s", step[0], got, step[1])
		}
	}
	if _, err := decodeSpec(definition.Definition{Body: []byte(`{"format":3}`)}); !errors.Is(err, fault.UnsupportedVersion) {
		t.Fatalf("a later format: %v", err)
	}
}

// Goal: no registration causes a panic, and one that is accepted matches its own stored definition. Method: mutated registrations.
func FuzzRegistration(f *testing.F) {
	seed, err := proto.Marshal(registration(f, `types {name: "t" inputs: "x" outputs: "y" expire_after_ms: 5000} types {name: "u"}`))
	if err != nil {
		f.Fatal(err)
	}
	f.Add(seed)
	f.Fuzz(func(t *testing.T, data []byte) {
		r := &apiv1.WorkerRegister{}
		if proto.Unmarshal(data, r) != nil {
			return
		}
		types, err := parseRegistration(r)
		if err == nil {
			_, err = compile(&application{name: r.App}, types)
		}
		if err != nil || r.Reconnect {
			return
		}
		first, _ := decide(nil, r, types, 1)
		body, _ := json.Marshal(first)
		stored, _ := decodeSpec(definition.Definition{Body: body})
		if again, err := decide(&stored, r, types, 2); again != &stored {
			t.Fatalf("%s: %v", body, err)
		}
	})
}
