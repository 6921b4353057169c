//go:build integration && linux

package matrix

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/matrix/programs"
)

const (
	kafkaPort, linkPort          = ":9092", ":7080"
	grpcPort, httpPort, natsPort = ":7070", ":8080", ":4222"
)

// node is a machine. Its fields change only with world.mu held.
type node struct {
	*harness.Server
	number       int
	named        string // the address that its name has; Kafka and the link listen there
	binary       string
	folder       string // for package programs
	clockSeconds int64
	isDown       bool // the test has killed, frozen or removed it
}

func (n *node) name() string    { return fmt.Sprintf("node%d.matrix.test", n.number) }
func (n *node) address() string { return fmt.Sprint("127.0.1.", n.number) }
func (n *node) user() int       { return 4000 + n.number }
func (n *node) volume() string  { return filepath.Join(n.folder, "volume") }
func (n *node) data() string    { return filepath.Join(n.volume(), "data") }

// addNode adds a machine, and does not start its node.
func (w *world) addNode() *node {
	w.machines++
	n := &node{number: w.machines, binary: w.binary, folder: filepath.Join(w.dir, fmt.Sprint("node", w.machines)), isDown: true}
	n.named = n.address()
	mountVolume(w.t, n.volume())
	w.change(func() { w.nodes = append(w.nodes, n) })
	return n
}

// change runs a change of the nodes or the applications, and passes it on to the hosts file and to the nodes.
func (w *world) change(apply func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	apply()
	hosts := "127.0.0.1 localhost\n"
	var errs []error
	for _, n := range w.nodes {
		hosts += n.named + " " + n.name() + "\n"
		orders := filepath.Join(n.folder, programs.OrdersFile)
		text := jsonOf(programs.Orders{Run: maps.Clone(w.applications), ClockSeconds: n.clockSeconds})
		errs = append(errs, os.WriteFile(orders+".new", text, 0o600), os.Rename(orders+".new", orders))
	}
	// It is written in place because it is mounted, and over the old text so that no reader finds it empty.
	file, err := os.OpenFile(hostsFile(), os.O_WRONLY, 0)
	if err == nil {
		_, err = fmt.Fprintf(file, "%-1000s\n", hosts)
		err = errors.Join(err, file.Close())
	}
	if err := errors.Join(append(errs, err)...); err != nil {
		w.t.Error(err)
	}
}

// all returns the nodes of the cluster, also those that are down.
func (w *world) all() []*node {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.nodes)
}

// addresses lists a listener of every node, with commas. As in a client's configuration, those that are down are among them.
func (w *world) addresses(host func(*node) string, port string) string {
	var all []string
	for _, n := range w.all() {
		all = append(all, host(n)+port)
	}
	return strings.Join(all, ",")
}

// seeds is addresses for a user. The admin, who also reads the results, knows which nodes are down.
func (u *user) seeds(host func(*node) string, port string) string {
	var up []string
	u.mu.Lock()
	for _, n := range u.nodes {
		if !n.isDown {
			up = append(up, host(n)+port)
		}
	}
	u.mu.Unlock()
	if u != u.admin || len(up) == 0 {
		return u.addresses(host, port)
	}
	return strings.Join(up, ",")
}

// anyUp returns the address of a node that is up, in turn, as a load balancer would.
func (u *user) anyUp() string {
	w := u.world
	w.mu.Lock()
	defer w.mu.Unlock()
	if u == w.admin && w.adminAt != nil {
		return w.adminAt.address()
	}
	var n *node
	for range w.nodes {
		w.turn++
		if n = w.nodes[w.turn%len(w.nodes)]; !n.isDown {
			break
		}
	}
	return n.address()
}

// nodeOptions are for a test that cannot use the default settings.
var nodeOptions []string

func (w *world) serverCommand(n *node) *exec.Cmd {
	cmd := exec.Command(n.binary, "server", "--data", n.data(), "--join", w.addresses((*node).name, linkPort),
		"--link-listen", n.named+linkPort, "--link-advertise", n.name()+linkPort, "--link-secret", "of the nodes of this test",
		"--kafka-listen", n.named+kafkaPort, "--kafka-advertise", n.name()+kafkaPort,
		"--grpc-listen", n.address()+grpcPort, "--http-listen", n.address()+httpPort, "--nats-listen", n.address()+natsPort,
		"--connect-files", w.files(), "--object-store-url", w.tieredURL, "--backup-url", w.backupURL)
	cmd.Args = append(cmd.Args, nodeOptions...)
	cmd.Env = append(w.store.Environ(), "MILLSTREAM_SECURITY_ADMIN="+adminPassword, programs.NodeVariable+"="+n.folder)
	cmd.SysProcAttr = asUser(n.user())
	return cmd
}

// start starts nodes at the same time, and waits until they are ready.
func (w *world) start(nodes ...*node) {
	w.t.Helper()
	var starting sync.WaitGroup
	errs := make([]error, len(nodes))
	for i, n := range nodes {
		leftovers, _ := filepath.Glob(filepath.Join(n.folder, "test*"))
		for _, file := range leftovers {
			check(w.t, os.Remove(file))
		}
		cmd := w.serverCommand(n)
		starting.Go(func() {
			var server *harness.Server
			server, errs[i] = harness.TryProgram(w.t, cmd)
			w.keepLog(fmt.Sprint("node", n.number), server)
			w.change(func() { n.Server, n.isDown = server, false })
		})
	}
	starting.Wait()
	check(w.t, errors.Join(errs...))
}

// end takes nodes down with a method of harness.Server.
func (w *world) end(how func(*harness.Server), nodes ...*node) {
	for _, n := range nodes {
		w.change(func() { n.isDown = true })
		how(n.Server)
	}
}

// forget takes a machine out of the cluster's configuration.
func (w *world) forget(gone *node) {
	w.end((*harness.Server).Kill, gone)
	w.change(func() { w.nodes = slices.DeleteFunc(w.nodes, func(n *node) bool { return n == gone }) })
}

// pick returns a running node that the seed chooses.
func (w *world) pick() *node {
	nodes := slices.DeleteFunc(w.all(), func(n *node) bool { return n.isDown })
	return nodes[w.random.IntN(len(nodes))]
}

// idOf returns the id that the cluster has given to a node.
func (w *world) idOf(n *node) string {
	w.t.Helper()
	var listed []struct {
		ID   int
		Link string
	}
	check(w.t, w.admin.parse(&listed, "cluster", "ls"))
	for _, l := range slices.Backward(listed) {
		if l.Link == n.name()+linkPort {
			return fmt.Sprint(l.ID)
		}
	}
	w.t.Fatalf("%s is not among %v", n.name(), listed)
	return ""
}

// restart restarts a node as the manual says. meanwhile runs while it is down.
func (w *world) restart(n *node, meanwhile func()) {
	w.t.Helper()
	check(w.t, w.admin.insist("cluster", "ok-to-stop", w.idOf(n), "--wait"))
	w.end((*harness.Server).Stop, n)
	w.change(meanwhile)
	w.start(n)
}
