//go:build integration

package real

import (
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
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
	site.expectJetStreamToWait("when every node has a build")
	oldFirst := u.Servers[1].GRPC() + "," + u.Servers[2].GRPC() + "," + u.Servers[0].GRPC()
	if out := runBuild(t, this, "cluster", "upgrade", "hold", "--addr", oldFirst); !strings.Contains(out, "held open at "+r.Version) {
		t.Fatalf("a hold through the addresses of all nodes: %s", out)
	}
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
	u.user(0).expectUpgrade("finish", "the hold has ended")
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
	site.expectMirrorsToWait()
	site.expectTablesToWait()
	site.expectNewSettingToWait()
	site.expectJetStreamToWait("the upgrade is held open")
	node.Kill()
	site.expectUploadsToWait(dir)

	node = startStandalone(t, earlier, dir, site.options()...)
	site.round()
	site.restoreWith(earlier)
	site.user().do("", "user", "rm", "user_this")
	node.Stop()

	node = startStandalone(t, this, dir, site.options()...)
	site.user().removeOrphanedPassword()
	site.user().expectUpgrade("status", "held open at "+r.Version)
	site.user().expectUpgrade("finish", "is finished")
	node.Stop()
	tooLate, err := exec.Command(this, "cluster", "upgrade", "hold", "--data", dir).CombinedOutput()
	if err == nil || !strings.Contains(string(tooLate), "upgraded already") {
		t.Errorf("a request after the finish: %v\n%s", err, tooLate)
	}
	node = startStandalone(t, this, dir, site.optionsWithKey()...)
	site.user().expectUpgrade("status", "finished")
	site.expectNoWayBack(earlier, dir)
}

// Goal: the control of these tests: a release does notice a format that it lacks. Method: a node of 0.2.0, which no hold protects, is
// upgraded. It goes back until this build has stored a group setting, and then no more.
func TestHeldUpgradeControl(t *testing.T) {
	t.Parallel()
	earlier, this, dir := harness.EarlierBinary(t, release), harness.Binary(t), t.TempDir()
	startStandalone(t, earlier, dir).Stop()
	if out := runBuild(t, this, "cluster", "upgrade", "hold", "--data", dir); !strings.Contains(out, "no way back to a release before 0.3.0") {
		t.Errorf("the request: %s", out)
	}
	startStandalone(t, this, dir).Stop()
	startStandalone(t, earlier, dir).Stop()
	user := sqlUser{startStandalone(t, this, dir), t}
	user.expectUpgrade("status", "held open at 0.3.0")
	user.do("", "group", "config", "readers", "--set", "share.auto.offset.reset=earliest")
	user.Stop()
	if refusing, err := harness.TryProgram(t, serverOf(earlier, dir, nil)); err == nil || !strings.Contains(refusing.Log(), "reads up to") {
		t.Errorf("0.2.0 does not refuse the directory: %v", err)
	}
}

// removeOrphanedPassword removes the second entry of a password, which 0.3.0 leaves behind when it removes the user.
func (u sqlUser) removeOrphanedPassword() {
	u.t.Helper()
	orphans := regexp.MustCompile(`millstream-saslprep-\w+`).FindAllString(u.do("", "user", "ls"), -1)
	if len(orphans) != 1 {
		u.t.Fatalf("the list of users has the entries %q, want one", orphans)
	}
	u.do("", "user", "rm", orphans[0])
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
	partial := exec.CommandContext(s.t.Context(), harness.Binary(s.t), "backup", "create", "--exclude", "*", "--http", s.node().HTTP())
	partial.Env = []string{"XDG_CONFIG_HOME=" + s.t.TempDir()}
	if out, err := partial.CombinedOutput(); err == nil || !strings.Contains(string(out), "held open") {
		s.t.Errorf("a partial backup does not wait for the end of the upgrade: %v\n%s", err, out)
	}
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
