//go:build node || integration

package stored

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/connectors/file"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/topology/connect"
)

// Goal: connectors that an earlier build stored continue where they were, and a pause holds. Method: both archives; the source's
// file has one more line, which alone must come to the topic and to the sink's file.
func TestStoredConnectors(t *testing.T) {
	for _, archive := range []string{"0579802-connect", "0579802-connect-killed"} {
		t.Run(archive, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			dir := filepath.Join(t.TempDir(), "data")
			w, err := Unpack("testdata/"+archive+".tar.zst", dir)
			if err != nil {
				t.Fatal(err)
			}
			connectors := w.fileConnectors(t)
			m := clustertest.Start(t, cluster.Config{DataDir: dir, Connect: connectors})
			connectorsGoOn(t, ctx, m, connectors.Files, w)
		})
	}
}

// fileConnectors puts the files of the connectors into a new folder, and adds a line to that of the source.
func (w Written) fileConnectors(t *testing.T) *worker.Config {
	t.Helper()
	files := t.TempDir()
	w.Files["in.txt"] = append(w.Files["in.txt"], "three\n"...)
	for name, content := range w.Files {
		if err := os.WriteFile(filepath.Join(files, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return &worker.Config{Files: files, Plugins: []connect.Plugin{file.Source(), file.Sink()}}
}

func connectorsGoOn(t *testing.T, ctx context.Context, m *cluster.Member, files string, w Written) {
	t.Helper()
	for want := string(w.Files["in.txt"]); ; <-time.After(20 * time.Millisecond) {
		got, err := os.ReadFile(filepath.Join(files, "out.txt"))
		if string(got) == want {
			break
		} else if ctx.Err() != nil {
			t.Fatalf("the sink's file has %q, want %q (%v)", got, want, err)
		}
	}
	if got := fmt.Sprint(len(readAll(t, ctx, m, "lines")), len(readAll(t, ctx, m, "rested"))); got != "3 0" {
		t.Errorf("the topics have %s records, want 3 and none", got)
	}
	if s, err := m.Connect().Status(ctx, caller.Who{}, "resting"); err != nil || s.Connector.State != report.Paused {
		t.Errorf("the paused connector: %+v, %v", s, err)
	}
}
