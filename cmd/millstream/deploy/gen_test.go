//go:build integration

package deploy_test

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cmd/millstream/deploy"
	"github.com/millstream-io/millstream/tests/harness"
)

func TestMain(m *testing.M) {
	defer harness.Remove()
	m.Run()
}

// patience is for what another process does on a busy machine.
const patience = 2 * time.Minute

// try runs a program, and returns its standard output and its standard error.
func try(t *testing.T, env []string, input, program string, words ...string) (string, string, error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	var out, errs bytes.Buffer
	cmd := exec.CommandContext(ctx, program, words...)
	cmd.Env, cmd.Stdin, cmd.Stdout, cmd.Stderr = env, strings.NewReader(input), &out, &errs
	err := cmd.Run()
	return out.String(), errs.String(), err
}

// succeed is try for what has to end well.
func succeed(t *testing.T, env []string, input, program string, words ...string) string {
	t.Helper()
	out, errs, err := try(t, env, input, program, words...)
	if err != nil {
		t.Fatalf("%s %s: %v\n%s%s", filepath.Base(program), strings.Join(words, " "), err, out, errs)
	}
	return out
}

// bare is an environment without anything of the user who runs the tests.
var bare = []string{}

func millstream(t *testing.T, input string, words ...string) string {
	t.Helper()
	return succeed(t, bare, input, harness.Binary(t), words...)
}

func gen(t *testing.T, options string) string {
	t.Helper()
	return millstream(t, "", strings.Fields("gen "+options)...)
}

// outside finds somebody else's program, or skips the test.
func outside(t *testing.T, name string) string {
	t.Helper()
	path, err := exec.LookPath(name)
	if err != nil {
		t.Skipf("%s is not installed", name)
	}
	return path
}

func save(t *testing.T, dir, name, text string) string {
	t.Helper()
	path := filepath.Join(dir, name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// get returns the status and the body of a route, or 0 where nobody answers.
func get(address, route string) (int, string) {
	r, err := (&http.Client{Timeout: patience}).Get("http://" + address + route)
	if err != nil {
		return 0, ""
	}
	defer func() { _ = r.Body.Close() }()
	body, _ := io.ReadAll(r.Body) // what is cut short lacks what the test looks for
	return r.StatusCode, string(body)
}

// Goal: no value of an option can add to a file, or mean something else there. Method: give each option what is special in YAML,
// in a unit, to Compose or to Kubernetes; each is rejected by the option's name.
func TestValuesStayText(t *testing.T) {
	cluster := deploy.Cluster{Name: "a", Image: "a", Members: 3}
	for _, bad := range []string{"a\nb: c", "a\n", `a"`, "a b", "a$HOME", "$(a)", "a%h", "a#", `a\`, "-a", "{{.Name}}", "ä", "a\x00"} {
		k := deploy.Kubernetes{Namespace: bad, Storage: bad, StorageClass: bad, Memory: bad, Secret: bad}
		k.Cluster = deploy.Cluster{Name: bad, Image: bad, Members: 3}
		text, err := k.Text()
		refuses(t, text, err, "name", "image", "namespace", "storage", "storage-class", "memory", "secret")
		text, err = deploy.Compose{Cluster: k.Cluster, KafkaClients: bad}.Text()
		refuses(t, text, err, "name", "image", "kafka-clients")
		text, err = deploy.Systemd("/bin/a "+bad, bad)
		refuses(t, text, err, "program", "config")
	}
	text, err := deploy.Kubernetes{Cluster: cluster, Storage: "100Mi", Memory: "64Mi"}.Text()
	refuses(t, text, err, "storage", "memory")
	for _, cluster.Members = range []int{-1, 0, 2, 10} {
		text, err = deploy.Compose{Cluster: cluster, KafkaClients: deploy.OnHost}.Text()
		refuses(t, text, err, "nodes")
	}
}

func refuses(t *testing.T, text string, err error, options ...string) {
	t.Helper()
	for _, o := range options {
		if text != "" || err == nil || !strings.Contains(err.Error(), "--"+o+" ") {
			t.Errorf("--%s is not refused: %v\n%s", o, err, text)
		}
	}
}

// Goal: a wrong option is wrong usage, and leaves nothing for a pipe to apply. Method: two at once.
func TestWrongUsage(t *testing.T) {
	out, errs, err := try(t, bare, "", harness.Binary(t), "gen", "k8s", "--members", "2", "--storage", "20G")
	if err == nil || err.Error() != "exit status 2" || out != "" || !strings.Contains(errs, "--nodes 2") || !strings.Contains(errs, "20Gi") {
		t.Errorf("%v\n%s%s", err, out, errs)
	}
}
