package cli

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"os/signal"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/proto/backoff"
)

const (
	// nodeCommand is the hidden command with which dev starts its own binary as one node.
	nodeCommand = "__node"
	// restartDelay is how long a killed node stays down: long enough to watch the others continue.
	restartDelay = 5 * time.Second
	// nodeStopTimeout is how long a node may take to shut down gracefully.
	nodeStopTimeout = 30 * time.Second
	// nodeReady is the line that a node prints on its standard output when it is ready.
	nodeReady = "ready"
)

// node is one node of `dev --nodes`, which runs in its own process.
type node struct {
	s                         *shell
	program                   string
	number                    int
	dir                       string
	link, kafka, grpc, http   string // addresses
	nats, webSocket, postgres string // empty: no such listener
	join                      string // link addresses of the nodes to join; not needed once the directory belongs to a cluster
	known                     bool   // the directory belongs to a cluster
	sqlFile                   string // empty: none
	insecure, verbose         bool
	clusterSize               int // how many nodes divide the container's memory

	shared map[string]string // further settings, by their keys

	process atomic.Int64
	ready   chan struct{} // closed when the node is ready for the first time
	first   sync.Once
	ended   chan struct{} // closed when the node will not be restarted
}

// keep runs the node until ctx ends, and restarts it if it is killed. A node that exits with an error is not restarted, because
// it would fail again.
func (n *node) keep(ctx context.Context) {
	defer close(n.ended)
	for {
		away := time.Now()
		state, err := n.run(ctx, func() { n.back(time.Since(away)) })
		switch {
		case ctx.Err() != nil:
			return
		case err != nil:
			n.s.sayf("node %d was not started: %v", n.number, err)
			return
		case state.Exited() && state.ExitCode() != 0:
			n.s.sayf("node %d has ended with an error, and is not started again: see above", n.number)
			return
		}
		n.s.sayf("node %d has gone (%v). The others continue; it is started again in %s", n.number, state, restartDelay)
		if backoff.Sleep(ctx, restartDelay) != nil {
			return
		}
	}
}

// back reports that the node is ready.
func (n *node) back(took time.Duration) {
	again := true
	n.first.Do(func() {
		close(n.ready)
		again = false
	})
	if again {
		n.s.sayf("node %d is back after %s: %s", n.number, (restartDelay + took).Round(100*time.Millisecond), n.killLine())
	}
}

// run runs the process once. When ctx ends, the process's standard input is closed, which shuts it down gracefully. The same
// happens if this process dies in any way.
func (n *node) run(ctx context.Context, ready func()) (*os.ProcessState, error) {
	cmd := exec.CommandContext(ctx, n.program, nodeCommand, strconv.Itoa(n.number), strconv.Itoa(n.clusterSize))
	cmd.Env = n.environment()
	cmd.Stdout = lineWriter(func(line string) {
		if line == nodeReady {
			ready()
		}
	})
	cmd.Stderr = lineWriter(func(line string) { n.s.sayf("node %d: %s", n.number, line) })
	input, err := cmd.StdinPipe()
	if err != nil {
		return nil, fmt.Errorf("make a pipe: %w", err)
	}
	cmd.Cancel, cmd.WaitDelay = input.Close, nodeStopTimeout
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("start %s: %w", n.program, err)
	}
	n.process.Store(int64(cmd.Process.Pid))
	_ = cmd.Wait() // the process state has the outcome
	return cmd.ProcessState, nil
}

// environment returns the node's settings as variables. The MILLSTREAM_ variables of this process are meant for other commands.
func (n *node) environment() (env []string) {
	for _, pair := range n.s.Environ {
		if !strings.HasPrefix(pair, "MILLSTREAM_") {
			env = append(env, pair)
		}
	}
	level := "error" // warnings about unreachable peers are expected while a node is killed
	if n.verbose {
		level = "debug"
	}
	all := map[string]string{
		"data": n.dir, "kafka.listen": n.kafka, "grpc.listen": n.grpc, "http.listen": n.http, "link.listen": n.link, "join": n.join,
		natsKey: n.nats, "insecure": strconv.FormatBool(n.insecure), "topics.auto_create": "true", "log.level": level, "log.format": "text",
		sqlFileKey: n.sqlFile, postgresKey: n.postgres, webSocketKey: n.webSocket,
	}
	maps.Copy(all, n.shared)
	for key, value := range all {
		env = append(env, setting{key: key}.env()+"="+value)
	}
	return env
}

// awaitReady blocks until the node is ready for the first time.
func (n *node) awaitReady(ctx context.Context) error {
	select {
	case <-n.ready:
		return nil
	case <-n.ended:
		return fail(exitFailure, fmt.Sprintf("node %d did not start", n.number)).because("see above")
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (n *node) doors() string {
	var all []string
	for _, d := range []struct{ name, at string }{{"Kafka", n.kafka}, {"gRPC", n.grpc}, {"NATS", n.nats}, {"HTTP", n.http}} {
		if d.at != "" {
			all = append(all, d.name+" "+d.at)
		}
	}
	if n.webSocket != "" {
		all = append(all, "NATS ws://"+n.webSocket)
	}
	if n.postgres != "" {
		all = append(all, psqlCommand(n.postgres, false))
	}
	return strings.Join(all, "  ")
}

func (n *node) killLine() string {
	return fmt.Sprintf("kill -9 %-8d # node %d", n.process.Load(), n.number)
}

// lineWriter calls a function for each line that is written to it.
func lineWriter(each func(string)) io.Writer { return &lines{each: each} }

type lines struct {
	each func(string)
	rest []byte
}

// Write implements io.Writer.
func (l *lines) Write(p []byte) (int, error) {
	l.rest = append(l.rest, p...)
	for {
		line, rest, ok := bytes.Cut(l.rest, []byte("\n"))
		if !ok {
			return len(p), nil
		}
		l.each(string(line))
		l.rest = rest
	}
}

// nodeCommand runs one node of `dev --nodes`. Its settings are in the environment; its arguments are its number and the count of nodes.
func (s *shell) nodeCommand() *urfave.Command {
	return &urfave.Command{Name: nodeCommand, Hidden: true, Action: s.node}
}

func (s *shell) node(c *urfave.Context) error {
	signal.Ignore(os.Interrupt, syscall.SIGHUP) // a terminal signals all its processes, but dev must stop the nodes in order

	if nodes, err := strconv.Atoi(c.Args().Get(1)); err == nil { // an older dev, whose binary was replaced, passes no count
		s.shareContainer(nodes)
	}
	all, err := s.loadSettings(c)
	if err != nil {
		return err
	}
	config, err := s.configured(all)
	if err != nil {
		return err
	}
	ctx, end := context.WithCancel(c.Context)
	defer end()
	go func() { // runs until the process exits: nothing else can interrupt a read of its input
		_, _ = io.Copy(io.Discard, s.Stdin)
		end()
	}()
	return s.serve(ctx, config, func(*cluster.Member) { fmt.Fprintln(s.Stdout, nodeReady) })
}
