//go:build integration

package release

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/millstream-io/millstream/tests/harness"
)

const (
	unitPath     = "/usr/lib/systemd/system/millstream.service"
	settingsPath = "/etc/millstream/millstream.yaml"
)

// overlaidMachine changes the root to a copy of the machine whose changes stay in memory, with the release in /run/dist. In the place
// of systemd it has a systemctl that notes what it is asked.
func overlaidMachine(t *testing.T) {
	dir := enter(t)
	sh(t, `cd "$1" && mkdir changes work root`, dir)
	root := dir + "/root"
	mount(t, "overlay", root, "overlay", 0, fmt.Sprintf("lowerdir=/,upperdir=%s/changes,workdir=%s/work", dir, dir))
	mount(t, "tmpfs", root+"/run", "tmpfs", 0, "mode=755")
	mount(t, "tmpfs", root+"/tmp", "tmpfs", 0, "mode=1777")
	sh(t, `mkdir -p "$1/run/dist" "$1/run/systemd/system"`, root)
	mount(t, *released, root+"/run/dist", "", unix.MS_BIND, "")
	changeRoot(t, root)
	if err := exec.Command("dpkg", "--status", "passwd", "init-system-helpers").Run(); err != nil {
		t.Skipf("the root's file system has no Debian: %v", err)
	}
	if exec.Command("getent", "passwd", "millstream").Run() == nil {
		t.Skip("this machine has Millstream installed")
	}
	// Images of containers keep services from starting, and documents from being installed.
	sh(t, `rm -rf /usr/sbin/policy-rc.d /etc/dpkg/dpkg.cfg.d /usr/bin/systemctl
		printf '#!/bin/sh\necho "$*" >>/run/asked\n' >/usr/bin/systemctl && chmod +x /usr/bin/systemctl`)
}

// dpkg returns what it prints, and what systemd was asked meanwhile.
func dpkg(t *testing.T, words ...string) (said, asked string) {
	t.Helper()
	said = sh(t, `: >/run/asked && dpkg "$@" 2>&1`, words...)
	return said, sh(t, "cat /run/asked")
}

// startAsTheUnitSays runs ExecStart as User and Group in WorkingDirectory. As under ProtectSystem=strict, it can write to its
// StateDirectory and to /tmp alone.
func startAsTheUnitSays(t *testing.T) *harness.Server {
	t.Helper()
	value := func(key string) string { return strings.TrimSpace(sh(t, `sed -n "s/^$1=//p" "$2"`, key, unitPath)) }
	cmd := exec.Command("sh", append([]string{"-ec", `
		mount --bind "$1" "$1" && mount -o remount,bind,ro / && cd "$2" && user=$3 group=$4 && shift 4
		exec setpriv --reuid "$user" --regid "$group" --init-groups --no-new-privs --bounding-set -all "$@"`,
		"sh", "/var/lib/" + value("StateDirectory"), value("WorkingDirectory"), value("User"), value("Group"),
	}, strings.Fields(value("ExecStart"))...)...)
	cmd.SysProcAttr = &unix.SysProcAttr{Cloneflags: unix.CLONE_NEWNS}
	member, err := harness.TryProgram(t, cmd)
	check(t, err)
	return member
}

// Goal: the package installs a node that runs as its unit says; an upgrade restarts it and keeps its settings and records;
// removing it stops it, and nothing takes its data. Method: real dpkg on an overlay of this machine.
func TestPackage(t *testing.T) {
	overlaidMachine(t)
	said, asked := dpkg(t, "--install", file("/run/dist", earlier, "ARCH.deb"))
	has(t, said, "systemctl enable --now millstream")
	if strings.Contains(asked, "start") {
		t.Errorf("it starts before it has its settings: %s", asked)
	}
	sh(t, `millstream gen systemd | cmp - "$1" && [ -z "$(dpkg --verify millstream)" ]`, unitPath)
	has(t, sh(t, "millstream version"), "millstream "+earlier)
	has(t, sh(t, "cat /usr/share/doc/millstream/THIRD_PARTY_LICENSES"), "======== go.etcd.io/raft/v3 ")
	has(t, sh(t, "stat -c '%U %G %a' /etc/millstream /var/lib/millstream"), "root millstream 750\nmillstream millstream 700\n")
	member := startAsTheUnitSays(t)
	has(t, sh(t, `stat -c %U "/proc/$1"`, fmt.Sprint(member.Pid())), "millstream")
	for _, listener := range []string{member.Kafka(), member.GRPC(), member.NATS(), member.HTTP()} {
		has(t, listener, "127.0.0.1:")
	}
	const read = "millstream consume lines -o start --exit-at-end"
	has(t, sh(t, "millstream topic create lines && echo hello | millstream produce lines && "+read), "hello\n")

	sh(t, `echo 'rack: mine' >>"$1"`, settingsPath)
	said, asked = dpkg(t, "--install", file("/run/dist", later, "ARCH.deb"))
	if strings.Contains(said, "downgrading") || strings.Contains(asked, "stop") ||
		!strings.HasSuffix(asked, "try-restart millstream.service\n") {
		t.Errorf("in the upgrade dpkg says:\n%ssystemd is asked:\n%s", said, asked)
	}
	if member.Stop(); member.End() != 0 {
		t.Errorf("it ends with %d:\n%s", member.End(), member.Log())
	}
	member = startAsTheUnitSays(t)
	has(t, sh(t, read), "hello\n")
	has(t, sh(t, "millstream cluster ls"), "mine")
	member.Stop()

	_, asked = dpkg(t, "--remove", "millstream")
	has(t, asked, "stop millstream.service")
	there := func(want map[string]bool) {
		t.Helper()
		for path, is := range want {
			if _, err := os.Stat(path); is != (err == nil) {
				t.Errorf("%s should be there: %v; it is: %v", path, is, err == nil)
			}
		}
	}
	there(map[string]bool{"/usr/bin/millstream": false, unitPath: false, settingsPath: true, "/var/lib/millstream/log": true})
	dpkg(t, "--purge", "millstream")
	there(map[string]bool{"/etc/millstream": false, "/var/lib/millstream/log": true})

	dpkg(t, "--install", file("/run/dist", later, "ARCH.deb"))
	startAsTheUnitSays(t)
	has(t, sh(t, read), "hello\n")
}
