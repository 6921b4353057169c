//go:build node || integration

package cli

import (
	"bytes"
	"errors"
	"log/slog"
	"math"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/KimMachineGun/automemlimit/memlimit"

	"github.com/millstream-io/millstream/cluster"
)

// Goal: a container's limit sets Go's, unless GOMEMLIMIT does. Method: the limit of the test's own process, with sizes that no test
// reaches.
func TestContainerLimit(t *testing.T) {
	const container, none = 400 << 30, math.MaxInt64
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	for name, c := range map[string]struct {
		variable                 string
		err                      error
		container, before, after int64
		planned                  int64
		logged                   string
	}{
		"container":    {container: container, before: none, after: 300 << 30, logged: "from the container"},
		"no container": {before: none, after: none},
		"GOMEMLIMIT":   {variable: "390GiB", container: container, before: 390 << 30, after: 390 << 30},
		"off":          {variable: "off", container: container, before: none, after: none, planned: 300 << 30},
		"unreadable":   {err: errors.New("no mount"), before: none, after: none, logged: "set GOMEMLIMIT"},
	} {
		debug.SetMemoryLimit(c.before)
		var log bytes.Buffer
		config := cluster.Config{Logger: slog.New(slog.NewTextHandler(&log, nil))}
		s := &shell{Process: Process{
			Environ: []string{"GOMEMLIMIT=" + c.variable}, containerMemory: func() (int64, error) { return c.container, c.err },
		}}
		s.limitMemory(&config)
		if got := debug.SetMemoryLimit(-1); got != c.after || config.MemoryBytes != c.planned || !strings.Contains(log.String(), c.logged) {
			t.Errorf("%s: Go's limit is %d, the node's %d, and the log has %q", name, got, config.MemoryBytes, &log)
		}
	}
}

// Goal: the nodes of dev divide the container's capacity, and Go's limit unless GOMEMLIMIT sets it. Method: one of three nodes.
func TestNodesDivideTheContainer(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	for variable, want := range map[string]int64{"": 150 << 30, "50GiB": 50 << 30} {
		debug.SetMemoryLimit(50 << 30)
		config := cluster.Config{Logger: slog.New(slog.DiscardHandler)}
		s := &shell{Process: Process{
			Environ: []string{"GOMEMLIMIT=" + variable}, containerMemory: func() (int64, error) { return 600 << 30, nil },
		}}
		s.shareContainer(3)
		s.limitMemory(&config)
		if got := debug.SetMemoryLimit(-1); got != want || config.HeapBytes != 150<<30 {
			t.Errorf("GOMEMLIMIT=%s: Go's limit is %d, and the capacity %d", variable, got, config.HeapBytes)
		}
	}
}

// Goal: outside a container, the nodes of dev divide the machine. Method: one of three nodes.
func TestNodesDivideTheMachine(t *testing.T) {
	s := &shell{Process: Process{containerMemory: func() (int64, error) { return 0, nil }}}
	s.shareContainer(3)
	machine, _ := memlimit.FromSystem()
	if got, err := s.containerMemory(); got != int64(machine/3) || err != nil {
		t.Errorf("a node has %d of %d bytes: %v", got, machine, err)
	}
}

// Goal: a share's default may shrink, and a value that is set may not, even if it equals the default. Method: both ways of one key.
func TestShareSettingsAreExplicit(t *testing.T) {
	for from, want := range map[string]int64{defaultLayer: 0, "option": 128 << 20} {
		var all []origin
		for _, k := range settings {
			o := origin{setting: k, given: k.value, from: defaultLayer}
			switch k.key {
			case "data":
				o.given = t.TempDir()
			case "tasks.state_bytes":
				o.from = from
			}
			all = append(all, o)
		}
		c, err := typed(all)
		if err != nil {
			t.Fatal(err)
		}
		if m := c.member; m.StateBytes != want || m.TailCacheBytes != 0 || m.RequestBytes != 0 || m.SQL.Limits.SessionBytes != 0 {
			t.Errorf("from %s: %+v", from, m)
		}
	}
}
