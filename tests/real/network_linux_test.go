//go:build integration

package real

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/millstream-io/millstream/tests/harness"
)

// network is three nodes, each in a network namespace of its own, and the test's clients in a fourth, which has the bridge
// between them. Nothing of the machine's own network is touched.
type network struct {
	t    *testing.T
	name string
	home *os.File // the namespace of the clients
}

const (
	networkPrefix = "millstream-real-" // the id of the test process follows
	clientsIndex  = 3                  // nodes have 0, 1 and 2
	unusedIndex   = 4
)

func address(seat int) string { return fmt.Sprintf("10.77.0.%d", seat+1) }
func card(seat int) string    { return fmt.Sprintf("02:00:00:00:00:%02d", seat+1) }

// newNetwork makes the namespaces, which go with the test, and with the next run where this one is killed. It skips where
// that cannot be done.
func newNetwork(t *testing.T) *network {
	t.Helper()
	if testing.Short() {
		t.Skip("three processes in namespaces of their own")
	}
	if os.Getuid() != 0 {
		t.Skip("not root: no network namespaces can be made")
	}
	if _, err := exec.LookPath("ip"); err != nil {
		t.Skip("ip is not installed")
	}
	sweepNetworks()
	n := &network{t: t, name: networkPrefix + strconv.Itoa(os.Getpid())}
	t.Cleanup(func() { removeNetwork(n.name) })
	if out, err := ip("netns add " + n.name); err != nil {
		t.Skipf("no network namespace can be made: %v %s", err, out)
	}
	if out, err := ip("-n " + n.name + " link add bridge type bridge"); err != nil {
		t.Skipf("no bridge can be made: %v %s", err, out)
	}
	n.run("-n %s link set bridge address %s up", n.name, card(clientsIndex))
	n.run("-n %s address add %s/24 dev bridge", n.name, address(clientsIndex))
	for i := range 3 {
		n.run("netns add %s", n.of(i))
		n.run("-n %s link add m%d type veth peer name card address %s netns %s", n.name, i, card(i), n.of(i))
		n.run("-n %s link set m%d master bridge up", n.name, i)
		n.run("-n %s link set lo up", n.of(i))
		n.run("-n %s link set card up", n.of(i))
		n.run("-n %s address add %s/24 dev card", n.of(i), address(i))
	}
	home, err := os.Open(filepath.Join("/run/netns", n.name))
	if err != nil {
		t.Fatal(err)
	}
	n.home = home
	t.Cleanup(func() { _ = home.Close() })
	return n
}

// of is the namespace of a node.
func (n *network) of(i int) string { return fmt.Sprintf("%s-%d", n.name, i) }

func ip(words string) ([]byte, error) {
	return exec.Command("ip", strings.Fields(words)...).CombinedOutput()
}

func (n *network) run(format string, args ...any) {
	n.t.Helper()
	if out, err := ip(fmt.Sprintf(format, args...)); err != nil {
		n.t.Fatalf("ip "+format+": %v %s", append(args, err, out)...)
	}
}

// sweepNetworks removes what test processes left behind that are not there any more.
func sweepNetworks() {
	left, _ := filepath.Glob("/run/netns/" + networkPrefix + "*")
	for _, path := range left {
		owner, _, _ := strings.Cut(strings.TrimPrefix(filepath.Base(path), networkPrefix), "-")
		if pid, err := strconv.Atoi(owner); err == nil && errors.Is(unix.Kill(pid, 0), unix.ESRCH) {
			removeNetwork(networkPrefix + owner)
		}
	}
}

func removeNetwork(name string) {
	for _, of := range []string{"", "-0", "-1", "-2"} {
		_, _ = ip("netns del " + name + of) // it may not have been made
	}
}

// cluster starts three nodes on the network.
func (n *network) cluster() *harness.Cluster {
	n.t.Helper()
	w := harness.NewCluster(n.t)
	w.Options = []string{"--link-secret", "of the members of this test", "--insecure"}
	for i := range w.Servers {
		w.Link[i], w.Kafka[i] = address(i)+":7080", address(i)+":9092"
		w.Through[i] = []string{"ip", "netns", "exec", n.of(i)}
	}
	w.Found()
	return w
}

// dial connects a client that lives on the bridge.
func (n *network) dial(ctx context.Context, network, address string) (conn net.Conn, err error) {
	var dialing sync.WaitGroup
	dialing.Go(func() {
		runtime.LockOSThread() // never unlocked: the thread ends with the goroutine, and is not reused
		if err = unix.Setns(int(n.home.Fd()), unix.CLONE_NEWNET); err == nil {
			conn, err = new(net.Dialer).DialContext(ctx, network, address)
		}
	})
	dialing.Wait()
	return conn, err
}

// lose drops all packets from one node to another, or restores them. It sends them to an unused MAC address. Clients still reach
// both nodes.
func (n *network) lose(from, to int, lost bool) {
	n.t.Helper()
	seat := to
	if lost {
		seat = unusedIndex
	}
	n.run("-n %s neighbour replace %s lladdr %s dev card nud permanent", n.of(from), address(to), card(seat))
}
