//go:build integration

package pgtools

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/servers"
)

// toolLimit is how long one run of a tool may take.
const toolLimit = 2 * time.Minute

func TestMain(m *testing.M) {
	defer harness.Remove()
	defer servers.StopAll()
	m.Run()
}

// server is the URL of a database, on a node or on PostgreSQL.
type server string

func serverOf(d *servers.Database) server { return server(d.URL() + "?sslmode=disable") }

// startNode returns an empty node whose URL differs from that of a database only in the address.
func startNode(t *testing.T, like *servers.Database) server {
	address := harness.FreeAddress(t)
	harness.StartServer(t, t.TempDir(), "--postgres-listen", address)
	return server(strings.Replace(string(serverOf(like)), like.Address, address, 1))
}

// startShops returns a node and a database of PostgreSQL that have both run shop.sql.
func startShops(t *testing.T) (node, postgres server) {
	database := servers.Postgres(t)
	node, postgres = startNode(t, database), serverOf(database)
	node.psql(t, "-f", file(t, "testdata/shop.sql"), "-c", "FLUSH")
	postgres.psql(t, "-f", file(t, "testdata/shop.sql"))
	return node, postgres
}

func (s server) psql(t *testing.T, args ...string) string {
	t.Helper()
	return run(t, nil, servers.PostgresProgram(t, "psql"), append([]string{"-X", "-v", "ON_ERROR_STOP=1", "-d", string(s)}, args...)...)
}

// run returns the standard output of a program, which must succeed. It runs in an empty folder that is also its home, and inherits
// only PATH, so no settings of the user reach it.
func run(t *testing.T, env []string, program string, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), toolLimit)
	defer cancel()
	cmd, stderr := exec.CommandContext(ctx, program, args...), &strings.Builder{}
	cmd.Dir, cmd.Stderr = t.TempDir(), stderr
	cmd.Env = append([]string{"PATH=" + os.Getenv("PATH"), "HOME=" + cmd.Dir, "TZ=UTC", "PGTZ=UTC", "LC_ALL=C.UTF-8"}, env...)
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s %q: %v\n%s%s", filepath.Base(program), args, err, out, stderr)
	}
	return string(out)
}

// file returns the absolute path of a file of this package.
func file(t *testing.T, name string) string {
	path, err := filepath.Abs(name)
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// installed returns the path of something that .ci/install provides as a part of a tool, or skips the test.
func installed(t *testing.T, tool, part string) string {
	path := filepath.Join(os.Getenv("CI_TOOLS"), tool, part)
	if _, err := os.Stat(path); err != nil {
		t.Skipf("%s is not in $CI_TOOLS; `.ci/install %[1]s` puts it there", tool)
	}
	return path
}

// compare runs a scenario on both servers. So that two empty outputs do not pass, they must contain a known text.
func compare(t *testing.T, known string, scenario func(server) string) {
	t.Helper()
	node, postgres := startShops(t)
	want := scenario(postgres)
	if problem := difference(scenario(node), want, known); problem != "" {
		t.Error(problem)
	}
}

// difference describes the first lines that differ, or returns "".
func difference(got, want, known string) string {
	if !strings.Contains(want, known) {
		return fmt.Sprintf("%q is not in the expected output:\n%s", known, want)
	}
	if got == want {
		return ""
	}
	a, b, line := strings.Split(got, "\n"), strings.Split(want, "\n"), 1
	for len(a) > 0 && len(b) > 0 && a[0] == b[0] {
		a, b, line = a[1:], b[1:], line+1
	}
	return fmt.Sprintf("from line %d:\n%s\nwant:\n%s", line, strings.Join(a[:min(len(a), 8)], "\n"), strings.Join(b[:min(len(b), 8)], "\n"))
}

// Goal: the comparison notices a server that differs, and a scenario that prints nothing. Method: the negative control is one more row
// on the node.
func TestComparisonFindsDifferences(t *testing.T) {
	node, postgres := startShops(t)
	list := func(s server) string { return s.psql(t, "-Atc", "SELECT * FROM customers ORDER BY id") }
	if problem := difference(list(node), list(postgres), "Ada"); problem != "" {
		t.Error(problem)
	}
	node.psql(t, "-c", "INSERT INTO customers (id) VALUES (4)")
	if difference(list(node), list(postgres), "Ada") == "" || difference("", "", "Ada") == "" {
		t.Error("a difference is not noticed")
	}
}
