//go:build integration

package release

import (
	"crypto/x509"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/millstream-io/millstream/tests/harness"
)

// imageConfig is the part of an image's configuration that a container engine uses.
type imageConfig struct {
	Architecture string
	Config       struct {
		Entrypoint, Cmd, Env []string
		User, WorkingDir     string
		Volumes              map[string]struct{}
	}
	RootFS struct {
		Layers []string `json:"diff_ids"`
	}
}

// unpack does what `docker load` does, and lays the layers into root.
func unpack(t *testing.T, image, dir, root string) (c imageConfig) {
	sh(t, `mkdir "$3" && tar -xf "$1" -C "$2"`, image, dir, root)
	read := func(name string, into any) {
		text, err := os.ReadFile(filepath.Join(dir, name))
		check(t, err)
		check(t, json.Unmarshal(text, into))
	}
	var manifest []struct {
		Config           string
		RepoTags, Layers []string
	}
	if read("manifest.json", &manifest); len(manifest) != 1 || !slices.Equal(manifest[0].RepoTags, []string{"millstream:" + later}) {
		t.Fatalf("%+v", manifest)
	}
	if read(manifest[0].Config, &c); c.Architecture != runtime.GOARCH || len(c.RootFS.Layers) != len(manifest[0].Layers) {
		t.Fatalf("%+v", c)
	}
	for i, layer := range manifest[0].Layers {
		sum := sh(t, `tar -xzpf "$1" --numeric-owner -C "$2" && gzip -dc "$1" | sha256sum`, filepath.Join(dir, layer), root)
		has(t, "sha256:"+sum, c.RootFS.Layers[i])
	}
	return c
}

// Goal: the image has all that its node needs, which is not root, writes to its volume alone, and requires authentication.
// Method: unpack it, make it the root, read-only except for the volume, and run entrypoint and command as its user.
func TestImage(t *testing.T) {
	dir := enter(t)
	root := dir + "/root"
	c := unpack(t, file(*released, later, "linux_ARCH.image.tar"), dir, root).Config
	var uid, gid int
	if _, err := fmt.Sscanf(c.User, "%d:%d", &uid, &gid); err != nil || uid == 0 || len(c.Volumes) != 1 {
		t.Fatalf("%+v: %v", c, err)
	}
	notices := sh(t, `cat "$1/usr/share/doc/millstream/THIRD_PARTY_LICENSES"`, root)
	has(t, notices, "======== go.etcd.io/raft/v3 ")
	has(t, notices, "======== Mozilla's root certificates")
	mount(t, root, root, "", unix.MS_BIND, "")
	for volume := range c.Volumes {
		mount(t, root+volume, root+volume, "", unix.MS_BIND, "")
	}
	changeRoot(t, root)
	mount(t, "", "/", "", unix.MS_BIND|unix.MS_REMOUNT|unix.MS_RDONLY, "")
	run := func(words ...string) *exec.Cmd {
		cmd := as(uid, gid, c.WorkingDir, slices.Concat(c.Entrypoint, words)...)
		cmd.Env = c.Env
		return cmd
	}
	has(t, succeed(t, run("version")), "millstream "+later)
	has(t, succeed(t, run("gen", "k8s")), fmt.Sprint("runAsUser: ", uid))
	has(t, succeed(t, run("gen", "compose")), fmt.Sprintf("user: %q", c.User))
	member, err := harness.TryProgram(t, run(c.Cmd...))
	check(t, err)
	if said, err := run("topic", "ls", "--tls-ca", "security/ca.pem").CombinedOutput(); fmt.Sprint(err) != "exit status 5" {
		t.Errorf("without a login: %v: %s", err, said)
	}
	admin := func(input string, words ...string) string {
		cmd := run(append(words, "--tls-ca", "security/ca.pem", "--user", "admin", "--password-file", "security/admin.password")...)
		cmd.Stdin = strings.NewReader(input)
		return succeed(t, cmd)
	}
	admin("", "topic", "create", "lines")
	admin(`{"at": 0}`+"\n", "produce", "lines")
	has(t, admin("", "consume", "lines", "-o", "start", "--exit-at-end"), `{"at": 0}`)
	has(t, admin(`CREATE STREAM lines (at BIGINT) WITH (kafka_topic='lines', value_format='JSON');
		SELECT FORMAT_TIMESTAMP(FROM_UNIXTIME(at), 'HH:mm', 'Asia/Kolkata') FROM lines;`, "sql"), "05:30")
	if member.Stop(); member.End() != 0 {
		t.Errorf("it ends with %d:\n%s", member.End(), member.Log())
	}
	if trusted, err := x509.SystemCertPool(); err != nil || trusted.Equal(x509.NewCertPool()) {
		t.Errorf("Go finds no authorities: %v", err)
	}
}
