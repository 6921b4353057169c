//go:build integration

package foreign

import (
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/servers"
)

// Goal: PostgreSQL's clients connect, list, describe and query unmodified, with TLS and SCRAM. Method: the script of each prints
// what it gets from a node and from a real PostgreSQL with the same tables, and the two must be equal.
func TestPostgresClients(t *testing.T) {
	library(t)
	node, postgres := startPostgresPair(t)
	compare := func(name string, command func(t *testing.T, server string) *exec.Cmd) {
		t.Run(name, func(t *testing.T) {
			got, want := output(t, command(t, node)), output(t, command(t, postgres))
			if len(want) < 10 {
				t.Fatalf("the script prints only %q", want)
			}
			for i := range max(len(got), len(want)) {
				if a, b := got[min(i, len(got)):], want[min(i, len(want)):]; len(a) == 0 || len(b) == 0 || a[0] != b[0] {
					t.Fatalf("from line %d:\n%s\nwant:\n%s", i+1, strings.Join(a[:min(len(a), 5)], "\n"), strings.Join(b[:min(len(b), 5)], "\n"))
				}
			}
		})
	}
	compare("psql", func(t *testing.T, server string) *exec.Cmd {
		return psql(t, server, "-f", script(t, "postgres", "session.psql"))
	})
	compare("jdbc", jdbc)
	for _, name := range []string{"psycopg2", "psycopg", "psycopg-binary", "asyncpg", "sqlalchemy-psycopg2", "sqlalchemy-psycopg"} {
		compare(name, func(t *testing.T, server string) *exec.Cmd {
			return python("python-postgres", "postgres.py")(t, nil)(name, server)
		})
	}
	for command, part := range map[string]string{ // these describe the server, and so differ
		`\l+`: "shop|admin|UTF8|", `\du`: "admin|Superuser", `\dn`: "public|admin", `\d+`: "public|totals|materialized view|admin",
		`\d+ totals`: "total|double precision", `\sv large_orders`: "WHERE amount > 100", `\df+ lower`: "pg_catalog|lower|", `\dx`: "(0 rows)",
	} {
		if lines := output(t, psql(t, node, "-A", "-c", command)); !strings.Contains(strings.Join(lines, "\n"), part) {
			t.Errorf("%s: %q is not in %q", command, part, lines)
		}
	}
}

// startPostgresPair returns the URLs of a node and of a PostgreSQL database, in which the user admin has run schema.sql.
func startPostgresPair(t *testing.T) (node, postgres string) {
	database, keys, address := servers.Postgres(t), harness.NewKeys(t), harness.FreeAddress(t)
	database.Exec(t, "DO $$ BEGIN CREATE USER admin SUPERUSER PASSWORD 'admin'; EXCEPTION WHEN duplicate_object THEN END $$")
	harness.StartServer(t, t.TempDir(), append(keys.Options(), "--postgres-listen", address)...)
	node = fmt.Sprintf("postgresql://%s@%s/shop?sslmode=verify-full&sslrootcert=%s", url.UserPassword("admin", keys.Admin), address, keys.CA)
	postgres = fmt.Sprintf("postgresql://admin:admin@127.0.0.1:%s/%s?sslmode=disable", database.Port, database.Name)
	schema, err := os.ReadFile(script(t, "postgres", "schema.sql"))
	if err != nil {
		t.Fatal(err)
	}
	output(t, psql(t, node, "-c", string(schema)))
	output(t, psql(t, postgres, "-c", strings.NewReplacer("STREAM", "TABLE", "WITH (PARTITIONS = 2)", "").Replace(string(schema))))
	harness.Await(t, limit, func() bool {
		return slices.Equal(output(t, psql(t, node, "-Atc", "SELECT sum(orders) FROM totals")), []string{"3"})
	}, "the view has not caught up")
	return node, postgres
}

func psql(t *testing.T, server string, args ...string) *exec.Cmd {
	return exec.Command(servers.PostgresProgram(t, "psql"), append([]string{"-X", "-v", "ON_ERROR_STOP=1", "-d", server}, args...)...)
}

func jdbc(t *testing.T, server string) *exec.Cmd {
	u, err := url.Parse(server)
	if err != nil {
		t.Fatal(err)
	}
	password, _ := u.User.Password()
	u.RawQuery, u.User = u.RawQuery+"&user=admin&password="+url.QueryEscape(password), nil
	return exec.Command(program(t, "java"), "-XX:TieredStopAtLevel=1", "-cp", filepath.Join(library(t, "jdbc", "42.7.13"), "*"),
		script(t, "postgres", "Jdbc.java"), "jdbc:"+u.String())
}

// output runs a client to its end, and returns the lines of its standard output.
func output(t *testing.T, cmd *exec.Cmd) []string {
	t.Helper()
	c := play(t, filepath.Base(cmd.Path), cmd, nil)
	c.stop()
	return c.lines
}
