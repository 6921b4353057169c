//go:build node || integration

package cli

import (
	"context"
	"errors"
	"regexp"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/connectors/generator"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/tests/integration"
	"github.com/millstream-io/millstream/topology/connect"
)

// unreachable is a source whose other side is away. It tells that late, and with a sign that steers a terminal.
type unreachable struct{ connect.Source }

func (unreachable) Open(ctx context.Context, _ connect.Resume) error {
	_ = backoff.Sleep(ctx, 2*minHealthyRun)
	return errors.New("it is \x1b[2J away")
}

func (unreachable) Close() error { return nil }

// connectUser returns what runs `millstream connect` against a new node, wants an exit code, and gives the standard input.
func connectUser(t *testing.T, more ...connect.Plugin) func(code int, stdin, words string) outcome {
	away := connect.Plugin{
		Name: "away", Keys: []connect.Key{{Name: "password", Type: connect.Secret}},
		Check: func(context.Context, connect.Task) []connect.Problem {
			return connect.Problemf("password", "is \x1b[2J not taken")
		},
		Source: func(connect.Task) connect.Source { return unreachable{} },
	}
	m := clustertest.Start(t, cluster.Config{DataDir: t.TempDir(), HTTP: "127.0.0.1:0", Connect: &worker.Config{
		Plugins:   append([]connect.Plugin{generator.Source(), away}, more...),
		Elsewhere: map[string]string{"heavy": "millstream-full"}, //nolint:staticcheck // deprecated, and must keep working
	}})
	return func(code int, stdin, words string) outcome {
		t.Helper()
		args := strings.Split("connect "+words, " ")
		if strings.HasSuffix(words, " ") {
			args = append([]string{"__complete"}, args...)
		}
		o := commandLine(t, stdin, []string{httpDoor.variable + "=" + m.HTTPAddr()}, args...).must(t, code)
		if all := o.stdout + o.stderr; strings.Contains(all, "\x1b") || strings.Contains(all, "hush") {
			t.Errorf("%s prints %q", words, all)
		}
		return o
	}
}

// Goal: a connector lives through all commands, with the exit codes that scripts need. Method: command lines, and a pattern for what
// each prints.
func TestConnectLife(t *testing.T) {
	do := connectUser(t)
	const numbers = "name: n.1\nconnector.class: generator\ntopic: t\nfields: id:sequence\nrate: 0\ncount: 3\n"
	for _, step := range []struct {
		code               int
		stdin, words, says string
	}{
		{0, "", "plugins", `generator\tsource\texactly once`},
		{0, "", "plugins --all --output name", `\njson\n`},
		{0, "", "plugins generator", `\ntopic\tstring\t\(needed\)`},
		{0, numbers, "preview - -n 2", `^TOPIC.*\nt\tnull\t{"id":0}\t\nt\tnull\t{"id":1}\t\n$`},
		{0, numbers, "validate -", "the settings hold"},
		{exitFailure, numbers + "seed: x", "validate -", `seed\ttakes a whole number`},
		{exitFailure, numbers + "seed: x", "create -", "seed: takes a whole number"},
		{exitNotFound, "connector.class=heavy", "create - --name h", "millstream-full"},
		{exitUsage, "connector.class=generator", "create -", "has no name"},
		{0, "", "ls --output json", `^\[\]\n$`},
		{0, numbers, "create -", "^created connector n.1\nRUNNING: 1 of 1 task running\n$"},
		{exitConflict, numbers, "create -", "--replace"},
		{0, "", "ls", `\nn.1\tgenerator\tRUNNING\t1/1\t`},
		{0, "", "describe ", "^n.1\n$"},
		{0, "", "describe n.1", `(?s)guarantee +exactly once.*\n0\tRUNNING\t.*\ncount\t3\n`},
		{0, "", "restart n.1", "restarted 1 task"},
		{0, "", "restart n.1 --only-failed", "restarted 0 tasks"},
		{exitNotFound, "", "restart n.1 --task 1", "no task 1"},
		{exitNotFound, "", "pause n.1 ..", "nothing was paused"},
		{0, "", "pause n.1", "paused connector n.1"},
		{0, "", "resume n.1", "resumed connector n.1"},
		{exitFailure, "", "offsets n.1 --reset --yes", "STOPPED"},
		{0, "", "stop n.1", "stopped connector n.1"},
		{0, `{"offsets":[{"partition":{"where":"number"},"offset":{"at":"2"}}]}`, "offsets n.1 --set -", ""},
		{0, "", "offsets n.1", `where=number\tat=2`},
		{exitUsage, "", "offsets n.1 --topic n", "--reset"},
		{0, "", "offsets n.1 --reset --topic n --yes", "no offsets in topic n"},
		{0, "", "offsets n.1", `where=number\tat=2`},
		{exitUsage, "", "offsets n.1 --reset", "--yes"},
		{0, "", "offsets n.1 --reset --yes", "reset"},
		{exitUsage, "", "delete n.1", "--yes"},
		{0, "", "delete n.1 --dry-run", "would delete connector n.1 and its offsets"},
		{0, "", "rm n.1 --yes --keep-positions", "^deleted connector n.1\n$"},
		{exitNotFound, "", "describe n.1", "not found"},
	} {
		if o := do(step.code, step.stdin, step.words); !regexp.MustCompile(step.says).MatchString(o.stdout + o.stderr) {
			t.Errorf("%s does not say %s:\n%s%s", step.words, step.says, o.stdout, o.stderr)
		}
	}
}

// Goal: the JSON of the commands stays as scripts know it. Method: a golden file, with a connector that is stopped, so that nothing moves.
func TestConnectJSON(t *testing.T) {
	do := connectUser(t)
	const file = `{"name":"n","initial_state":"STOPPED","config":{"connector.class":"generator","topic":"t","fields":"id:sequence"}}`
	var all strings.Builder
	show := func(words string) {
		all.WriteString("$ connect " + words + "\n" + do(0, file, words+" --output json").stdout)
	}
	for _, words := range []string{"plugins", "validate -", "preview - -n 1", "create -", "ls", "describe n"} {
		show(words)
	}
	do(0, `{"offsets":[{"partition":{"where":"number"},"offset":{"at":"2"}}]}`, "offsets n --set -")
	show("offsets n")
	golden(t, "connect.txt", regexp.MustCompile(`"(time|timestamp)": ?[^,\n]+`).ReplaceAllString(all.String(), `"$1": TIME`))
}

// Goal: create tells of another side that is away, before or after it makes the connector, and what describe prints is a file that it
// takes. Method: a plugin that reaches nothing.
func TestConnectOtherSideIsAway(t *testing.T) {
	integration.Only(t)
	do := connectUser(t)
	const file = "name=a\nconnector.class=away\npassword=hush"
	do(exitFailure, file, "create -").says(t, "not accepted", "--no-check")
	do(exitPartial, file, "create - --no-check").says(t, "its tasks have not come up", " away")
	do(0, "", "ls")
	do(0, "", "describe a")
	do(0, "", "stop a")
	for _, form := range []string{"json", "yaml"} {
		if o := do(0, do(0, "", "describe a --output "+form).stdout, "create - --no-check --replace"); !strings.Contains(o.stdout, "STOPPED") {
			t.Error(o.stdout)
		}
	}
	commandLine(t, "", nil, "connect", "ls", "--http", doorWithoutConnectors(t)).must(t, exitUnreachable).says(t, "runs no connectors")
}

func doorWithoutConnectors(t *testing.T) string {
	return clustertest.Start(t, cluster.Config{DataDir: t.TempDir(), HTTP: "127.0.0.1:0"}).HTTPAddr()
}

// failing is a source that fails for good, and reports each attempt.
type failing struct {
	unreachable
	opened chan<- struct{}
}

func (f failing) Open(context.Context, connect.Resume) error {
	f.opened <- struct{}{}
	return connect.Fatal(errors.New("it has failed"))
}

// Goal: resume restarts a failed task. Method: a source that fails whenever it opens.
func TestConnectResumeFailed(t *testing.T) {
	opened := make(chan struct{}, 10)
	do := connectUser(t, connect.Plugin{Name: "failing", Source: func(connect.Task) connect.Source { return failing{opened: opened} }})
	do(exitPartial, "connector.class=failing", "create - --name f")
	<-opened
	do(0, "", "resume f")
	<-opened
}
