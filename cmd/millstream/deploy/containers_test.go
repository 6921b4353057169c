//go:build integration

package deploy_test

import (
	"fmt"
	"net"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/tests/harness"
)

// container is what a file says of one node.
type container struct {
	host   string // its name in the network
	args   []string
	env    []string
	mounts map[string]string // the test's folder for each path that is mounted
}

// network stands in for that of the containers: each port of each host is a port of loopback.
type network struct {
	t         *testing.T
	hosts     map[string]bool
	published map[string]string // "host:port" by the address on the machine
	ports     map[string]string
}

func newNetwork(t *testing.T, all []container, published map[string]string) *network {
	n := &network{t: t, hosts: map[string]bool{}, published: published, ports: map[string]string{}}
	for _, c := range all {
		n.hosts[c.host] = true
	}
	return n
}

var address = regexp.MustCompile(`[-\w.]+:\d+`)

// at is where an address leads, seen from a container. One that would lead nowhere ends the test.
func (n *network) at(from container, to string) string {
	if inside, ok := n.published[to]; ok {
		to = inside
	}
	host, port, _ := net.SplitHostPort(to)
	if host == "0.0.0.0" || host == "127.0.0.1" {
		host = from.host
	}
	if !n.hosts[host] {
		n.t.Fatalf("%s leads nowhere; there are %v", to, n.hosts)
	}
	if to = host + ":" + port; n.ports[to] == "" {
		n.ports[to] = harness.FreeAddress(n.t)
	}
	return n.ports[to]
}

// moved is the words of a container with the addresses of loopback.
func (n *network) moved(c container, words []string) (out []string) {
	for _, w := range words {
		out = append(out, address.ReplaceAllStringFunc(w, func(a string) string { return n.at(c, a) }))
	}
	return out
}

// mounted is the environment with the test's folders. A path outside of the volumes ends the test.
func (c container) mounted(t *testing.T) (env []string) {
	for _, pair := range c.env {
		name, value, _ := strings.Cut(pair, "=")
		inside := !strings.HasPrefix(value, "/")
		for path, dir := range c.mounts {
			if rest, ok := strings.CutPrefix(value, path); ok && !inside {
				value, inside = dir+rest, true
			}
		}
		if !inside {
			t.Fatalf("%s is on no volume", pair)
		}
		env = append(env, name+"="+value)
	}
	return env
}

// start runs a container. Its settings have to hold with its own addresses too, where more is asked than on loopback.
func (n *network) start(c container) *harness.Server {
	env := c.mounted(n.t)
	succeed(n.t, env, "", harness.Binary(n.t), append(c.args[:len(c.args):len(c.args)], "check-config")...)
	cmd := exec.Command(harness.Binary(n.t), c.args...)
	cmd.Env = n.moved(c, env)
	return harness.LaunchProgram(n.t, cmd)
}

// oneCluster writes at the first node and reads at the last, of a topic that is on all. Kafka's clients have to be told where
// each node is.
func (n *network) oneCluster(all []container) {
	t := n.t
	first, last := n.at(all[0], "0.0.0.0:7070"), n.at(all[len(all)-1], "0.0.0.0:7070")
	millstream(t, "", "topic", "create", "lines", "--replicas", fmt.Sprint(len(all)), "--addr", first, "--timeout", "1m")
	millstream(t, "hello\n", "produce", "lines", "--addr", first)
	harness.Await(t, patience, func() bool {
		out, _, _ := try(t, bare, "", harness.Binary(t), "consume", "lines", "-o", "start", "--exit-at-end", "--addr", last)
		return out == "hello\n"
	}, "the last member gives the record")
	members := millstream(t, "", "cluster", "ls", "--output", "json", "--addr", last)
	for _, c := range all {
		if told := fmt.Sprintf("%q", n.at(c, "0.0.0.0:9092")); !strings.Contains(members, told) {
			t.Errorf("Kafka's clients are not told %s for %s:\n%s", told, c.host, members)
		}
	}
}
