//go:build integration

package real

import (
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/tests/harness"
)

// Goal: while an upgrade from 0.3.0 is held open, nothing is stored that 0.3.0 cannot read, on disk or in the object store, and the
// nodes go back with the same command lines. Method: three nodes go there and back one at a time under load, and one is killed in
// between. Every storing feature is set up by both builds, and continued by both. 0.3.0 restores a backup of this build.
func TestHeldUpgradeGoesBack(t *testing.T) {
	t.Parallel()
	harness.SinceRelease(t, "0.3.0", heldUpgradeGoesBack)
}

func heldUpgradeGoesBack(t *testing.T, r harness.Release) {
	earlier, this := harness.EarlierBinary(t, r.Commit), harness.Binary(t)
	var u *releaseUpgrade
	site := newFeatureSite(t, func() *harness.Server { return u.Servers[0] })
	u = startReleaseUpgrade(t, earlier, site.files, site.options()...)
	site.setUp("earlier")
	site.round()

	u.upgradeNode(0, this)
	u.user(0).expectUpgrade("hold", "held open at "+r.Version)
	u.upgradeNode(1, this)
	u.upgradeNode(2, this)
	u.user(2).expectUpgrade("status", "held open at "+r.Version)
	site.setUp("this")
	site.round()
	site.backUp()

	u.Servers[0].Kill() // so that 0.3.0 also reads what this build has not closed
	u.startAs(0, earlier)
	u.upgradeNode(1, earlier)
	u.upgradeNode(2, earlier)
	site.round()
	site.restoreWith(earlier)

	u.upgradeNode(0, this)
	u.user(0).expectUpgrade("status", "held open at "+r.Version) // 0.3.0 has kept the hold for the next attempt
	u.checkResults()
}

// Goal: the same for a standalone node, whose hold must be in force from its first start with this build. Method: the request is left
// in the directory while 0.3.0 runs. The node goes there, back after a kill, and there again, and then the upgrade is finished.
func TestHeldUpgradeOfOneNode(t *testing.T) {
	t.Parallel()
	harness.SinceRelease(t, "0.3.0", heldUpgradeOfOneNode)
}

func heldUpgradeOfOneNode(t *testing.T, r harness.Release) {
	earlier, this, dir := harness.EarlierBinary(t, r.Commit), harness.Binary(t), t.TempDir()
	var node *harness.Server
	site := newFeatureSite(t, func() *harness.Server { return node })
	node = startStandalone(t, earlier, dir, site.options()...)
	site.setUp("earlier")
	site.round()
	if out, err := site.user().command("cluster", "upgrade", "hold").CombinedOutput(); err == nil || !strings.Contains(string(out), "--data") {
		t.Errorf("a node of 0.3.0 is asked to hold: %v\n%s", err, out)
	}
	runBuild(t, this, "cluster", "upgrade", "hold", "--data", dir)
	node.Stop()

	node = startStandalone(t, this, dir, site.options()...)
	site.user().expectUpgrade("status", "held open at "+r.Version)
	if _, err := os.Stat(filepath.Join(dir, "hold-upgrade")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the request is still there, and would hold again after the finish: %v", err)
	}
	site.setUp("this")
	site.round()
	site.backUp()
	node.Kill()

	node = startStandalone(t, earlier, dir, site.options()...)
	site.round()
	site.restoreWith(earlier)
	node.Stop()

	node = startStandalone(t, this, dir, site.options()...)
	site.user().expectUpgrade("status", "held open at "+r.Version)
	site.user().expectUpgrade("finish", "is finished")
	node.Stop()
	if out := runBuild(t, this, "cluster", "upgrade", "hold", "--data", dir); !strings.Contains(out, "no way back") {
		t.Errorf("a request after the finish: %s", out)
	}
	node = startStandalone(t, this, dir, site.options()...)
	site.user().expectUpgrade("status", "held open at format")
}

// Goal: a feature that waits for a hold says so, and works after the finish. Method: from 0.2.0, which lacks group settings, three
// nodes go there, back, and there again under load. The control: after the finish, the same command closes the way back.
func TestHeldUpgradeKeepsFeaturesBack(t *testing.T) {
	t.Parallel()
	earlier, this, files := harness.EarlierBinary(t, release), harness.Binary(t), t.TempDir()
	u := startReleaseUpgrade(t, earlier, files, "--connect-files", files)
	newFeature := []string{"group", "config", "readers", "--set", "share.auto.offset.reset=earliest"}
	u.upgradeNode(0, this)
	u.upgradeNode(1, this)
	runBuild(t, this, "cluster", "upgrade", "hold", "--data", u.Dirs[2]) // the last moment
	u.upgradeNode(2, this)
	for _, words := range [][]string{newFeature, {"cluster", "balance", "pause"}, {"sql", "-e", "CREATE VIEW v AS SELECT k FROM sales"}} {
		out, err := u.user(1).command(words...).CombinedOutput()
		if err == nil || !strings.Contains(string(out), "held open at 0.2.0 until `millstream cluster upgrade finish`") {
			t.Errorf("%q: %v\n%s", words, err, out)
		}
	}
	u.user(1).expectUpgrade("status", "share groups")
	if out, _ := u.user(1).command("cluster", "health").Output(); !strings.Contains(string(out), "held open at 0.2.0") {
		t.Errorf("the health does not show the hold:\n%s", out)
	}
	for _, build := range []string{earlier, this} {
		for i := range u.Servers {
			u.upgradeNode(i, build)
		}
	}
	u.user(0).expectUpgrade("finish", "now available")
	u.user(2).do("", newFeature...)
	u.checkResults()

	u.builds[2] = earlier
	refusing, err := u.TryMember(2, u.Dirs[2])
	if err == nil || !strings.Contains(refusing.Log(), "this build reads up to") {
		t.Errorf("the control: 0.2.0 does not refuse the directory after the finish: %v", err)
	}
}

// expectUpgrade runs a command of `cluster upgrade`, and checks a part of its output.
func (u sqlUser) expectUpgrade(command, part string) {
	u.t.Helper()
	if out := u.do("", "cluster", "upgrade", command); !strings.Contains(out, part) {
		u.t.Fatalf("cluster upgrade %s does not say %q:\n%s", command, part, out)
	}
}

// runBuild runs a command of a build, and returns its output.
func runBuild(t *testing.T, build string, words ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), build, words...)
	cmd.Env = []string{"XDG_CONFIG_HOME=" + t.TempDir()}
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%q: %v\n%s", words, err, out)
	}
	return string(out)
}

func startStandalone(t *testing.T, build, dir string, options ...string) *harness.Server {
	t.Helper()
	node, err := harness.TryProgram(t, serverOf(build, dir, options))
	if err != nil {
		t.Fatal(err)
	}
	return node
}

func (s *featureSite) backUp() {
	runBuild(s.t, harness.Binary(s.t), "backup", "create", "--http", s.node().HTTP())
}

// restoreWith has a build verify and restore the backup, and read from it what this build had written in its round.
func (s *featureSite) restoreWith(build string) {
	dir, objects := s.t.TempDir(), s.t.TempDir()
	runBuild(s.t, build, "backup", "verify", s.backups())
	runBuild(s.t, build, "backup", "restore", s.backups(), "--data", dir, "--object-store-url", objects)
	node := startStandalone(s.t, build, dir, "--object-store-url", objects)
	defer node.Stop()
	for _, topic := range []string{"tiered_this", "view_this"} {
		restored := &featureUse{featureSite: &featureSite{t: s.t, node: func() *harness.Server { return node }}, name: topic}
		restored.poll(restored.more(), nil)
	}
}
