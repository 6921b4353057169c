package validation

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/proto/unapplied"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/schema/languages"
)

// readTime is how long the registry of a world takes to respond, with its state at the start of the read.
const readTime = 3 * time.Millisecond

// world is a Validator in fake time, with a registry whose outages and reads the test controls and counts.
type world struct {
	*Validator
	t     *testing.T
	rules *config.Validation

	mu       sync.Mutex
	rows     []schema.Row
	down     bool
	asked    int
	outcomes []string
}

func inWorld(t *testing.T, run func(*world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{Validator: New(time.Now), t: t, rules: &config.Validation{Value: config.TopicNameStrategy}}
		w.Open(w)
		defer w.Close()
		run(w)
	})
}

func (w *world) locked(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

func (w *world) state() *schema.Registry {
	r := schema.New(languages.All())
	for _, row := range w.rows {
		if err := r.Apply(row); err != nil {
			w.t.Error(err)
		}
	}
	return r
}

func (w *world) ReadRevision(ctx context.Context, ask func(*schema.Registry, any)) error {
	w.mu.Lock()
	w.asked++
	state, revision, down := w.state(), len(w.rows), w.down
	w.mu.Unlock()
	if err := backoff.Sleep(ctx, readTime); err != nil || down {
		return errors.Join(err, errors.New("no leader"))
	}
	ask(state, revision)
	return nil
}

func (w *world) Read(ctx context.Context, ask func(*schema.Registry) error) (err error) {
	failed := w.ReadRevision(ctx, func(r *schema.Registry, _ any) { err = ask(r) })
	return errors.Join(failed, err)
}

func (w *world) change(decide func(*schema.Registry) ([]schema.Row, error)) {
	w.locked(func() {
		rows, err := decide(w.state())
		if w.rows = append(w.rows, rows...); err != nil {
			w.t.Error(err)
		}
	})
}

// register adds a version with the next id.
func (w *world) register(subject string) {
	w.change(func(r *schema.Registry) ([]schema.Row, error) {
		text := fmt.Sprintf(`{"type":"record","name":"Order","namespace":"shop","doc":"%d","fields":[]}`, len(w.rows))
		_, rows, err := r.Register(schema.Version{Subject: subject, Schema: schema.Schema{Text: text}})
		return rows, err
	})
}

// write admits a record to the topic t. Its outcome is like "a1 ok".
func (w *world) write(client string, id schema.ID) {
	verdict := "ok"
	w.Admit(Write{
		Writer: Writer{ClientID: client}, Topic: "t", Rules: w.rules, Deadline: time.Now().Add(time.Minute),
		Inspect: func(c *Check) {
			if verdict = "ok"; c.Record(&record.Record{Value: framed(id)}) != nil {
				verdict = "invalid"
			}
		},
		Done: func(err error) {
			if err != nil {
				verdict = err.Error()
			}
			if fault.CodeOf(err).Retryable() && unapplied.Is(err) {
				verdict = "retry"
			}
			w.locked(func() { w.outcomes = append(w.outcomes, fmt.Sprint(client, id, " ", verdict)) })
		},
	})
}

// expect lets time pass, and compares the outcomes since the last call.
func (w *world) expect(after time.Duration, want ...string) {
	w.t.Helper()
	<-time.After(after)
	synctest.Wait()
	w.locked(func() {
		w.t.Helper()
		if !slices.Equal(w.outcomes, want) {
			w.t.Errorf("the outcomes are %q, want %q", w.outcomes, want)
		}
		w.outcomes = nil
	})
}

// Goal: a schema that was registered just before a write is accepted, also if an earlier read is still under way; the write holds back its
// own writer, even once the topic no longer validates, and no other. Method: fake time.
func TestNewSchemaKeepsOrder(t *testing.T) {
	inWorld(t, func(w *world) {
		w.register("t-value")
		w.write("a", 1)
		w.expect(time.Second/2, "a1 ok")
		w.write("c", 2)
		w.expect(readTime / 2) // its read has missed the next registration
		w.register("t-value")
		w.write("a", 2)
		w.write("a", 1)
		w.write("b", 1)
		w.expect(0, "b1 ok")
		if w.rules = nil; !w.MayHoldWrites(record.TopicID{}) || w.MayHoldWrites(record.TopicID{15: 1}) {
			t.Error("the waiting writes are not counted for their topic alone")
		}
		w.write("a", 9)
		w.expect(readTime, "c2 invalid")
		w.expect(time.Second/4, "a2 ok", "a1 ok", "a9 ok")
		if w.MayHoldWrites(record.TopicID{}) {
			t.Error("a queue is left")
		}
	})
}

// Goal: an outage of the registry rejects and accepts no unknown id, and known ones only for maxViewAge; writes behind a failed one fail
// too; a short outage only delays. Method: fake time.
func TestUnavailableRegistry(t *testing.T) {
	inWorld(t, func(w *world) {
		w.register("t-value")
		w.write("a", 1)
		w.expect(time.Second/2, "a1 ok")
		w.locked(func() { w.down = true })
		w.write("a", 2)
		w.expect(time.Second)
		w.write("a", 1)
		w.write("b", 1)
		w.expect(0, "b1 ok")
		w.expect(maxWait-time.Second, "a2 retry", "a1 retry")
		w.write("b", 1)
		w.expect(maxWait, "b1 retry")
		w.write("b", 1)
		w.expect(time.Second)
		w.locked(func() { w.down = false })
		w.expect(time.Second, "b1 ok")
		w.write("a", 2)
		w.Close()
		w.write("b", 2)
		w.expect(0, "a2 retry", "b2 retry")
	})
}

// Goal: a deleted subject is rejected soon, on a busy topic and after a silence, and an idle Validator reads nothing. Method: fake time.
func TestDeletedSubject(t *testing.T) {
	for _, silence := range []time.Duration{refreshAge, maxViewAge} {
		inWorld(t, func(w *world) {
			w.register("t-value")
			w.write("a", 1)
			w.expect(readTime, "a1 ok")
			w.change(func(r *schema.Registry) ([]schema.Row, error) {
				_, rows, err := r.DeleteSubject("t-value", false)
				return rows, err
			})
			if w.expect(silence); w.reads.Load() != 1 {
				t.Errorf("%d reads without a write", w.reads.Load())
			}
			if silence == refreshAge { // this write has the view renewed, and does not wait for that
				w.write("a", 1)
				w.expect(0, "a1 ok")
				w.expect(readTime)
			}
			w.write("a", 1)
			w.expect(time.Second, "a1 invalid")
		})
	}
}

// Goal: a flood of unknown ids is rejected with few reads, and delays no other writer. Method: 10,000 writes in a second of fake time.
func TestFloodOfUnknownIDs(t *testing.T) {
	inWorld(t, func(w *world) {
		w.register("t-value")
		w.write("good", 1)
		w.expect(time.Second/2, "good1 ok")
		rejected := 0
		for ms := range 1100 {
			for n := 0; n < 10 && ms < 1000; n++ {
				w.write(fmt.Sprint("bad", n, "-"), schema.ID(2+10*ms+n))
			}
			w.write("good", 1)
			w.locked(func() {
				if !slices.Contains(w.outcomes, "good1 ok") {
					t.Fatalf("after %d ms the valid write waits", ms)
				}
				rejected += len(slices.DeleteFunc(w.outcomes, func(o string) bool { return o[len(o)-2:] == "ok" }))
				w.outcomes = nil
			})
			<-time.After(time.Millisecond)
		}
		if most := uint64(time.Second/readPause) + 3; rejected != 10_000 || w.reads.Load() > most {
			t.Errorf("%d writes were rejected, after %d reads", rejected, w.reads.Load())
		}
	})
}

// Goal: a schema is parsed for its record name once, also across other changes of the registry. Method: the reads of the registry.
func TestRecordNamesAreKept(t *testing.T) {
	inWorld(t, func(w *world) {
		w.rules = &config.Validation{Value: config.RecordNameStrategy}
		w.register("shop.Order")
		w.write("a", 1)
		w.expect(time.Second/4, "a1 ok")
		w.register("t-value")
		w.write("a", 2)
		w.expect(time.Second/4, "a2 invalid")
		w.write("a", 1)
		w.expect(0, "a1 ok")
		w.locked(func() {
			if w.asked != 4 {
				t.Errorf("%d reads, want two views and two schemas", w.asked)
			}
		})
	})
}
