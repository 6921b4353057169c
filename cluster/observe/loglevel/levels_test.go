package loglevel

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/partition/config"
)

// Goal: a logger obeys its own level, else root's, else the program's; invalid requests and dry runs change nothing. Method: after
// each step, a derived logger writes one line per level.
func TestLevels(t *testing.T) {
	var out strings.Builder
	levels := New(slog.NewTextHandler(&out, nil))
	log := slog.New(levels.Handler(Kafka)).With("k", "v").WithGroup("g")
	set := func(logger, level string) config.Op { return config.Op{Key: logger, Value: &level} }
	for i, step := range []struct {
		ops           []config.Op
		dryRun, fails bool
		level         string
		lines         int
	}{
		{level: "INFO", lines: 2},
		{ops: []config.Op{set("root", "DEBUG")}, dryRun: true, level: "INFO", lines: 2},
		{ops: []config.Op{set("root", "DEBUG"), set("kafka", "LOUD")}, fails: true, level: "INFO", lines: 2},
		{ops: []config.Op{set("kafka.server", "DEBUG")}, fails: true, level: "INFO", lines: 2},
		{ops: []config.Op{set("root", "DEBUG"), set("link", "OFF")}, level: "DEBUG", lines: 3},
		{ops: []config.Op{set("kafka", "ERROR")}, level: "ERROR", lines: 1},
		{ops: []config.Op{{Key: "kafka", Verb: config.Delete}}, level: "DEBUG", lines: 3},
		{ops: []config.Op{{Key: "root", Verb: config.Delete}}, level: "INFO", lines: 2},
	} {
		err := levels.Alter(step.ops, step.dryRun)
		out.Reset()
		log.Debug("a")
		log.Info("b")
		log.Error("c")
		level := levels.Describe()[Kafka].Value
		if (err != nil) != step.fails || level != step.level || strings.Count(out.String(), "\n") != step.lines {
			t.Errorf("step %d: %v, level %s:\n%s", i, err, level, &out)
		}
	}
}
