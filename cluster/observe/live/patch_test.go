package live

import (
	"encoding/json"
	"math/rand/v2"
	"reflect"
	"testing"
)

// merge is RFC 7386.
func merge(target, patch any) any {
	members, ok := patch.(map[string]any)
	if !ok {
		return patch
	}
	into, ok := target.(map[string]any)
	if !ok {
		into = map[string]any{}
	}
	for name, value := range members {
		if into[name] = merge(into[name], value); value == nil {
			delete(into, name)
		}
	}
	return into
}

func parse(t testing.TB, text []byte) (v any) {
	t.Helper()
	if err := json.Unmarshal(text, &v); err != nil {
		t.Fatalf("%v: %s", err, text)
	}
	return v
}

// leadsTo reports whether a patch makes is of was.
func leadsTo(t testing.TB, was *State, patch []byte, is *State) bool {
	return reflect.DeepEqual(merge(parse(t, was.JSON()), parse(t, patch)), parse(t, is.JSON()))
}

var awkward = []string{"", "a", "__proto__", "constructor", "null", "rate", `"\`, "<b>\n\u2028", "ü\x00"}

// vary fills to with a value like from, in which any field, at any depth, may differ. It goes by reflection, so that a field
// that Diff does not know is found.
func vary(r *rand.Rand, to, from reflect.Value) {
	changes := r.IntN(4) == 0
	switch to.Set(from); to.Kind() {
	case reflect.Struct:
		for i := range to.NumField() {
			vary(r, to.Field(i), from.Field(i))
		}
	case reflect.Map:
		to.Set(reflect.MakeMap(to.Type()))
		for _, name := range awkward {
			key, zero := reflect.ValueOf(name), reflect.Zero(to.Type().Elem())
			old := from.MapIndex(key)
			if changes && r.IntN(8) > 0 || !old.IsValid() && r.IntN(8) > 0 {
				continue
			}
			if !old.IsValid() {
				old = zero
			}
			value := reflect.New(zero.Type()).Elem()
			vary(r, value, old)
			to.SetMapIndex(key, value)
		}
	case reflect.Slice:
		if changes || from.IsNil() {
			to.Set(reflect.ValueOf(awkward[:r.IntN(3)]))
		}
	default:
		if changes {
			to.Set(reflect.ValueOf(map[reflect.Kind]any{
				reflect.Bool: r.IntN(2) == 0, reflect.Int64: r.Int64N(3) - 1, reflect.Float64: []float64{0, 0.001, 12.5, 1e15}[r.IntN(4)],
				reflect.String: awkward[r.IntN(len(awkward))], reflect.Pointer: []*int64{nil, new(int64(0)), new(int64(7))}[r.IntN(3)],
			}[to.Kind()]))
		}
	}
}

// Goal: a patch makes the next state of the last one, and is empty between equal states. Method: a random walk with awkward names,
// maps that become empty and keys that go. The negative control is the empty patch.
func TestPatchesGiveTheState(t *testing.T) {
	r, was, caught := rand.New(rand.NewPCG(1, 2)), (&Core{}).Step(Sample{}), false
	for range 150 {
		is := new(State)
		vary(r, reflect.ValueOf(is).Elem(), reflect.ValueOf(was).Elem())
		if patch := Diff(was, is); !leadsTo(t, was, patch, is) {
			t.Fatalf("from %s\nby %s\nnot %s", was.JSON(), patch, is.JSON())
		}
		if patch := Diff(is, is); string(patch) != "{}" {
			t.Fatalf("nothing has changed: %s", patch)
		}
		caught, was = caught || !leadsTo(t, was, []byte("{}"), is), is
	}
	if !caught {
		t.Error("the check finds no wrong patch")
	}
}

// Goal: no part that another node may send does harm. Method: two parts in a row, as JSON, through the core and the history.
func FuzzPart(f *testing.F) {
	f.Add(`{"uptime":1,"logs":[{"topic":"t","life":1,"bounds":[[0,0,5],[9,0,1]]}],
		"groups":[{"name":"g","topics":[{"topic":"t","at":[[0,1,0]]}]}]}`,
		`{"uptime":2,"apps":[{"name":"g","cpu_seconds":1e308,"inputs":[{"topic":"t"}]}],"connectors":[{"group":"g","records":{"t":1}}],
		"flows":[{"topic":"t","records":9}],"groups":[{"name":"g","topics":[{"topic":"t","at":[[-1,1,0],[0,4,9]]}]}]}`)
	f.Fuzz(func(t *testing.T, first, second string) {
		var a, b Part
		if json.Unmarshal([]byte(first), &a) != nil || json.Unmarshal([]byte(second), &b) != nil {
			return
		}
		w, h := newWorld(), History{}
		if was, is := w.step(NodeSample{Part: &a}), w.step(NodeSample{Part: &b}); !leadsTo(t, was, Diff(was, is), is) {
			t.Errorf("from %s\nby %s\nnot %s", was.JSON(), Diff(was, is), is.JSON())
		}
		h.Note(w.nowMs, w.topics, []*Part{&a, &b})
		var hour Hour
		noteAt(&hour, 1, w.topics, NodeSample{Part: &a})
		noteAt(&hour, 2, w.topics, NodeSample{Part: &b})
	})
}
