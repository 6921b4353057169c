//go:build integration

package jobs

import (
	"path/filepath"
	"testing"

	"github.com/millstream-io/millstream/cluster/client/remote"
	"github.com/millstream-io/millstream/tests/harness"
)

// Goal: with an object store, the playback example reads its capture from there. Method: it prints the same, and the server has
// none of the moves on its disk.
func TestPlaybackFromObjectStore(t *testing.T) {
	source, built := filepath.Join(harness.Root(), "cmd", "examples", "playback"), t.TempDir()
	ok(t, build(built, "-ldflags=-s -w", source))
	server := harness.StartServer(t, t.TempDir(), "--object-store-url", t.TempDir())
	prints(t, filepath.Join(source, "testdata", "output.txt"), nil, filepath.Join(built, "playback"), "-address", server.Kafka())
	admin, err := remote.Dial(t.Context(), server.GRPC())
	ok(t, err)
	defer func() { ok(t, admin.Close()) }()
	logs, err := admin.DescribeLogs(t.Context(), "playback-moves")
	ok(t, err)
	for _, log := range logs {
		if log.Start != 0 || log.Tiering == nil || log.Tiering.LocalStart != log.End {
			t.Errorf("offsets [%d, %d) with %+v", log.Start, log.End, log.Tiering)
		}
	}
}
