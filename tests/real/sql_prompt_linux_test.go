//go:build integration

package real

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/millstream-io/millstream/tests/harness"
)

// Goal: on a terminal Ctrl-C ends a query and not the prompt, and Ctrl-D ends that. Method: keys into a pseudo-terminal, each after
// what it is to follow was printed.
func TestSQLPromptOnATerminal(t *testing.T) {
	sure := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	fd, err := unix.Open("/dev/ptmx", unix.O_RDWR|unix.O_NOCTTY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		t.Skipf("no pseudo-terminals: %v", err)
	}
	keys := os.NewFile(uintptr(fd), "ptmx")
	defer func() { _ = keys.Close() }()
	sure(unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0))
	number, err := unix.IoctlGetInt(fd, unix.TIOCGPTN)
	sure(err)
	terminal, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	sure(err)
	defer func() { _ = terminal.Close() }()

	u := sqlUser{harness.StartServer(t, t.TempDir()), t}
	cmd := u.command("sql")
	cmd.Stdin, cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = terminal, terminal, terminal, &syscall.SysProcAttr{Setsid: true, Setctty: true}
	sure(cmd.Start())
	sure(keys.SetReadDeadline(time.Now().Add(limit)))
	screen, b := "", make([]byte, 4096)
	for _, step := range [][2]string{
		{"sql> ", "CREATE STREAM s (n INT)\r"}, {"-> ", "WITH (PARTITIONS = 1);\r"}, {"sql> ", "INSERT INTO s VALUES (41);\r"},
		{"sql> ", "SET 'auto.offset.reset' = 'earliest';\r"}, {"sql> ", "SELECT n + 1000 FROM s EMIT CHANGES;\r"},
		{"1041", "\x03"}, {"sql> ", "\x1b[A\r"}, {"1041", "\x03"}, {"sql> ", "\x04"},
	} {
		for !strings.Contains(screen, step[0]) {
			n, err := keys.Read(b)
			screen += string(b[:n])
			if err != nil {
				t.Fatalf("no %q in %q: %v", step[0], screen, err)
			}
		}
		screen = ""
		_, err := keys.WriteString(step[1])
		sure(err)
	}
	sure(cmd.Wait())
}
