package jobs

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/app/diagnosis"
	"github.com/millstream-io/millstream/cluster/app/trace"
	"github.com/millstream-io/millstream/cluster/observe/jobreport"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/query"
)

// fill sets a value at random, with a liking for extremes and for the names of others.
func fill(rng *rand.Rand, v reflect.Value) {
	texts := []string{
		"", "0_0", "0_1", "rows", "bank", "bank.in", "shop.in", "running", "\x1b[2J", "NOT_COORDINATOR", strings.Repeat("<é", 900),
	}
	switch {
	case rng.IntN(8) == 0:
	case v.Kind() == reflect.Pointer && rng.IntN(2) == 0:
		v.Set(reflect.New(v.Type().Elem()))
		fill(rng, v.Elem())
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			fill(rng, v.Field(i))
		}
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), rng.IntN(3), 2))
		for i := range v.Len() {
			fill(rng, v.Index(i))
		}
	case v.Kind() == reflect.String:
		v.SetString(texts[rng.IntN(len(texts))])
	case v.Kind() == reflect.Bool:
		v.SetBool(rng.IntN(4) == 0)
	case v.CanInt():
		v.SetInt([]int64{1, 2, 2, 2, 2, -1, math.MaxInt64, math.MinInt64}[rng.IntN(8)])
	case v.CanUint():
		v.SetUint([]uint64{1, 2, 0x1b, math.MaxUint64}[rng.IntN(4)])
	case v.CanFloat():
		v.SetFloat([]float64{0.5, -1, math.MaxFloat64}[rng.IntN(3)])
	}
}

var escapedControl = regexp.MustCompile(`[^\\]\\u00[01]`)

// presentable checks that a result can be sent on, and printed in a terminal.
func presentable(v any) error {
	text, err := json.Marshal(v)
	if err == nil && escapedControl.Match(text) {
		err = fmt.Errorf("a control character in %.300s", text)
	}
	return err
}

// confined checks that a report of the job "shop" stays within its name and its ACLs.
func confined(r app.Report) error {
	for _, t := range append(r.Inputs, r.Outputs...) {
		if !strings.HasPrefix(t.Topic, "shop") && t.Topic != app.OtherTopics {
			return fmt.Errorf("it claims topic %q", t.Topic)
		}
	}
	if r.Name != "shop" || r.Job == nil || r.Usage.MemoryBytes < 0 {
		return fmt.Errorf("%+v", r)
	}
	return presentable(r)
}

// survive has two instances send a status and a reply to every command, beside another user's job. It reports whether the status was taken.
func survive(t *testing.T, status, reply []byte) (taken bool) {
	r := newRig(t)
	bank, two := r.process("bank", 1), []process{r.process("shop", 1), r.process("shop", 2)}
	r.must(bank.tell(bank.running(1, "0_0", "0_1")))
	before := r.encode(r.listing()["bank"])
	for _, p := range two {
		r.must(p.tell(p.running(1, "0_0")))
		taken = p.post(jobreport.Message{Status: status}) == nil
		defer r.last("shop").instance(p.id).channel.release(nil)
	}
	r.pass(0)
	serve := func() {
		for _, p := range two {
			p.serveOnce(func(jobreport.Command) []byte { return reply })
		}
	}
	for _, c := range []jobreport.Command{
		{Describe: &jobreport.Describe{CountRows: true}}, {Draw: new("json")}, {Draw: new("text")}, {Pause: new(true)},
		{Skip: &jobreport.Skip{}}, getsOf(query.AnyPartition, 1), {Scan: &query.Scan{Partition: query.AnyPartition}},
	} {
		serve()
		got, err := r.execute(t.Context(), "shop", c)
		diagnosis.Explain(&got.Description)
		r.must(presentable([]any{got, string(got.Drawing), fmt.Sprint(err)}))
		if errors.Is(err, fault.NotCoordinator) || err == nil && c.Describe != nil && got.Description.Name != "shop" {
			t.Errorf("%s: %+v, %v", r.encode(c), got, err)
		}
	}
	serve()
	r.must(presentable(r.Traces(t.Context(), trace.Request{Apps: []string{"shop"}})))
	all := r.listing()
	if all["shop"] != nil {
		r.must(errors.Join(confined(*all["shop"]), confined(r.Sample()[1].Report)))
	}
	if len(all) > 2 || !bytes.Equal(r.encode(all["bank"]), before) {
		t.Errorf("others are affected: %s", r.encode(all))
	}
	r.pass(2 * deadAfter)
	return taken
}

func hostile[T any](seed uint64) []byte {
	var v T
	fill(rand.New(rand.NewPCG(seed, 0)), reflect.ValueOf(&v).Elem())
	text, _ := json.Marshal(v) // its floats are finite
	return text
}

// Goal: whatever a job sends, the node neither panics nor shows it under another name, in other users' topics, or unprintably.
// Method: random values in every field. The control is the same reports without the coordinator.
func TestHostileJobs(t *testing.T) {
	const seeds = 60
	taken, caught := 0, 0
	for seed := range uint64(seeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			if survive(t, hostile[jobreport.Status](seed), hostile[jobreport.Reply](seed)) {
				taken++
			}
			var raw app.Report
			_ = json.Unmarshal(hostile[app.Report](seed), &raw)
			if raw.Name, raw.Job = "shop", (&app.Job{}); confined(raw) != nil {
				caught++
			}
		})
	}
	if taken < seeds/2 || caught < seeds/2 {
		t.Errorf("%d statuses were taken, and %d controls caught", taken, caught)
	}
}

// Goal: small JSON that would decode to much memory is rejected, and text that only looks like it is not. Method: at the limit.
func TestElementsAreBounded(t *testing.T) {
	for text, want := range map[string]bool{
		"[" + strings.Repeat(`{"a":1,"b":2},`, maxElements-1) + "{}]": true,
		"[" + strings.Repeat("null,", maxElements) + "{}]":            false,
		`["\\",` + strings.Repeat("{},", maxElements) + "{}]":         false,
		`["\"` + strings.Repeat("[,", maxElements) + `"]`:             true,
		strings.Repeat("[", maxDepth+1):                               false,
	} {
		if fewElements([]byte(text), maxElements) != want {
			t.Errorf("%.30s…: want %t", text, want)
		}
	}
}

// Goal and method: those of TestHostileJobs, with any bytes.
func FuzzMessages(f *testing.F) {
	f.Add([]byte(`{"instance":1,"status":{}}`), []byte(`{"drawing":"eyJzdWJzIjpbe31dfQ==","rows":[{}]}`))
	f.Add([]byte(`{"subtopologies":[{"Tasks":2}],"report":{"tasks":[{"task":"0_1"}],"inputs":[{"topic":"shop"}]}}`),
		[]byte(`{"description":{"rows_counted":true,"stores":[{}],"tasks":[{"task":"0_1","member":1}]},"trace":{"record":{}}}`))
	f.Add([]byte(`{"ended":true,"failure":{"error":"x"}}`), []byte(`{"error":{"Reason":"UNKNOWN_APP"}}`))
	f.Fuzz(func(t *testing.T, status, reply []byte) {
		p, responses := newRig(t).process("shop", 1), 0
		if p.Exchange(p.sender(), p.job, status, func([]byte) { responses++ }); responses != 1 {
			t.Errorf("%d responses", responses)
		}
		if json.Valid(status) && json.Valid(reply) {
			survive(t, status, reply)
		}
	})
}
