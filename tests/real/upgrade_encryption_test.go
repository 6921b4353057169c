//go:build integration

package real

import (
	"io/fs"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/tests/harness"
)

// optionsWithKey turns encryption on. It is no row of storingFeatures: 0.3.0 rejects the options, and during a hold they stop all uploads.
func (s *featureSite) optionsWithKey() []string {
	file := filepath.Join(s.t.TempDir(), "keys")
	runBuild(s.t, harness.Binary(s.t), "secure", "key", file)
	return append(s.options(), "--object-store-key-file", file, "--object-store-allow-plaintext")
}

func (s *featureSite) objectNames() (names []string) {
	s.ok(filepath.WalkDir(s.objects, func(name string, _ fs.DirEntry, err error) error {
		names = append(names, name)
		return err
	}))
	return names
}

// expectUploadsToWait runs a node with a key during a hold. It must say why it waits, and upload nothing, encrypted or not.
func (s *featureSite) expectUploadsToWait(dir string) {
	const reason = "uploads wait until they can be encrypted: the upgrade is held open"
	before, this := s.objectNames(), harness.Binary(s.t)
	node := startStandalone(s.t, this, dir, s.optionsWithKey()...)
	harness.Await(s.t, limit, func() bool { return strings.Contains(node.Log(), reason) }, "tiered storage to wait")
	out, err := exec.Command(this, "backup", "create", "--http", node.HTTP()).CombinedOutput()
	if node.Kill(); err == nil || !strings.Contains(string(out), reason) {
		s.t.Errorf("a backup with a key during the hold: %v\n%s", err, out)
	}
	if after := s.objectNames(); !slices.Equal(before, after) {
		s.t.Errorf("the objects were %q, and are %q", before, after)
	}
}

// expectNoWayBack has the node encrypt segments. The earlier build would take them for missing, and must not start.
func (s *featureSite) expectNoWayBack(earlier, dir string) {
	s.rounds["tiered_earlier"]()
	s.node().Stop()
	node, err := harness.TryProgram(s.t, serverOf(earlier, dir, s.options()))
	if err == nil || !strings.Contains(node.Log(), "reads up to") {
		s.t.Errorf("the earlier build does not refuse the directory: %v", err)
	}
}
