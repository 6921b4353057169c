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
	// nodeCommand is how dev calls its own program for one member.
	nodeCommand = "__node"
	// restartPause is how long a member that was killed is away: long enough to see the others go on.
	restartPause = 5 * time.Second
	// nodePatience is how long a member may take to end in good order.
	nodePatience = 30 * time.Second
	// nodeReady is what a member says on its standard output when it is there.
	nodeReady = "ready"
)

// node is one member of `dev --nodes`, a process of its own.
type node struct {
	s                       *shell
	program                 string
	number                  int
	dir                     string
	link, kafka, grpc, http string // addresses
	nats                    string // empty: no such door
	join                    string // links of those that it joins; a directory that knows its cluster does not need them
	known                   bool   // the directory belongs to a cluster
	sqlFile                 string // empty: none
	insecure, verbose       bool

	shared map[string]string // further settings, by their keys

	process atomic.Int64
	ready   chan struct{} // closed when it was there for the first time
	first   sync.Once
	ended   chan struct{} // closed when it is not started again
}

// keep runs the member until ctx ends, and starts it again when it was killed. One that ends with an error stays away: it
// would do so again.
func (n *node) keep(ctx context.Context) {
	defer close(n.ended)
	for {
		away := time.Now()
		state, err := n.run(ctx, func() { n.back(time.Since(away)) })
		switch {
		case ctx.Err() != nil:
			return
		case err != nil:
			n.s.sayf("member %d was not started: %v", n.number, err)
			return
		case state.Exited() && state.ExitCode() != 0:
			n.s.sayf("member %d has ended with an error, and is not started again: see above", n.number)
			return
		}
		n.s.sayf("member %d has gone (%v). The others go on; it is started again in %s", n.number, state, restartPause)
		if backoff.Sleep(ctx, restartPause) != nil {
			return
		}
	}
}

// back says that the member is there.
func (n *node) back(took time.Duration) {
	again := true
	n.first.Do(func() {
		close(n.ready)
		again = false
	})
	if again {
		n.s.sayf("member %d is back after %s: %s", n.number, (restartPause + took).Round(100*time.Millisecond), n.killLine())
	}
}

// run is one life of the process. It ends in good order when ctx does, because its input ends then; that also happens when
// this process has gone, whatever way.
func (n *node) run(ctx context.Context, ready func()) (*os.ProcessState, error) {
	cmd := exec.CommandContext(ctx, n.program, nodeCommand, strconv.Itoa(n.number))
	cmd.Env = n.environment()
	cmd.Stdout = lineWriter(func(line string) {
		if line == nodeReady {
			ready()
		}
	})
	cmd.Stderr = lineWriter(func(line string) { n.s.sayf("member %d: %s", n.number, line) })
	input, err := cmd.StdinPipe()
	if err != nil {
		return nil, fmt.Errorf("make a pipe: %w", err)
	}
	cmd.Cancel, cmd.WaitDelay = input.Close, nodePatience
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("start %s: %w", n.program, err)
	}
	n.process.Store(int64(cmd.Process.Pid))
	_ = cmd.Wait() // the state says all
	return cmd.ProcessState, nil
}

// environment has the member's settings. Those of this process are for other commands.
func (n *node) environment() (env []string) {
	for _, pair := range n.s.Environ {
		if !strings.HasPrefix(pair, "MILLSTREAM_") {
			env = append(env, pair)
		}
	}
	level := "error" // that others are not reached is no news while one is killed
	if n.verbose {
		level = "debug"
	}
	all := map[string]string{
		"data": n.dir, "kafka.listen": n.kafka, "grpc.listen": n.grpc, "http.listen": n.http, "link.listen": n.link, "join": n.join,
		natsKey: n.nats, "insecure": strconv.FormatBool(n.insecure), "topics.auto_create": "true", "log.level": level, "log.format": "text",
		sqlFileKey: n.sqlFile,
	}
	maps.Copy(all, n.shared)
	for key, value := range all {
		env = append(env, setting{key: key}.env()+"="+value)
	}
	return env
}

// awaitReady blocks until the member is there for the first time.
func (n *node) awaitReady(ctx context.Context) error {
	select {
	case <-n.ready:
		return nil
	case <-n.ended:
		return fail(exitFailure, fmt.Sprintf("member %d did not start", n.number)).because("see above")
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
	return strings.Join(all, "  ")
}

func (n *node) killLine() string {
	return fmt.Sprintf("kill -9 %-8d # member %d", n.process.Load(), n.number)
}

// lineWriter calls a function for each line that is written to it.
func lineWriter(each func(string)) io.Writer { return &lines{each: each} }

type lines struct {
	each func(string)
	rest []byte
}

// Write is as io.Writer's.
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

// nodeCommand is the process of one member of `dev --nodes`. Its settings are in the environment.
func (s *shell) nodeCommand() *urfave.Command {
	return &urfave.Command{Name: nodeCommand, Hidden: true, Action: s.node}
}

func (s *shell) node(c *urfave.Context) error {
	signal.Ignore(os.Interrupt, syscall.SIGHUP) // a terminal sends them to all its processes: dev ends the members in order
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
	go func() { // until the process ends: nothing else can end a read of its input
		_, _ = io.Copy(io.Discard, s.Stdin)
		end()
	}()
	return s.serve(ctx, config, func(*cluster.Member) { fmt.Fprintln(s.Stdout, nodeReady) })
}
