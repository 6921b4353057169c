package servers

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
)

// PostgresProgram finds a program of PostgreSQL, or skips the test.
func PostgresProgram(t testing.TB, name string) string {
	t.Helper()
	return Find(t, name, "/usr/lib/postgresql/*/bin", "/usr/pgsql-*/bin")
}

// Postgres is a new database on a server with wal_level=logical and without fsync.
func Postgres(t testing.TB) *Database {
	t.Helper()
	return Shared("postgres", func() *Database { return newPostgres(t, PostgresProgram(t, "initdb"), PostgresProgram(t, "postgres")) }).
		fresh(t, "")
}

// NewestPostgres is Postgres on the server that .ci/install takes from conda-forge.
func NewestPostgres(t testing.TB) *Database {
	t.Helper()
	postgres := resolved(t, Find(t, "postgres-newest"))
	return Shared("postgres-newest", func() *Database { return newPostgres(t, filepath.Join(filepath.Dir(postgres), "initdb"), postgres) }).
		fresh(t, "")
}

// resolved follows a program's symbolic link on PATH, because the program finds its files relative to its own location.
func resolved(t testing.TB, link string) string {
	t.Helper()
	path, err := filepath.EvalSymlinks(link)
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// Pooled is the database behind a PgBouncer in transaction mode, whose clients all share one connection to the server.
func (d *Database) Pooled(t testing.TB) *Database {
	t.Helper()
	pgbouncer := Find(t, "pgbouncer")
	pooled := &Database{Server: New(t), Name: d.Name, User: d.User, scheme: d.scheme}
	pooled.connect = func(string) (*Session, error) { return postgresSession(pooled.URL() + "?sslmode=disable") }
	users := pooled.Write(t, "users", fmt.Sprintf("%q %q\n", d.User, DatabasePassword))
	pooled.Start(t, pooled.answers, pgbouncer, pooled.Write(t, "pgbouncer.ini", fmt.Sprintf(`[databases]
* = host=127.0.0.1 port=%s
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = %s
unix_socket_dir =
auth_type = scram-sha-256
auth_file = %s
pool_mode = transaction
default_pool_size = 1
`, d.Port, pooled.Port, users)))
	t.Cleanup(pooled.Stop)
	return pooled
}

// OfferPassword puts DatabasePassword wherever PostgreSQL's clients look for one by themselves, until the end of the test.
func OfferPassword(t testing.TB) {
	t.Helper()
	home := t.TempDir()
	for name, text := range map[string]string{".pgpass": "*:*:*:*:", ".pg_service.conf": "[member]\npassword="} {
		if err := os.WriteFile(filepath.Join(home, name), []byte(text+DatabasePassword+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("HOME", home)
	t.Setenv("PGSERVICE", "member")
	t.Setenv("PGPASSWORD", DatabasePassword)
}

func newPostgres(t testing.TB, initdb, postgres string) *Database {
	t.Helper()
	d := &Database{Server: New(t), Name: "postgres", User: "postgres", scheme: "postgres"}
	d.StopWith = syscall.SIGQUIT // at once, as in a crash, and with its children
	folder := filepath.Join(d.Dir, "data")
	d.Run(t, initdb, "-D", folder, "-U", d.User, "--pwfile", d.Write(t, "password", DatabasePassword), "--auth=scram-sha-256",
		"--encoding=UTF8", "--locale=C", "--no-sync")
	d.connect = func(database string) (*Session, error) {
		at := *d
		at.Name = database
		return postgresSession(at.URL() + "?sslmode=disable")
	}
	d.secured = []string{"--ssl=on", "--ssl_cert_file=../server.pem", "--ssl_key_file=../server.key"}
	d.start = func(t testing.TB, more ...string) {
		t.Helper()
		d.Start(t, d.answers, postgres, append([]string{"-D", folder, "-h", "127.0.0.1", "-p", d.Port, "--unix_socket_directories=",
			"--wal_level=logical", "--fsync=off", "--full_page_writes=off", "--max_replication_slots=64", "--max_wal_senders=32",
			"--shared_buffers=32MB", "--dynamic_shared_memory_type=mmap"}, more...)...)
	}
	return d
}

func postgresSession(url string) (*Session, error) {
	ctx, cancel := context.WithTimeout(context.Background(), StartLimit)
	defer cancel()
	config, err := pgconn.ParseConfig(url)
	if err != nil {
		return nil, err
	}
	clear(config.RuntimeParams) // of PG*, which a test may have set to mislead a connector
	conn, err := pgconn.ConnectConfig(ctx, config)
	if err != nil {
		return nil, err
	}
	try := func(sql string) (rows [][]string, err error) {
		results, err := conn.Exec(context.Background(), sql).ReadAll()
		for _, result := range results {
			for _, row := range result.Rows {
				rows = append(rows, texts(row))
			}
		}
		return rows, err
	}
	return &Session{Try: try, Close: func() { _ = conn.Close(context.Background()) }}, nil
}
