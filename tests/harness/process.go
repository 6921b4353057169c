package harness

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"time"
)

// Addresses are a server's listeners; one that it lacks is empty. A server with only one listener has it in Kafka.
type Addresses struct{ Kafka, GRPC, NATS, WebSocket, HTTP, Postgres string }

// ReadyLine recognises the line of a server's output that says that it is ready, and returns the addresses.
type ReadyLine func(line string) (a Addresses, ready bool)

// Process is a server that runs as a child process. It needs no test: its owner ends it with Kill or Stop.
type Process struct {
	Addresses               // set once it is ready
	Ready     time.Duration // from its start until it said that it is ready

	cmd     *exec.Cmd
	ready   chan struct{}
	ended   chan struct{}
	exitErr error // set before ended is closed

	mu    sync.Mutex
	lines []string
}

// Start runs a command line, and waits without a time limit until the server logs that it is a ready node, or prints a line that is a
// loopback address. If it ends before that, the error has its output.
func Start(command []string) (*Process, error) {
	return StartSaying(command, func(line string) (Addresses, bool) {
		if strings.HasPrefix(line, "127.0.0.1:") {
			return Addresses{Kafka: line}, true
		}
		return nodeReady(line)
	})
}

// StartSaying is Start for a server that says in its own words that it is ready, on either output.
func StartSaying(command []string, isReady ReadyLine) (*Process, error) {
	p, err := spawn(exec.Command(command[0], command[1:]...), watch{isReady: isReady, stdout: true})
	if err != nil {
		return nil, err
	}
	if err := p.awaitReady(nil); err != nil {
		return nil, err
	}
	return p, nil
}

func nodeReady(line string) (Addresses, bool) {
	var entry struct {
		Msg string
		Addresses
	}
	err := json.Unmarshal([]byte(line), &entry)
	return entry.Addresses, err == nil && entry.Msg == "member ready"
}

// watch says how the output of a process is read.
type watch struct {
	isReady  ReadyLine
	stdout   bool // read the standard output too, not only the standard error
	wholeLog bool // keep the lines that follow the ready line; a benchmark must not spend memory and CPU on them
}

// spawn starts a process, and a goroutine that lasts as long as it does.
func spawn(cmd *exec.Cmd, w watch) (*Process, error) {
	output, err := cmd.StderrPipe()
	if err != nil {
		return nil, err
	}
	if w.stdout {
		cmd.Stdout = cmd.Stderr
	}
	began := time.Now()
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	p := &Process{cmd: cmd, ready: make(chan struct{}), ended: make(chan struct{})}
	go func() {
		p.read(output, w, began)
		p.exitErr = cmd.Wait() // only now, because it closes the pipe
		close(p.ended)
	}()
	return p, nil
}

// read reads the output to its end: a process blocks on a full pipe.
func (p *Process) read(output io.Reader, w watch, began time.Time) {
	lines := bufio.NewScanner(output)
	lines.Buffer(nil, 1<<20)
	for (w.wholeLog || !isClosed(p.ready)) && lines.Scan() {
		line := lines.Text()
		p.mu.Lock()
		p.lines = append(p.lines, line)
		p.mu.Unlock()
		if isClosed(p.ready) {
			continue
		}
		if addresses, ready := w.isReady(line); ready {
			p.Addresses = addresses
			p.Ready = time.Since(began)
			close(p.ready)
		}
	}
	_, _ = io.Copy(io.Discard, output)
}

// awaitReady waits until the process is ready, has ended, or late fires. A nil late never does.
func (p *Process) awaitReady(late <-chan time.Time) error {
	select {
	case <-p.ready:
	case <-p.ended:
	case <-late:
	}
	switch {
	case isClosed(p.ready): // also if it has ended since
		return nil
	case isClosed(p.ended):
		return fmt.Errorf("%s ended before it was ready:\n%s", p.cmd.Path, p.log())
	default:
		return fmt.Errorf("%s was not ready in time:\n%s", p.cmd.Path, p.log())
	}
}

// Pid is the process id.
func (p *Process) Pid() int { return p.cmd.Process.Pid }

// Kill ends the process at once and waits for its end. It is idempotent.
func (p *Process) Kill() {
	p.signal(os.Kill)
	<-p.ended
}

// Stop asks the process to end in good order, and waits for its end without a time limit. Any exit status but 0 is an error.
func (p *Process) Stop() error {
	p.signal(syscall.SIGTERM)
	<-p.ended
	return p.exitErr
}

// UsedCPU is the CPU time of a process after Kill or Stop.
func (p *Process) UsedCPU() time.Duration {
	return p.cmd.ProcessState.UserTime() + p.cmd.ProcessState.SystemTime()
}

func (p *Process) signal(sig os.Signal) {
	_ = p.cmd.Process.Signal(sig) // it may have ended
}

func (p *Process) log() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return strings.Join(p.lines, "\n")
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
