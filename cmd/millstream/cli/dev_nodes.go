package cli

import (
	"context"
	"errors"
	"io/fs"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster"
)

// maxDevNodes is how many nodes dev starts at most: all of them share one machine.
const maxDevNodes = 9

// linksFile is where dev stores the link addresses of its nodes, which must stay the same across restarts.
const linksFile = "links"

// checkNodes rejects node counts and flag combinations that make no useful cluster.
func checkNodes(c *urfave.Context) error {
	switch n := c.Int("nodes"); {
	case n < 1 || n > maxDevNodes:
		return usage("--nodes %d is out of range", n).hint("1, or 3 to %d", maxDevNodes)
	case n == 2:
		return usage("--nodes 2 makes no cluster that survives anything").
			because("nodes decide by majority, and the majority of two is both: when either is down, the other is unavailable").
			hint("--nodes 3 keeps working without any one of them")
	case n > 1 && c.Bool("demo"):
		return usage("--demo runs inside one node, and --nodes %d starts separate processes", n).
			hint("`millstream dev --demo`, or --nodes %d without it", n)
	case n > 1 && c.Bool("secure"):
		return usage("--secure is for one node").hint("`millstream secure init DIR`, and servers with --secure and --join")
	case n == 1 && hasLinks(c.String("data")):
		return usage("%s has the data of several nodes", c.String("data")).hint("--nodes 3, or another directory")
	}
	return nil
}

func hasLinks(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, linksFile))
	return dir != "" && err == nil
}

// devNodes runs each node in its own process, so that one can be killed, until the command is interrupted. All nodes get the
// settings in shared.
func (s *shell) devNodes(c *urfave.Context, shared map[string]string) error {
	begin := time.Now()
	dir := c.String("data")
	if dir == "" {
		var err error
		if dir, err = os.MkdirTemp("", "millstream-"); err != nil {
			return fail(exitFailure, "there is no room for the data").because("%v", err)
		}
		defer os.RemoveAll(dir)
	}
	nodes, err := s.planNodes(c, dir)
	if err != nil {
		return err
	}
	for _, n := range nodes {
		n.shared = shared
	}
	ctx, end := context.WithCancelCause(c.Context)
	var running sync.WaitGroup
	defer running.Wait()
	defer end(nil)
	if err := s.startNodes(ctx, nodes, &running, end); err != nil {
		if c.Err() != nil {
			return nil // interrupted before all were ready
		}
		return err
	}
	s.printNodes(nodes, dir, c.String("data") != "", time.Since(begin))
	<-ctx.Done()
	s.notef("\nstopping …")
	end(nil)
	running.Wait()
	if c.Err() != nil {
		return nil
	}
	return context.Cause(ctx)
}

// startNodes starts nodes and returns when all are ready. Nodes of an existing cluster start together, because they need a
// quorum. New nodes start one at a time, so that their IDs are in order.
func (s *shell) startNodes(ctx context.Context, nodes []*node, running *sync.WaitGroup, end context.CancelCauseFunc) error {
	var left atomic.Int64
	left.Store(int64(len(nodes)))
	isKnown, isNew := func(n *node) bool { return n.known }, func(n *node) bool { return !n.known }
	nodes = slices.Concat(slices.DeleteFunc(slices.Clone(nodes), isNew), slices.DeleteFunc(slices.Clone(nodes), isKnown))
	var there []string
	for i, n := range nodes {
		n.join = strings.Join(there, ",")
		there = append(there, n.link)
		running.Go(func() {
			n.keep(ctx)
			if left.Add(-1) == 0 {
				end(fail(exitFailure, "no node is left").because("each has ended with an error: see above"))
			}
		})
		if i+1 < len(nodes) && nodes[i+1].known {
			continue
		}
		for _, n := range nodes[:i+1] {
			if err := n.awaitReady(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

// planNodes gives each node its directory and its addresses.
func (s *shell) planNodes(c *urfave.Context, dir string) ([]*node, error) {
	if _, _, err := cluster.Identify(dir); err == nil {
		return nil, usage("%s has the data of one node", dir).hint("--nodes 1, or another directory")
	}
	count := c.Int("nodes")
	links, err := s.links(dir, count)
	if err != nil {
		return nil, err
	}
	doors := map[string][]string{}
	for _, door := range []string{"kafka", "grpc", "http", "postgres", "nats-websocket"} {
		if doors[door], err = s.spread(c.String(door), count, c.IsSet(door)); err != nil {
			return nil, err
		}
	}
	doors["nats"], err = s.spreadNATS(c.String("nats"), count, c.IsSet("nats"))
	if err != nil {
		return nil, err
	}
	program, err := os.Executable()
	if err != nil {
		return nil, fail(exitFailure, "the path of this program is unknown").because("%v", err)
	}
	nodes := make([]*node, count)
	for i := range nodes {
		n := &node{
			s: s, program: program, number: i + 1, dir: filepath.Join(dir, strconv.Itoa(i+1)), link: links[i],
			kafka: doors["kafka"][i], grpc: doors["grpc"][i], nats: doors["nats"][i], http: doors["http"][i],
			postgres: doors["postgres"][i], webSocket: doors["nats-websocket"][i], sqlFile: c.String("sql-file"), clusterSize: count,
			insecure: c.Bool("insecure"), verbose: c.Bool("verbose"), ready: make(chan struct{}), ended: make(chan struct{}),
		}
		_, _, err := cluster.Identify(n.dir)
		n.known = err == nil
		nodes[i] = n
	}
	return nodes, nil
}

// links returns the link addresses of the nodes: those of the previous run, if there was one.
func (s *shell) links(dir string, count int) ([]string, error) {
	name := filepath.Join(dir, linksFile)
	text, err := os.ReadFile(name)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fail(exitFailure, "the data directory cannot be read").because("%v", err)
	}
	links := strings.Fields(string(text))
	if len(links) > count {
		return nil, usage("%s has the data of %d nodes", dir, len(links)).hint("--nodes %d, or another directory", len(links))
	}
	for _, l := range links {
		probe, err := net.Listen("tcp", l)
		if err != nil {
			return nil, fail(exitConflict, "the nodes of "+dir+" find each other at "+strings.Join(links, ", ")).
				because("%v", err).hint("free the port, or name another directory")
		}
		defer probe.Close() // held until the new nodes have been given other ports
	}
	if len(links) == count {
		return links, nil
	}
	base := cluster.DefaultLink
	if len(links) > 0 {
		base = freePort
	}
	more, err := s.spread(base, count-len(links), false)
	if err != nil {
		return nil, err
	}
	links = append(links, more...)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, fail(exitFailure, "the data directory cannot be created").because("%v", err)
	}
	if err := os.WriteFile(name, []byte(strings.Join(links, "\n")+"\n"), 0o644); err != nil {
		return nil, fail(exitFailure, "the data directory cannot be written").because("%v", err)
	}
	return links, nil
}

// spread gives each node an address: base and the ports after it. A port in use is replaced by a free one, unless the user chose
// it.
func (s *shell) spread(base string, count int, asked bool) ([]string, error) {
	out := make([]string, count)
	if base == "" {
		return out, nil
	}
	host, first, err := net.SplitHostPort(base)
	port, noNumber := strconv.Atoi(first)
	if err != nil || noNumber != nil {
		return nil, usage("%q is not host:port", base).hint("127.0.0.1:0 takes free ports")
	}
	for i := range out {
		at := net.JoinHostPort(host, strconv.Itoa(port+i))
		var l net.Listener
		if port == 0 {
			l, err = listenBelowEphemeral(host)
		} else if l, err = net.Listen("tcp", at); err != nil && !asked && addressTaken(err) {
			s.notef("%s is in use: taking a free port", at)
			l, err = listenBelowEphemeral("127.0.0.1")
		}
		if err != nil {
			return nil, notStarted(context.Background(), err)
		}
		defer l.Close() // held until all have a port, so that none is assigned twice
		out[i] = l.Addr().String()
	}
	return out, nil
}

// listenBelowEphemeral takes a free port that the kernel does not give to outgoing connections. A node binds its port later, and again
// after each restart, and any connection of the machine could take an ephemeral one in between.
func listenBelowEphemeral(host string) (net.Listener, error) {
	const first, end, tries = 20000, 32768, 100
	for range tries {
		if l, err := net.Listen("tcp", net.JoinHostPort(host, strconv.Itoa(first+rand.IntN(end-first)))); !addressTaken(err) {
			return l, err
		}
	}
	return net.Listen("tcp", net.JoinHostPort(host, "0"))
}

// spreadNATS is spread for the NATS listener. If another process has the default port, clients would reach that process, so no
// node gets a listener.
func (s *shell) spreadNATS(base string, count int, asked bool) ([]string, error) {
	if !asked {
		if l, err := net.Listen("tcp", base); err == nil {
			_ = l.Close()
		} else {
			s.noteNoNATS(base)
			base = ""
		}
	}
	return s.spread(base, count, asked)
}

// printNodes prints the nodes' addresses and some commands to try.
func (s *shell) printNodes(nodes []*node, dir string, keeps bool, took time.Duration) {
	kept := "gone when this ends; --data DIR keeps it"
	if keeps {
		kept = "kept"
	}
	s.notef("Millstream: a cluster of %d nodes, ready in %s", len(nodes), took.Round(time.Millisecond))
	for _, n := range nodes {
		s.notef("  node %d  %s", n.number, n.doors())
	}
	s.noteConnectFiles("files     ", nodes[0].shared[connectFilesKey])
	s.noteObjectStore("tiered    ", nodes[0].shared[objectStoreKey])
	s.notef("  data      %s (%s)\n", dir, kept)
	s.noteConsole(nodes[0].http, false)
	s.notef("Kill any one of them. Nothing is lost, the others continue, and it is started again after %s:", restartDelay)
	for _, n := range nodes {
		s.notef("  %s", n.killLine())
	}
	program := programName(s.Args[0])
	if nodes[0].grpc == "" {
		s.notef("\nThe commands of %s need the gRPC listener, which --grpc \"\" has disabled.", program)
	} else {
		var all []string
		for _, n := range nodes {
			all = append(all, n.grpc)
		}
		s.notef("\nMeanwhile, in another terminal:\n  export %s=%s", grpcDoor.variable, strings.Join(all, ","))
		for _, words := range []string{
			"cluster ls", "cluster health", "produce lines         # every line you type is a record", "consume lines",
		} {
			s.notef("  %s %s", program, words)
		}
	}
	s.notef("Ctrl-C ends all of them.")
}
