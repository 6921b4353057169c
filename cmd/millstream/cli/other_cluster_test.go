//go:build node || integration

package cli

import (
	"errors"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/clustertest"
)

// Goal: a command that speaks HTTP says once that it ignores MILLSTREAM_ADDR, if that may name another cluster, and again in a connection
// error. Its address stays. Method: resolve the address without connecting.
func TestHTTPNotesIgnoredAddr(t *testing.T) {
	const other = "MILLSTREAM_ADDR=prod.example:7070"
	home := "XDG_CONFIG_HOME=" + t.TempDir()
	commandLine(t, "", []string{home}, "context", "add", "test", "--grpc", "test.example:7070", "--http", "test.example:8080", "--use").
		must(t, exitOK)
	for _, c := range []struct{ environ, option, addr, origin string }{
		{other, "", defaultHTTP, "the default"},
		{other + " " + home, "", "test.example:8080", "the context test"},
		{other, "prod.example:8080", "prod.example:8080", ""},
		{other + " MILLSTREAM_HTTP_LISTEN=prod.example:8080", "", "prod.example:8080", ""},
		{"MILLSTREAM_ADDR=test.example:7070 " + home, "", "test.example:8080", ""},
		{"MILLSTREAM_ADDR=localhost:7070", "", defaultHTTP, ""},
		{"", "", defaultHTTP, ""},
	} {
		var stderr strings.Builder
		s := &shell{Process: Process{Environ: strings.Fields(c.environ), Stderr: &stderr}}
		for range 2 {
			w, err := s.wayTo(c.option, httpDoor)
			if err != nil || w.addr != c.addr {
				t.Fatalf("%v: %s, %v", c, w.addr, err)
			}
			for _, text := range []string{stderr.String(), w.unanswered("no node", errors.New("refused")).Error()} {
				if n := strings.Count(text, "ignores "+other); n != min(len(c.origin), 1) || !strings.Contains(text, c.origin) {
					t.Errorf("%v: %q", c, text)
				}
			}
		}
	}
}

// Goal: the commands that change a node exit with 1 for an unknown one, as in 0.3.0 and as the reference says. Method: node 9 of one.
func TestUnknownNodeExitsWithOne(t *testing.T) {
	m := clustertest.Start(t, cluster.Config{DataDir: t.TempDir(), GRPC: "127.0.0.1:0", Link: "127.0.0.1:0"})
	for _, verb := range []string{"drain", "undrain", "remove", "replace"} {
		commandLine(t, "", nil, "cluster", verb, "9", "--addr", m.GRPCAddr()).must(t, exitFailure).says(t, "node 9 is unknown")
	}
}
