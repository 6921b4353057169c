//go:build unix

package harness

import (
	"os/exec"
	"strings"
	"testing"
	"time"
)

const readyEntry = `{"msg":"member ready","kafka":"127.0.0.1:1","http":"127.0.0.1:2"}`

func script(text string) []string { return []string{"sh", "-c", text} }

// Goal: a server is ready by a node's log entry or by a plain address, on either output. Method: shell scripts that then wait.
func TestProcessSaysItsAddresses(t *testing.T) {
	for text, want := range map[string]Addresses{
		`echo '{"msg":"other","grpc":"x"}'; echo '` + readyEntry + `' >&2`: {Kafka: "127.0.0.1:1", HTTP: "127.0.0.1:2"},
		"echo starting >&2; echo 127.0.0.1:3":                              {Kafka: "127.0.0.1:3"},
	} {
		p, err := Start(script(text + "; exec sleep 60"))
		if err != nil {
			t.Fatal(err)
		}
		p.Kill()
		p.Kill()
		if p.Addresses != want || p.Ready <= 0 {
			t.Errorf("%s: %+v after %s, want %+v", text, p.Addresses, p.Ready, want)
		}
	}
}

// Goal: a start that fails says why. Method: a script that complains and exits.
func TestProcessEndsBeforeItIsReady(t *testing.T) {
	_, err := Start(script("echo the port is taken >&2; exit 1"))
	if err == nil || !strings.Contains(err.Error(), "ended before it was ready:\nthe port is taken") {
		t.Errorf("got %v", err)
	}
}

// Goal: Stop reports the exit status, and output after the ready line is drained but not kept. Method: scripts that write more than
// a pipe holds when they get the signal.
func TestStopReportsTheExitStatus(t *testing.T) {
	for status, fails := range map[string]bool{"0": false, "3": true} {
		p, err := Start(script("trap 'head -c 200000 /dev/zero; exit " + status + "' TERM; echo 127.0.0.1:1; while sleep 0.01; do :; done"))
		if err != nil {
			t.Fatal(err)
		}
		if err := p.Stop(); (err != nil) != fails || p.log() != "127.0.0.1:1" {
			t.Errorf("status %s: %v, with a log of %d bytes", status, err, len(p.log()))
		}
	}
}

// Goal: a test's server has the whole log, and leaves the standard output to the test. Method: a script that logs after it is ready.
func TestServerKeepsItsLog(t *testing.T) {
	var stdout strings.Builder
	cmd := exec.Command("sh", "-c", "echo result; echo '"+readyEntry+"' >&2; echo later >&2; exec sleep 60")
	cmd.Stdout = &stdout
	s, err := TryProgram(t, cmd)
	if err != nil {
		t.Fatal(err)
	}
	Await(t, time.Minute, func() bool { return strings.HasSuffix(s.Log(), "later") }, "the last line")
	if s.Kill(); s.End() != -1 || s.HTTP() != "127.0.0.1:2" || stdout.String() != "result\n" {
		t.Errorf("status %d, HTTP at %q, output %q", s.End(), s.HTTP(), &stdout)
	}
}
