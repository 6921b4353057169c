package worker

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/millstream-io/millstream/topology/connect"
)

// dialTime bounds a connection to a host that does not answer.
const dialTime = 30 * time.Second

// task returns what a plugin gets, which is everything that it can access.
func (w *Worker) task(s *setup, number, count int) connect.Task {
	return connect.Task{
		Connector: s.name, Number: number, Count: count, Config: s.config, Logger: w.logger(s).With("task", number), Now: w.ports.Now,
		Dial: dial, Files: w.files, Program: w.program, ClusterID: w.ports.Port.Table().ClusterID, Topic: w.topicInfo, Written: s.has,
		Services: w.servicesFor(s),
	}
}

func (w *Worker) topicInfo(name string) (connect.TopicInfo, bool) {
	t, ok := w.ports.Port.Table().Topic(name)
	if !ok {
		return connect.TopicInfo{}, false
	}
	r := w.result(name)
	return connect.TopicInfo{ID: t.ID.String(), Partitions: len(t.Partitions), Compacted: t.Config.Compact, Stream: r != nil && !r.Table}, true
}

// dial checks each address right before it connects, so that no DNS response can bypass the check.
func dial(ctx context.Context, network, address string) (net.Conn, error) {
	if network != "tcp" && network != "tcp4" && network != "tcp6" {
		return nil, fmt.Errorf("connectors connect over TCP only, not over %.40q", network)
	}
	return (&net.Dialer{Timeout: dialTime, Control: admit}).DialContext(ctx, network, address)
}

func admit(_, address string, _ syscall.RawConn) error {
	to, err := netip.ParseAddrPort(address)
	switch {
	case err != nil || to.Addr().Unmap().IsUnspecified():
		return errors.New("connectors need the address of a host: for this machine write 127.0.0.1")
	case forbidden(to.Addr()):
		return errors.New("connectors may not reach link-local addresses, nor those at which clouds tell a machine its credentials")
	}
	return nil
}

var (
	forbiddenNets = prefixes("169.254.0.0/16", "fe80::/10", "fd00:ec2::254/128", "fd00:ec2::23/128", "fd20:ce::254/128",
		"100.100.100.200/32", "192.0.0.192/32", "168.63.129.16/32")
	// carriers embed an IPv4 address in their last four bytes: mapped, compatible, translated, and NAT64.
	carriers  = prefixes("::ffff:0:0/96", "::/96", "::ffff:0:0:0/96", "64:ff9b::/96", "64:ff9b:1::/48")
	sixToFour = prefixes("2002::/16")
)

func prefixes(all ...string) (parsed []netip.Prefix) {
	for _, p := range all {
		parsed = append(parsed, netip.MustParsePrefix(p))
	}
	return parsed
}

func forbidden(a netip.Addr) bool {
	a = a.WithZone("")
	within := func(p netip.Prefix) bool { return p.Contains(a) }
	switch b := a.As16(); {
	case slices.ContainsFunc(carriers, within):
		a = netip.AddrFrom4([4]byte(b[12:]))
	case slices.ContainsFunc(sixToFour, within):
		a = netip.AddrFrom4([4]byte(b[2:6]))
	}
	return slices.ContainsFunc(forbiddenNets, within)
}

func (w *Worker) files() (*os.Root, error) {
	if w.config.Files == "" {
		return nil, errors.New("this node has no folder for the files of connectors; set connect.files")
	}
	if err := os.MkdirAll(w.config.Files, 0o750); err != nil {
		return nil, fmt.Errorf("make the folder for the files of connectors: %w", err)
	}
	return os.OpenRoot(w.config.Files)
}

// checkFolders rejects folders through which a connector would reach the data directory or all secrets.
func (w *Worker) checkFolders() error {
	c := w.config
	for _, pair := range []struct{ outer, outerName, inner, innerName string }{
		{c.Files, "connect.files", w.ports.DataDir, "the data directory"},
		{c.Files, "connect.files", c.Secrets, "connect.secrets"},
		{c.Secrets, "connect.secrets", w.ports.DataDir, "the data directory"},
	} {
		if pair.outer == "" || pair.inner == "" {
			continue
		}
		if below, err := filepath.Rel(realPath(pair.outer), realPath(pair.inner)); err == nil && filepath.IsLocal(below) {
			return fmt.Errorf("%s (%s) contains %s (%s), which every connector could read: give it a folder of its own",
				pair.outerName, pair.outer, pair.innerName, pair.inner)
		}
	}
	return nil
}

// realPath resolves the symbolic links in the part of a path that exists.
func realPath(path string) string {
	if whole, err := filepath.Abs(path); err == nil {
		path = whole
	}
	if followed, err := filepath.EvalSymlinks(path); err == nil {
		return followed
	}
	if above := filepath.Dir(path); above != path {
		return filepath.Join(realPath(above), filepath.Base(path))
	}
	return path
}

func (w *Worker) program(name string) (connect.Program, error) {
	p, ok := w.config.Programs[name]
	switch {
	case ok:
		return connect.Program{Command: slices.Clone(p.Command), Env: slices.Clone(p.Env), Dir: p.Dir}, nil
	case len(w.config.Programs) == 0:
		return p, errors.New("this node allows connectors no program; name one under connect.programs in its file")
	}
	allowed := slices.Sorted(maps.Keys(w.config.Programs))
	return p, fmt.Errorf("this node allows no program %.100q, only %s", name, strings.Join(allowed, ", "))
}
