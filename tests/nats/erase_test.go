//go:build integration

package nats

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/millstream-io/millstream/tests/harness"
)

var erase = flag.Bool("erase", false, "wait for a cluster to erase messages, which takes half a minute")

// Goal: what SecureDeleteMsg names leaves every file of every node, though one is killed right after the response. Method: three
// real nodes, a small and a large message, and a search of their directories. The control is a message that is only deleted.
func TestErasedMessagesLeaveTheDisk(t *testing.T) {
	if !*erase {
		t.Skip("it needs -erase")
	}
	t.Parallel()
	m := newNodes(t, 3)
	if err := m.found(); err != nil {
		t.Fatal(err)
	}
	l := newLoad(t, m)
	for _, payload := range []string{"a small secret", "only deleted", strings.Repeat("a large secret", 20_000), "kept"} {
		l.retry("the publish", func(ctx context.Context) error {
			_, err := l.js.Publish(ctx, "load.x", []byte(payload), jetstream.WithMsgID(payload[:3]))
			return err
		})
	}
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	s, err := l.js.Stream(ctx, "load")
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(s.SecureDeleteMsg(ctx, 1), s.DeleteMsg(ctx, 2), s.SecureDeleteMsg(ctx, 3)); err != nil {
		t.Fatal(err)
	}
	m.servers[0].Kill()
	m.servers[0].End()
	if err := m.start(0); err != nil {
		t.Fatal(err)
	}
	for i, server := range m.servers {
		harness.Await(t, limit, func() bool {
			return strings.Contains(server.Log(), "records erased") && hasMetric(server, "millstream_store_unerased_records 0")
		}, "node %d to erase", i+1)
	}
	l.retry("the message that stays", func(ctx context.Context) error {
		_, err := s.GetMsg(ctx, 4)
		return err
	})
	for i, server := range m.servers {
		server.Stop()
		server.End()
		if files := holding(t, m.dirs[i], "secret"); len(files) > 0 || len(holding(t, m.dirs[i], "only deleted")) == 0 {
			t.Errorf("node %d has erased messages in %q, or the search finds nothing", i+1, files)
		}
	}
}

// hasMetric reports whether the metrics of a node have a line.
func hasMetric(s *harness.Server, line string) bool {
	r, err := http.Get("http://" + s.HTTP() + "/metrics")
	if err != nil {
		return false
	}
	defer func() { _ = r.Body.Close() }()
	text, _ := io.ReadAll(r.Body)
	return strings.Contains(string(text), "\n"+line+"\n")
}

// holding returns the files below dir that have a text.
func holding(t *testing.T, dir, text string) (files []string) {
	err := filepath.WalkDir(dir, func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		b, err := os.ReadFile(name)
		if bytes.Contains(b, []byte(text)) {
			files = append(files, name)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}
