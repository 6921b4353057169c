package dispatch

import (
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
)

const emit = apiv1.WorkEffectKind_WORK_EFFECT_KIND_EMIT

// randomExchange draws what each actor does, and then writes a result in which their effects are interleaved. Actor 0 handles its first
// two messages, and stops at the third.
func randomExchange(seed uint64) (*apiv1.WorkBatch, *apiv1.WorkResult, []ActorResult) {
	rng := rand.New(rand.NewPCG(seed, 0))
	b, r, want := &apiv1.WorkBatch{}, &apiv1.WorkResult{}, make([]ActorResult, 1+rng.IntN(5))
	var unwritten [][]*apiv1.WorkEffect
	for i := range want {
		count := 1 + rng.IntN(4)
		a := ActorResult{First: len(b.Values), Handled: rng.IntN(count + 1), State: []byte{byte(i)}}
		if i == 0 {
			count, a.Handled = 3, 2
		}
		for m := range a.Handled {
			for range rng.IntN(3) {
				a.Effects = append(a.Effects, &apiv1.WorkEffect{Message: uint32(a.First + m), Kind: emit + apiv1.WorkEffectKind(rng.IntN(6))})
			}
		}
		if stop := (&apiv1.WorkStop{Message: uint32(a.First + a.Handled)}); a.Handled < count {
			if r.Stops = slices.Insert(r.Stops, rng.IntN(len(r.Stops)+1), stop); rng.IntN(2) == 0 {
				stop.Error, a.Failure = "failed", stop
			}
		}
		b.Counts, b.Values = append(b.Counts, uint32(count)), append(b.Values, make([][]byte, count)...)
		want[i], r.States, unwritten = a, append(r.States, a.State), append(unwritten, a.Effects)
	}
	for len(unwritten) > 0 {
		if i := rng.IntN(len(unwritten)); len(unwritten[i]) == 0 {
			unwritten = slices.Delete(unwritten, i, i+1)
		} else {
			r.Effects, unwritten[i] = append(r.Effects, unwritten[i][0]), unwritten[i][1:]
		}
	}
	return b, r, want
}

// Goal: every valid result is split into what its actors did, and every violation is found. Method: random results, each also with
// each violation merged into it.
func TestCheckResult(t *testing.T) {
	violations := map[string]*apiv1.WorkResult{
		"a state too many":       {States: [][]byte{nil}},
		"a stop out of range":    {Stops: []*apiv1.WorkStop{{Message: math.MaxUint32}}},
		"two stops":              {Stops: []*apiv1.WorkStop{{Message: 2}}},
		"an effect out of range": {Effects: []*apiv1.WorkEffect{{Message: math.MaxUint32, Kind: emit}}},
		"an effect after a stop": {Effects: []*apiv1.WorkEffect{{Message: 2, Kind: emit}}},
		"effects out of order":   {Effects: []*apiv1.WorkEffect{{Message: 1, Kind: emit}, {Kind: emit}}},
		"no kind":                {Effects: []*apiv1.WorkEffect{{Message: 1}}},
		"an unknown kind":        {Effects: []*apiv1.WorkEffect{{Message: 1, Kind: 99}}},
		"a refusal with effects": {Effects: []*apiv1.WorkEffect{
			{Message: 1, Kind: apiv1.WorkEffectKind_WORK_EFFECT_KIND_REFUSE}, {Message: 1, Kind: emit},
		}},
	}
	for seed := range uint64(500) {
		b, r, want := randomExchange(seed)
		if got, err := CheckResult(b, r); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("seed %d: got %v, %v, want %v", seed, got, err, want)
		}
		for name, v := range violations {
			bad := proto.CloneOf(r)
			proto.Merge(bad, v)
			if _, err := CheckResult(b, bad); err == nil {
				t.Fatalf("seed %d: %s is accepted", seed, name)
			}
		}
		idle := &apiv1.WorkResult{States: r.States}
		for _, a := range want {
			idle.Stops = append(idle.Stops, &apiv1.WorkStop{Message: uint32(a.First)})
		}
		if _, err := CheckResult(b, idle); err == nil {
			t.Fatalf("seed %d: a result without progress is accepted", seed)
		}
	}
}

// Goal: no bytes cause a panic, and an accepted result stays within its actors and loses no effect. Method: mutated valid results.
func FuzzResult(f *testing.F) {
	for seed := range uint64(8) {
		_, r, _ := randomExchange(seed)
		f.Add(seed, encoded(f, &apiv1.WorkRequest{Kind: &apiv1.WorkRequest_Result{Result: r}}))
	}
	f.Fuzz(func(t *testing.T, seed uint64, data []byte) {
		b, _, _ := randomExchange(seed)
		m, _ := decodeRequest(data)
		r, elements := m.GetResult(), countElements(data, m.ProtoReflect().Descriptor())
		if r == nil {
			return
		}
		if decoded := len(r.States) + len(r.Effects) + len(r.Stops); decoded > elements {
			t.Fatalf("%d elements were counted, and %d decoded", elements, decoded)
		}
		actors, err := CheckResult(b, r)
		effects := 0
		for i, a := range actors {
			outside := func(e *apiv1.WorkEffect) bool { return int(e.Message) < a.First || int(e.Message) >= a.First+a.Handled }
			left := int(b.Counts[i]) - a.Handled
			if a.Handled < 0 || left < 0 || a.Failure != nil && left == 0 || slices.ContainsFunc(a.Effects, outside) {
				t.Fatalf("actor %d of %v: %+v", i, b.Counts, a)
			}
			effects += len(a.Effects)
		}
		if err == nil && effects != len(r.Effects) {
			t.Fatalf("%d of %d effects are left", effects, len(r.Effects))
		}
	})
}

func encoded(t testing.TB, m *apiv1.WorkRequest) []byte {
	b, err := proto.Marshal(m)
	if err != nil {
		t.Fatal(err)
	}
	return b
}
