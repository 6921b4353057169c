//go:build node || integration

package cli

import (
	"context"
	"encoding/base64"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/worker/schemaconvert"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/schema/languages"
	"github.com/millstream-io/millstream/tests/counter"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/actor"
	"github.com/millstream-io/millstream/topology/actor/call"
)

// actorShell starts a node with counters, and returns a function that runs an actor command there.
func actorShell(t *testing.T, options ...actor.Option) func(line string) outcome {
	return actorShellOf(t, func(m *cluster.Member) { counter.RunWith(t, "shop", options, m) })
}

func actorShellOf(t *testing.T, run func(*cluster.Member)) func(line string) outcome {
	m := clustertest.Start(t, cluster.Config{GRPC: "127.0.0.1:0", Schemas: languages.All(), Decode: schemaconvert.Decoder})
	run(m)
	return func(line string) outcome {
		return commandLine(t, `{"add":10}`, []string{"MILLSTREAM_ADDR=" + m.GRPCAddr()}, strings.Fields("actor "+line)...)
	}
}

// Goal: the actor commands print what scripts rely on, and their errors have exit codes and hints. Method: a node with counters.
func TestActor(t *testing.T) {
	cmd := actorShell(t)
	var out strings.Builder
	for _, line := range []string{
		"types", "types shop --output json", "send shop counter ada -", `call shop counter ada {"add":1} --request-id r`,
		`call shop counter ada {"add":1} --request-id r`, "call shop counter ../zoë -", "state shop counter ada",
		"state shop counter ada --output yaml", "state shop counter nobody --output json", "ls shop counter",
		"ls shop counter --prefix a --output json",
	} {
		out.WriteString("$ " + line + "\n" + cmd(line).must(t, 0).stdout)
	}
	golden(t, "actor.txt", out.String())
	cmd("ls shop counter --limit 1").must(t, 0).says(t, "raise --limit")
	cmd("call shop counter ada").must(t, exitUsage).says(t, "MESSAGE")
	cmd("call shop cart ada {}").must(t, exitNotFound).says(t, "it has: counter")
	cmd("state bank counter ada").must(t, exitNotFound).says(t, "actor types")
	cmd("call shop counter ada {} --request-id r").must(t, exitConflict).says(t, "another message")
	cmd(`call shop counter ada {"refuse":"closed"}`).must(t, exitFailure).says(t, "closed")
	f := actorFailure("", &call.UnknownOutcomeError{RequestID: "r7"})
	if f.code != exitUnreachable || !strings.Contains(f.try, "--request-id r7") {
		t.Errorf("after a time-out: %v", f)
	}
}

// Goal: the commands take and show methods. Method: counters with two.
func TestActorMethods(t *testing.T) {
	cmd := actorShellOf(t, func(m *cluster.Member) { counter.RunMethods(t, "shop", nil, m) })
	for _, c := range [][2]string{
		{"send shop counter ada 2 --method add", ""}, {"call shop counter ada 21 --method times", "42"}, {"types", "add,times"},
		{"describe shop counter ada", "send add"},
	} {
		if out := cmd(c[0]).must(t, 0).stdout; !strings.Contains(out, c[1]) {
			t.Errorf("actor %s: %q is not in %s", c[0], c[1], out)
		}
	}
	cmd("call shop counter ada 1").must(t, exitFailure).says(t, "one of: add, times")
}

// Goal: the same for the commands that inspect and repair. Method: an actor that a call blocks. Times and offsets vary,
// and are replaced.
func TestActorRepair(t *testing.T) {
	cmd := actorShell(t, actor.BlockOnError())
	cmd(`call shop counter ada {"add":1}`).must(t, 0)
	cmd(`call shop counter ada {"needs":5}`).must(t, exitUnreachable).says(t, "too low")
	cmd("state shop counter ada").must(t, 0).says(t, "the actor is blocked")
	cmd("describe shop counter ada").must(t, 0).says(t, "actor retry")
	cmd("skip shop counter --all").must(t, exitUsage).says(t, "actor blocked")
	cmd("blocked shop counter").must(t, 0).says(t, "millstream actor skip shop counter --all --as-of ")
	var out strings.Builder
	run := func(code int, lines ...string) {
		for _, line := range lines {
			out.WriteString("$ " + line + "\n" + cmd(line).must(t, code).stdout)
		}
	}
	run(0, "types", "blocked shop counter --output json", "describe shop counter ada --output json", "skip shop counter --all --as-of now",
		`call shop counter ada {"add":1}`, `edit shop counter ada {"n":5}`)
	run(exitPartial, "resend shop --output json")
	run(0, "resend shop counter ada --calls", "delete shop counter ada --yes")
	varying := regexp.MustCompile(`("(?:offset|time_ms|since_ms)": )\d+`)
	golden(t, "actor_repair.txt", varying.ReplaceAllString(out.String(), "${1}0"))
	cmd("retry shop counter bob").must(t, exitConflict).says(t, "not blocked")
	cmd("edit shop counter bob {} --if-state-version 1").must(t, exitConflict).says(t, "has changed")
	cmd("edit shop counter bob []").must(t, exitFailure).says(t, "cannot take the state")
	cmd("skip shop counter").must(t, exitUsage).says(t, "--all")
	cmd("skip shop counter ada --all").must(t, exitUsage).says(t, "--all")
	cmd("delete shop counter ada").must(t, exitUsage).says(t, "--yes")
}

// Goal: a skip takes only the failure that it has read, and its time-out says how to repeat it. Method: two messages that fail.
func TestActorSkipNamesItsFailure(t *testing.T) {
	cmd := actorShell(t, actor.BlockOnError())
	cmd("skip shop counter ada").must(t, exitConflict).says(t, "not blocked")
	cmd(`call shop counter ada {"needs":5}`).must(t, exitUnreachable)
	offset := regexp.MustCompile(`at offset (\d+)`).FindStringSubmatch(cmd("describe shop counter ada").stdout)[1]
	cmd("skip shop counter ada --request-id once").must(t, 0)
	cmd(`call shop counter ada {"needs":6}`).must(t, exitUnreachable)
	cmd("skip shop counter ada --request-id once").must(t, 0)
	cmd("skip shop counter ada --if-offset "+offset).must(t, exitConflict)
	cmd("skip shop counter ada").must(t, 0)

	skip := call.Command{To: call.Address{App: "shop", Type: "counter", ID: "a'b c"}, Verb: "skip", IfOffset: new(int64(3))}
	f := controlFailure(skip, &call.UnknownOutcomeError{RequestID: "r7"})
	if !strings.HasSuffix(f.try, `millstream actor skip shop counter 'a'\''b c' --if-offset 3 --request-id r7`) {
		t.Errorf("after a time-out: %s", f.try)
	}
}

// Goal: describe shows the error of a message that is retried, and how to end that. Method: a policy that waits for an hour.
func TestActorRetrying(t *testing.T) {
	retry := func(context.Context, *topology.RecordError) topology.Decision { return topology.RetryAfter(time.Hour) }
	cmd := actorShell(t, actor.OnError(retry))
	cmd(`send shop counter ada {"needs":5}`).must(t, 0)
	harness.Await(t, time.Minute, func() bool { return strings.Contains(cmd("describe shop counter ada").stdout, "too low") }, "the error")
	cmd("describe shop counter ada").must(t, 0).says(t, "millstream app skip shop shop-mailbox.counter-repartition/1@0 --execute")
}

// Goal: an --as-of never skips a failure that came after its list. Method: one from before a reset, and one with too high numbers.
func TestActorOutdatedAsOf(t *testing.T) {
	var m *cluster.Member
	cmd := actorShellOf(t, func(node *cluster.Member) { m = node })
	block := func() (counter.App, string) {
		running := counter.RunWith(t, "shop", []actor.Option{actor.BlockOnError()}, m)
		cmd(`call shop counter ada {"needs":5}`).must(t, exitUnreachable)
		return running, regexp.MustCompile(`--as-of (\S+)`).FindStringSubmatch(cmd("blocked shop counter").must(t, 0).stderr)[1]
	}
	running, old := block()
	if err := running.Stop(); err != nil {
		t.Fatal(err)
	}
	if _, err := m.ResetApp(t.Context(), "shop", true); err != nil {
		t.Fatal(err)
	}
	_, fresh := block()
	const skip = "skip shop counter --all --as-of "
	cmd(skip+old).must(t, exitConflict).says(t, "state was deleted", "actor blocked shop counter")
	incarnation, _, _ := strings.Cut(fresh, ".")
	tooHigh := base64.RawURLEncoding.EncodeToString([]byte(strings.Repeat("\x02", counter.Partitions)))
	cmd(skip+incarnation+"."+tooHigh).must(t, exitConflict).says(t, "restore")
	cmd("state shop counter ada").must(t, 0).says(t, "the actor is blocked")
	cmd(skip+fresh).must(t, 0)
	if out := cmd("blocked shop counter --output name").must(t, 0).stdout; out != "" {
		t.Errorf("still blocked: %s", out)
	}
}

// Goal: describe decodes messages that have a registered schema, and says why it cannot. Method: Avro behind a blocked message.
func TestActorDescribeDecodes(t *testing.T) {
	var m *cluster.Member
	cmd := actorShellOf(t, func(node *cluster.Member) { m = node })
	counter.RunWith(t, "shop", []actor.Option{actor.BlockOnError()}, m)
	order := schema.Schema{Type: schema.Avro, Text: `{"type":"record","name":"Order","fields":[{"name":"id","type":"long"}]}`}
	if _, err := m.Schemas().Register(t.Context(), "orders-value", order); err != nil {
		t.Fatal(err)
	}
	cmd(`call shop counter ada {"needs":5}`).must(t, exitUnreachable)
	for _, payload := range []string{"\x00\x00\x00\x00\x01\x54", "\x00\x00\x00\x00\x01\x80\x01", "\x00\x00\x00\x00\x09\x54"} {
		r := call.Request{To: call.Address{App: "shop", Type: "counter", ID: "ada"}, Message: []byte(payload)}
		if err := m.SendToActor(t.Context(), r); err != nil {
			t.Fatal(err)
		}
	}
	var o outcome
	harness.Await(t, time.Minute, func() bool {
		o = cmd("describe shop counter ada").must(t, 0)
		return strings.Contains(o.stdout, "base64 AAAAAAlU")
	}, "the last message")
	o.says(t, "is not decoded")
	if !strings.Contains(o.stdout, `{"id":42}`) || !strings.Contains(o.stdout, `{"id":64}`) {
		t.Errorf("not decoded: %s", o.stdout)
	}
}
