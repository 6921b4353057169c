package servers

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/integration"
)

// StartLimit is how long a server may take to be ready. It is generous, because the machine may be busy.
const StartLimit = 3 * time.Minute

var all struct {
	sync.Mutex
	servers []*Server
	shared  sync.Map
}

// Find looks for a program on PATH, where Debian keeps servers, and in folders, which may be patterns. It skips the test without it,
// and without the build tag integration.
func Find(t testing.TB, name string, folders ...string) string {
	t.Helper()
	integration.Only(t)
	if path, err := exec.LookPath(name); err == nil {
		return path
	}
	for _, folder := range append(slices.Clone(folders), "/usr/sbin") {
		if found, _ := filepath.Glob(filepath.Join(folder, name)); len(found) > 0 {
			return found[len(found)-1]
		}
	}
	t.Skipf("%s is not installed", name)
	return ""
}

// Shared calls start once for a name, and gives every test what it has returned. After a start that has skipped or failed its test,
// the next test tries again.
func Shared[T any](name string, start func() T) T {
	type slot struct {
		sync.Mutex
		value *T
	}
	stored, _ := all.shared.LoadOrStore(name, &slot{})
	s := stored.(*slot)
	s.Lock()
	defer s.Unlock()
	if s.value == nil {
		value := start()
		s.value = &value
	}
	return *s.value
}

// Server is a program with a folder and a port of its own. Where tests run as root it runs as the user nobody.
type Server struct {
	Dir     string
	Address string // 127.0.0.1:Port
	Port    string
	// StopWith ends it quickly and with its children. nil: it is killed.
	StopWith os.Signal
	// Leftovers are the files that it creates outside Dir. StopAll removes them.
	Leftovers []string

	starting sync.Mutex // tests that run concurrently may all find it stopped
	cmd      *exec.Cmd
	ended    chan struct{}
}

// New makes the folder and finds the port. Both last until StopAll.
func New(t testing.TB) *Server {
	t.Helper()
	dir, err := os.MkdirTemp("", "millstream-server-")
	if err == nil {
		err = handOver(dir)
	}
	if err != nil {
		t.Fatal(err)
	}
	s := &Server{Dir: dir, Address: harness.FreeAddress(t)}
	_, s.Port, _ = net.SplitHostPort(s.Address)
	all.Lock()
	defer all.Unlock()
	all.servers = append(all.servers, s)
	return s
}

// Write puts a file that the server can read into its folder, and returns the path.
func (s *Server) Write(t testing.TB, name, text string) string {
	t.Helper()
	path := filepath.Join(s.Dir, name)
	err := os.WriteFile(path, []byte(text), 0o600)
	if err == nil {
		err = handOver(path)
	}
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// Command is a program as the server's user, in its folder.
func (s *Server) Command(program string, args ...string) *exec.Cmd {
	cmd := exec.Command(program, args...)
	cmd.Dir, cmd.Env = s.Dir, []string{"PATH=" + os.Getenv("PATH"), "HOME=" + s.Dir, "LANG=C.UTF-8"}
	confine(cmd)
	return cmd
}

// Run runs a Command to its end, and returns what it has printed.
func (s *Server) Run(t testing.TB, program string, args ...string) string {
	t.Helper()
	out, err := s.Command(program, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", program, err, out)
	}
	return string(out)
}

// Start starts the server, also again after Stop, and waits until ready returns true. nil: until its port takes connections.
func (s *Server) Start(t testing.TB, ready func() bool, program string, args ...string) {
	t.Helper()
	log, err := os.OpenFile(filepath.Join(s.Dir, "output"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	cmd, ended := s.Command(program, args...), make(chan struct{})
	cmd.Stdout, cmd.Stderr = log, log
	err = cmd.Start()
	_ = log.Close() // the server has its own
	if err != nil {
		t.Fatal(err)
	}
	s.cmd, s.ended = cmd, ended
	go func() {
		_ = cmd.Wait() // its output has the details
		close(ended)
	}()
	if ready == nil {
		ready = s.Listens
	}
	for deadline := time.After(StartLimit); !ready(); {
		select {
		case <-ended:
			t.Fatalf("%s has ended:\n%s", program, s.Output())
		case <-deadline:
			integration.SetupTimedOut(t, "%s was not ready within %s:\n%s", program, StartLimit, s.Output())
		case <-time.After(5 * time.Millisecond):
		}
	}
}

// Listens reports whether its port takes connections.
func (s *Server) Listens() bool {
	conn, err := net.Dial("tcp", s.Address)
	return err == nil && conn.Close() == nil
}

// Output is what the server has printed.
func (s *Server) Output() string {
	text, err := os.ReadFile(filepath.Join(s.Dir, "output"))
	if err != nil {
		return fmt.Sprint(err)
	}
	return string(text)
}

// Stop ends the server and waits for that. Its folder stays.
func (s *Server) Stop() {
	if s.cmd == nil {
		return
	}
	if s.StopWith != nil {
		_ = s.cmd.Process.Signal(s.StopWith) // it may have ended
		select {
		case <-s.ended:
		case <-time.After(StartLimit):
		}
	}
	_ = s.cmd.Process.Kill()
	<-s.ended
	s.cmd = nil
}

// StopAll ends all servers and removes their folders.
func StopAll() {
	all.Lock()
	defer all.Unlock()
	for _, s := range all.servers {
		s.Stop()
		_ = os.RemoveAll(s.Dir)
		for _, name := range s.Leftovers {
			_ = os.Remove(name)
		}
	}
	all.servers = nil
	all.shared.Clear()
}
