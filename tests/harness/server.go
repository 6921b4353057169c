package harness

import (
	"os/exec"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

// startLimit is how long a member may take to be ready; generous, because the machine may be busy.
const startLimit = 60 * time.Second

// Server is a member that runs as a process of its own.
type Server struct {
	t       testing.TB
	process *Process
	asked   atomic.Bool // to end
}

// StartServer runs `millstream server` on a data directory and waits until it is ready. Options follow those
// that every test needs. The process is killed when the test ends.
func StartServer(t testing.TB, dir string, options ...string) *Server {
	t.Helper()
	s, err := TryServer(t, dir, options...)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// TryServer is StartServer for a member that may not start: the error says that it ended before it was ready,
// or was not ready in time, and holds its log. The Server is there also then; it tells how the process ended.
func TryServer(t testing.TB, dir string, options ...string) (*Server, error) {
	t.Helper()
	return TryProgram(t, command(t, nil, dir, options))
}

// LaunchServer is StartServer for a member that is not expected to be ready: it does not wait.
func LaunchServer(t testing.TB, dir string, options ...string) *Server {
	t.Helper()
	return launch(t, command(t, nil, dir, options))
}

// command runs a member, through another program where one is named. Of an option that is given twice the last counts.
func command(t testing.TB, through []string, dir string, options []string) *exec.Cmd {
	t.Helper()
	words := slices.Concat(through, onFreePorts(Binary(t), true), []string{"--data", dir}, options)
	return exec.Command(words[0], words[1:]...)
}

// TryProgram is TryServer for any program that runs a member whose log, in JSON, goes to its standard error.
func TryProgram(t testing.TB, cmd *exec.Cmd) (*Server, error) {
	t.Helper()
	s := launch(t, cmd)
	return s, s.process.awaitReady(time.After(startLimit))
}

// LaunchProgram runs any program that logs to its standard error, and does not wait. It is killed when the test ends.
func LaunchProgram(t testing.TB, cmd *exec.Cmd) *Server {
	t.Helper()
	return launch(t, cmd)
}

func launch(t testing.TB, cmd *exec.Cmd) *Server {
	t.Helper()
	process, err := spawn(cmd, watch{isReady: nodeReady, wholeLog: true})
	if err != nil {
		t.Fatal(err)
	}
	s := &Server{t: t, process: process}
	t.Cleanup(func() {
		s.tellOwnEnd()
		s.Kill()
	})
	return s
}

// tellOwnEnd shows the log of a process that ended unasked in a test that failed: its clients only see a closed port.
func (s *Server) tellOwnEnd() {
	if s.t.Failed() && !s.Running() && !s.asked.Load() {
		s.t.Logf("process %d ended by itself (%s); its log:\n%s", s.Pid(), s.process.cmd.ProcessState, s.Log())
	}
}

// Kafka is the address of the Kafka door.
func (s *Server) Kafka() string { return s.process.Kafka }

// GRPC is the address of the gRPC door.
func (s *Server) GRPC() string { return s.process.GRPC }

// NATS is the address of the NATS door.
func (s *Server) NATS() string { return s.process.NATS }

// HTTP is the address of the HTTP door.
func (s *Server) HTTP() string { return s.process.HTTP }

// WebSocket is the address of the WebSocket listener for NATS clients, which only --nats-websocket-listen opens.
func (s *Server) WebSocket() string { return s.process.WebSocket }

// Postgres is the address of the PostgreSQL listener, which only --postgres-listen opens.
func (s *Server) Postgres() string { return s.process.Postgres }

// Pid is the process id.
func (s *Server) Pid() int { return s.process.Pid() }

// Kill ends the process at once, as a crash of the process would, and waits for its end. It is idempotent.
func (s *Server) Kill() { s.end(syscall.SIGKILL) }

// Stop asks the process to end in good order and waits for its end.
func (s *Server) Stop() { s.end(syscall.SIGTERM) }

// End waits for the end of a process that was told to end or is ending by itself, and returns its exit
// status: -1 where a signal ended it. It fails the test where the process does not end in time.
func (s *Server) End() int {
	s.t.Helper()
	select {
	case <-s.process.ended:
		return s.process.cmd.ProcessState.ExitCode()
	case <-time.After(startLimit):
		s.t.Fatalf("the member did not end within %s:\n%s", startLimit, s.Log())
		return 0
	}
}

// Running reports whether the process has not ended.
func (s *Server) Running() bool { return !isClosed(s.process.ended) }

// Log is what the member has logged.
func (s *Server) Log() string { return s.process.log() }

func (s *Server) end(sig syscall.Signal) {
	if s.Running() {
		s.asked.Store(true)
		s.process.signal(sig)
	}
	select {
	case <-s.process.ended:
	case <-time.After(startLimit):
		s.process.signal(syscall.SIGKILL)
		s.t.Errorf("the member did not end within %s of %s:\n%s", startLimit, sig, s.Log())
	}
}
