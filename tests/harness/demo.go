package harness

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"
)

var listenerLine = regexp.MustCompile(`^ +(Kafka|gRPC|HTTP) +(\S+)`)

// StartDemo starts the demonstration, waits until it shows a line that came out, and returns the addresses of
// its listeners by their names: Kafka, gRPC, HTTP. At the end of the test it is interrupted, has to end well, and must leave
// no data behind.
func StartDemo(t *testing.T, binary string) (listeners map[string]string) {
	t.Helper()
	tmp := t.TempDir()
	cmd := exec.Command(binary, "dev", "--demo", "--nats", "127.0.0.1:0")
	cmd.Env = append(os.Environ(), "TMPDIR="+tmp)
	errs, err := cmd.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	seen, ended := make(chan map[string]string, 1), make(chan string, 1)
	go watchDemo(errs, seen, ended)
	t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGINT)
		text := <-ended
		if err := cmd.Wait(); err != nil {
			t.Errorf("the demonstration ended with %v:\n%s", err, text)
		}
		if left, _ := os.ReadDir(tmp); len(left) > 0 {
			t.Errorf("the demonstration left %s behind", left[0].Name())
		}
	})
	select {
	case listeners = <-seen:
	case text := <-ended:
		ended <- text
		t.Fatalf("the demonstration ended:\n%s", text)
	case <-time.After(time.Minute):
		_ = cmd.Process.Kill()
		t.Fatal("the demonstration showed nothing within a minute")
	}
	return listeners
}

// watchDemo reads what the demonstration says: the addresses once a line has come out, and in the end all of
// it.
func watchDemo(r io.Reader, seen chan<- map[string]string, ended chan<- string) {
	var all strings.Builder
	listeners, told := map[string]string{}, false
	for scan := bufio.NewScanner(r); scan.Scan(); {
		line := scan.Text()
		fmt.Fprintln(&all, line)
		if m := listenerLine.FindStringSubmatch(line); m != nil && !told {
			listeners[m[1]] = strings.TrimSuffix(strings.TrimPrefix(m[2], "http://"), "/metrics")
		}
		if strings.HasPrefix(line, "  out  ") && len(listeners) == 3 && !told {
			told = true
			seen <- listeners
		}
	}
	ended <- all.String()
}
