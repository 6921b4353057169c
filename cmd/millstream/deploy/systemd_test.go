//go:build integration

package deploy_test

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/tests/harness"
)

// Goal: the unit starts a node, ends it well, and does not start it again and again on settings that do not hold. Method: run its
// ExecStart, with a file of settings for free ports.
func TestUnitStartsAMember(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	text := fmt.Sprintf("data: %q\n", filepath.Join(dir, "data"))
	for _, door := range []string{"kafka", "grpc", "nats", "http"} {
		text += door + ".listen: 127.0.0.1:0\n"
	}
	unit := gen(t, "systemd --program /opt/ms --config /opt/ms.yaml")
	value := func(key string) string {
		_, rest, _ := strings.Cut(unit, "\n"+key+"=")
		line, _, _ := strings.Cut(rest, "\n")
		return line
	}
	words := strings.Fields(value("ExecStart"))
	for i, w := range words {
		words[i] = strings.NewReplacer("/opt/ms.yaml", save(t, dir, "ms.yaml", text), "/opt/ms", harness.Binary(t)).Replace(w)
	}
	cmd := exec.Command(words[0], words[1:]...)
	cmd.Env = bare
	member, err := harness.TryProgram(t, cmd)
	if err != nil {
		t.Fatal(err)
	}
	millstream(t, "", "topic", "create", "lines", "--addr", member.GRPC())
	if member.Stop(); member.End() != 0 {
		t.Errorf("it ends with %d:\n%s", member.End(), member.Log())
	}
	save(t, dir, "ms.yaml", "date: here\n")
	if _, _, err := try(t, bare, "", words[0], words[1:]...); fmt.Sprint(err) != "exit status "+value("RestartPreventExitStatus") {
		t.Errorf("wrong settings: %v", err)
	}
}

// Goal: systemd knows every line of the unit. Method: systemd-analyze verify, which has to be silent on it, and not on a misspelt one.
func TestSystemdTakesTheUnit(t *testing.T) {
	t.Parallel()
	analyze := outside(t, "systemd-analyze")
	unit := gen(t, "systemd --program "+analyze) // any program that is there
	complaints := func(text string) string {
		out, errs, _ := try(t, nil, "", analyze, "verify", save(t, t.TempDir(), "millstream.service", text))
		if !strings.Contains(out+errs, "millstream.service") { // it also tells of the machine's own units
			return ""
		}
		return out + errs
	}
	if complaints(strings.Replace(unit, "KillMode", "KilMode", 1)) == "" {
		t.Skip("systemd-analyze does not verify here: it finds no misspelt key")
	}
	if said := complaints(unit); said != "" {
		t.Error(said)
	}
}
