package actor_test

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/actor"
	"github.com/millstream-io/millstream/topology/actor/batch"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
	tt "github.com/millstream-io/millstream/topology/topologytest"
)

var (
	seeds     = flag.Uint64("seeds", 3, "how many seeds the random tests run")
	firstSeed = flag.Uint64("first-seed", 1, "the first of them")
)

func eachSeed(t *testing.T, test func(t *testing.T, seed uint64)) {
	for seed := *firstSeed; seed < *firstSeed+*seeds && !t.Failed(); seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) { test(t, seed) })
	}
}

var (
	modes    = []string{"inline", "concurrent", "batches"}
	scripts  = topology.NewTopic("scripts", serde.String, serde.JSON[script]())
	journal  = topology.NewTopic("journal", serde.String, serde.JSON[entry]())
	errFlaky = errors.New("flaky")
)

// typeOf is one of two types, by the first letter of an id.
func typeOf(id string) actor.Type[int64, script, int64] {
	return actor.NewType[int64, script, int64](id[:1]).WithSerdes(serde.JSON[int64](), nil, serde.JSON[int64]())
}

// Goal: whatever crashes, actors behave like a sequential program: each message, timer and request id takes effect once, in the order of
// its sender, and a failed one not at all. Method: random scripts, retried calls, crashes and lost disks against a model.
func TestRandomActorsEqualModel(t *testing.T) {
	for _, mode := range modes {
		t.Run(mode, func(t *testing.T) {
			eachSeed(t, func(t *testing.T, seed uint64) {
				if err := simulate(t, seed, mode, "").check(); err != nil {
					t.Fatal(err)
				}
			})
		})
	}
}

// Goal: the model finds broken guarantees. Method: handlers and callers that break one each.
func TestModelFindsFaults(t *testing.T) {
	for sabotage, want := range map[string]string{
		"state in memory": "saw the state", "no cancel": "timer is not due", "no timers": "have not fired", "no request ids": "deliveries",
		"no failures": "deliveries", "wrong replies": "replies to",
	} {
		for _, mode := range modes[:2] {
			var err error
			for seed := uint64(1); seed < 10 && err == nil; seed++ {
				err = simulate(t, seed, mode, sabotage).check()
			}
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s, %s: %v", mode, sabotage, err)
			}
		}
	}
}

// simulation is one random run.
type simulation struct {
	*rand.Rand
	history
	sabotage string
	numbers  int
	memory   map[string]int64
	tried    map[int]bool
	calls    []simulatedCall
}

type simulatedCall struct {
	tt.ActorCall[int64]
	script script
}

func simulate(t *testing.T, seed uint64, mode, sabotage string) history {
	s := &simulation{Rand: rand.New(rand.NewPCG(seed, 0)), sabotage: sabotage, memory: map[string]int64{}, tried: map[int]bool{}}
	d := tt.New(t, s.topology(t, mode), tt.Partitions(1+s.IntN(3)), tt.TopicPartitions(scripts.Name, 2), tt.Shuffle(seed),
		tt.CallTime(func(tt.Call) time.Duration { return time.Duration(s.IntN(2)*s.IntN(200)) * time.Millisecond }))
	for range 80 {
		s.act(d)
	}
	d.Advance(time.Hour)
	s.replies, s.states = map[int][]string{}, map[string]int64{}
	for _, c := range s.calls {
		s.replies[c.script.Number] = append(s.replies[c.script.Number], outcome(c.Wait()))
	}
	for _, r := range tt.Read(d, journal) {
		s.journal = append(s.journal, r.Value)
	}
	for _, dead := range d.DeadLetters() {
		s.dead = append(s.dead, fromJSON[script](dead.Value).Number)
	}
	for _, row := range append(tt.StoreAll(d, typeOf("a").Store()), tt.StoreAll(d, typeOf("b").Store())...) {
		s.states[row.Key] = row.Value
	}
	d.Stop()
	return s.history
}

func outcome(reply int64, err error) string {
	switch _, refused := errors.AsType[*actor.Refusal](err); {
	case refused:
		return "refused"
	case errors.Is(err, fault.ActorFailed):
		return "failed"
	case err != nil:
		return err.Error()
	}
	return fmt.Sprint(reply)
}

func (s *simulation) act(d *tt.Driver) {
	switch n := s.IntN(20); {
	case n < 5:
		m := s.external("input")
		tt.Send(d, scripts, m.To, m)
	case n < 10 || len(s.calls) == 0:
		s.call(d, s.external("client"))
	case n < 13:
		s.call(d, s.calls[max(0, len(s.calls)-1-s.IntN(4))].script)
	case n < 16:
		d.Advance(time.Duration(s.IntN(300)) * time.Millisecond)
	case n < 18:
		d.CrashAfter(1 + s.IntN(60))
	case n < 19:
		d.LoseState()
	default:
		d.Stop()
		d.Restart()
	}
}

func (s *simulation) call(d *tt.Driver, m script) {
	request := strconv.Itoa(m.Number)
	if s.sabotage == "no request ids" {
		request = ""
	}
	s.calls = append(s.calls, simulatedCall{tt.StartCall(d, typeOf(m.To), m.To, m, request), m})
}

func (s *simulation) external(source string) script {
	m := s.script(2)
	m.Source = source
	s.sent = append(s.sent, m)
	return m
}

func (s *simulation) script(depth int) script {
	s.numbers++
	m := script{Number: s.numbers, To: fmt.Sprintf("%c%d", 'a'+s.IntN(2), s.IntN(3)), Delete: s.IntN(10) == 0}
	m.Outcome = map[int]string{0: "fail", 1: "refuse", 2: "limit", 3: "flaky"}[s.IntN(20)]
	for range s.IntN(depth + 1) {
		m.Sends = append(m.Sends, s.script(depth-1))
	}
	if s.IntN(2) == 0 {
		m.Timer = fmt.Sprint("t", s.IntN(2))
	}
	if m.Timer != "" && depth > 0 && s.IntN(3) > 0 {
		m.Later, m.AfterMs = new(s.script(depth-1)), s.Int64N(3)*s.Int64N(200)
		for later := m.Later; later != nil; later = later.Later {
			later.To, later.Outcome = m.To, ""
		}
	}
	return m
}

func (s *simulation) topology(t *testing.T, mode string) *topology.Topology {
	b := topology.NewBuilder("app", topology.OnError(func(_ context.Context, e *topology.RecordError) topology.Decision {
		if errors.Is(e, errFlaky) {
			return topology.RetryAfter(30 * time.Millisecond)
		}
		return topology.DeadLetter
	}))
	for _, name := range []string{"a", "b"} {
		own := topology.From(b, scripts).Filter(func(id string, _ script) bool { return id[:1] == name })
		opts := []actor.Option{actor.SendsTo(typeOf("a")), actor.SendsTo(typeOf("b")), actor.Emits(journal)}
		switch mode {
		case "batches":
			batch.Feed(batch.Define(b, batch.Config{
				Type: name, Handle: s.handleBatch, SendsTo: []string{"a", "b"}, EmitsAny: true, InFlight: 1 + s.IntN(2), BatchMessages: 6,
			}), own, scripts.Value)
			continue
		case "concurrent":
			opts = append(opts, actor.Concurrent(1+s.IntN(3)), actor.Attempts(1+s.IntN(2)), actor.Backlog(3+s.IntN(20)))
		}
		actor.Define(b, typeOf(name), s.handle, opts...).Feed(own)
	}
	return built(t, b)
}

func (s *simulation) handle(ctx *actor.Context[int64, script, int64], m script) error {
	if s.sabotage == "state in memory" {
		ctx.State, s.memory[m.To] = s.memory[m.To], m.next(s.memory[m.To])
	}
	actor.Emit(ctx, journal, ctx.ID(), entry{m, ctx.Sender().ID, ctx.Timer(), ctx.State, ctx.Now().UnixMilli()})
	if ctx.State = m.next(ctx.State); m.Delete {
		ctx.Delete()
	}
	if s.sabotage != "wrong replies" {
		ctx.Reply(ctx.State)
	}
	for _, next := range m.Sends {
		actor.Tell(ctx, typeOf(next.To), next.To, next)
	}
	if m.Later != nil && s.sabotage != "no timers" {
		ctx.SetTimer(m.Timer, time.Duration(m.AfterMs)*time.Millisecond, *m.Later)
	} else if m.Timer != "" && s.sabotage != "no cancel" {
		ctx.CancelTimer(m.Timer)
	}
	if m.Outcome == "limit" {
		actor.Tell(ctx, typeOf(m.To), "", m)
	}
	return s.failure(m)
}

func (s *simulation) failure(m script) error {
	switch {
	case m.Outcome == "fail" && s.sabotage != "no failures":
		return errBroken
	case m.Outcome == "refuse":
		return actor.Refuse("no")
	case m.Outcome == "flaky" && !s.tried[m.Number]:
		s.tried[m.Number] = true
		return errFlaky
	}
	return nil
}

// handleBatch is handle as an unreliable worker does it.
func (s *simulation) handleBatch(_ context.Context, b *batch.Batch) (results []batch.Result, _ error) {
	for _, a := range b.Actors {
		r := batch.Result{State: a.State, Changed: true, Wait: time.Duration(s.IntN(50)-40) * time.Millisecond}
		for _, raw := range a.Messages[:len(a.Messages)-s.IntN(5)/4] {
			m := fromJSON[script](raw.Payload)
			if m.Outcome == "refuse" {
				r.Steps = append(r.Steps, batch.Step{Refused: true})
				continue
			}
			if r.Err = s.failure(m); r.Err != nil {
				break
			}
			step := stepOf(entry{m, raw.From.ID, raw.Timer, fromJSON[int64](r.State), b.Now.UnixMilli()})
			if r.Steps, r.State = append(r.Steps, step), step.Reply; m.Delete {
				r.State = nil
			}
		}
		if results = append(results, r); r.Err != nil && s.IntN(2) == 0 {
			return nil, r.Err
		}
	}
	if s.IntN(10) == 0 {
		return nil, batch.ErrUnavailable
	}
	return results, nil
}

func stepOf(e entry) batch.Step {
	m := e.Script
	step := batch.Step{Reply: toJSON(m.next(e.Before)), Emits: []batch.Emit{{Topic: journal.Name, Key: []byte(m.To), Value: toJSON(e)}}}
	for _, next := range m.Sends {
		step.Sends = append(step.Sends, batch.Send{To: mailbox.Address{Type: next.To[:1], ID: next.To}, Payload: toJSON(next)})
	}
	if m.Timer != "" {
		step.Timers = []batch.Timer{{Name: m.Timer, Cancel: m.Later == nil, Due: time.UnixMilli(e.NowMs + m.AfterMs), Payload: toJSON(m.Later)}}
	}
	if m.Outcome == "limit" {
		step.Emits = append(step.Emits, batch.Emit{Topic: "app-a-changelog"})
	}
	return step
}

func toJSON(v any) []byte {
	b, _ := json.Marshal(v) // plain structs and numbers
	return b
}

func fromJSON[T any](b []byte) (v T) {
	_ = json.Unmarshal(b, &v) // nil is the zero value, and the model finds any other fault
	return v
}
