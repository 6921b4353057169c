//go:build integration

package main

import (
	"os"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/cluster/connectors/postgres"
	"github.com/millstream-io/millstream/cluster/connectors/sql"
	"github.com/millstream-io/millstream/cluster/connectors/sql/postgresql"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/cmd/millstream/cli"
	"github.com/millstream-io/millstream/tests/servers"
	"github.com/millstream-io/millstream/topology/connect"
)

// TestMain lets the test binary act as the node: nothing needs to be built.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "server" {
		connectors := &worker.Config{Plugins: []connect.Plugin{postgres.Source(), sql.Sink(postgresql.Dialect())}}
		os.Exit(cli.Main(cli.Process{Args: os.Args, Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr, Connect: connectors}))
	}
	os.Exit(m.Run())
}

// Goal: the program runs to completion. Method: tiny sizes, where PostgreSQL is installed.
func TestQuick(t *testing.T) {
	servers.PostgresProgram(t, "initdb")
	servers.PostgresProgram(t, "pg_recvlogical")
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := measure.CPU(os.Getpid()); err != nil {
		t.Skip(err)
	}
	var out strings.Builder
	err = run(settings{Settings: measure.Settings{Dir: t.TempDir(), Quick: true}, binary: self}, &out)
	if t.Log(&out); err != nil || !strings.Contains(out.String(), "# ratio rows_per_s "+ours+" / "+alone+" = ") {
		t.Fatalf("there is no ratio: %v", err)
	}
}
