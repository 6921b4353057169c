package engine_test

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/state/engine"
)

// Goal: routine work on buckets does not fill the log at its default level. Method: a store rolls, rewrites and removes buckets, once at
// the level info, and as the control at debug.
func TestRoutineBucketLinesAreDebug(t *testing.T) {
	for _, level := range []slog.Level{slog.LevelInfo, slog.LevelDebug} {
		var log strings.Builder
		o := retainOptions()
		o.Logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: level}))
		m := engine.NewMemory(o)
		prepare(t, m)
		if err := m.Reclaim(); err != nil {
			t.Fatal(err)
		}
		for _, line := range []string{"log bucket rolled", "log bucket rewritten", "log bucket removed"} {
			if logged := strings.Contains(log.String(), line); logged != (level == slog.LevelDebug) {
				t.Errorf("at the level %s, %q is logged: %t", level, line, logged)
			}
		}
	}
}
