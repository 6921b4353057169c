//go:build integration

package deploy_test

import (
	"encoding/json"
	"maps"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/goccy/go-yaml"

	"github.com/millstream-io/millstream/tests/harness"
)

// services reads the containers of a file, the ports that it publishes, which have to be on loopback, and the arguments of its
// health check.
func services(t *testing.T, options string) (all []container, published map[string]string, check []string) {
	t.Helper()
	var file struct {
		Services map[string]struct {
			Command, Ports, Volumes []string
			Environment             map[string]string
			Healthcheck             struct{ Test []string }
		}
	}
	if err := yaml.Unmarshal([]byte(gen(t, "compose "+options)), &file); err != nil {
		t.Fatal(err)
	}
	published = map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(file.Services)) {
		s := file.Services[name]
		_, path, _ := strings.Cut(s.Volumes[0], ":")
		c := container{host: name, args: s.Command, mounts: map[string]string{path: t.TempDir()}}
		for key, value := range s.Environment {
			c.env = append(c.env, key+"="+value)
		}
		for _, p := range s.Ports {
			parts := strings.Split(p, ":")
			if len(parts) != 3 || parts[0] != "127.0.0.1" || published[parts[0]+":"+parts[1]] != "" {
				t.Fatalf("%s is not on loopback, or is taken", p)
			}
			published[parts[0]+":"+parts[1]] = name + ":" + parts[2]
		}
		all, check = append(all, c), s.Healthcheck.Test[2:]
	}
	return all, published, check
}

// Goal: the file of Compose starts a node, or a cluster, that its health check finds well. Method: run the command and the
// environment of each service, with ports of loopback for its addresses.
func TestComposeStartsACluster(t *testing.T) {
	t.Parallel()
	for options, members := range map[string]int{"": 3, "--members 1 --kafka-clients containers": 1} {
		all, published, check := services(t, options)
		if len(all) != members {
			t.Fatalf("%s: %+v", options, all)
		}
		n := newNetwork(t, all, published)
		for _, c := range all {
			n.start(c)
		}
		inside := *n // a check does not see what the machine publishes
		inside.published = nil
		for _, c := range all {
			harness.Await(t, patience, func() bool {
				_, _, err := try(t, n.moved(c, c.mounted(t)), "", harness.Binary(t), inside.moved(c, check)...)
				return err == nil
			}, "%s is healthy", c.host)
		}
		n.oneCluster(all)
	}
}

// Goal: Compose takes the file, and reads names as text. Method: its command config, which needs no engine, with a name that YAML could
// take for nothing.
func TestComposeTakesTheFile(t *testing.T) {
	t.Parallel()
	program, words := "docker", []string{"compose"}
	if exec.Command(program, "compose", "version").Run() != nil {
		program, words = outside(t, "docker-compose"), nil
		if strings.HasPrefix(succeed(t, nil, "", program, "version", "--short"), "1.") {
			t.Skip("docker-compose is older than version 2")
		}
	}
	for options, members := range map[string]int{"": 3, "--members 1": 1, "--nodes 9 --kafka-clients containers": 9} {
		file := save(t, t.TempDir(), "compose.yaml", gen(t, "compose --name null --image example.com/a/b:1 "+options))
		var read struct {
			Name     string
			Services map[string]struct{ Image string }
		}
		out := succeed(t, nil, "", program, append(words, "--file", file, "config", "--format", "json")...)
		if err := json.Unmarshal([]byte(out), &read); err != nil || read.Name != "null" || len(read.Services) != members ||
			read.Services["null-1"].Image != "example.com/a/b:1" {
			t.Errorf("%s: %+v: %v", options, read, err)
		}
	}
}
