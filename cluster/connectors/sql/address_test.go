package sql_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/tests/servers"
	"github.com/millstream-io/millstream/topology/connect"
)

func problemsOf(p connect.Plugin, c connect.Config) []connect.Problem {
	c, problems := connect.Settle(p.Keys, c)
	return append(problems, p.Validate(c)...)
}

// Goal: a URL names a server or a file and nothing else, and no error shows its password.
// Method: a table of URLs; then seeded mutations of one.
func TestURLs(t *testing.T) {
	for url, want := range map[string]string{
		"postgres://u:hush@h/d":                                  "[]",
		"jdbc:postgresql://[::1]:1/d?user=u&currentSchema=s":     "[]",
		"jdbc:mysql://h/d?user=u&password=hush&sslMode=REQUIRED": "[]",
		"sqlite://dir/a.db":                                      "[]",
		"oracle://u:hush@h/d":                                    "postgres: mysql: sqlite:",
		"mysql://u:hush@h/d?allowAllFiles=true":                  "option allowAllFiles",
		"postgres://u:hush@h/d?sslkey=k":                         "option sslkey",
		"postgres://u:hush@h/d?passfile=p":                       "option passfile",
		"postgres://u:hush@h/d?host=/run":                        "option host",
		"postgres://u:hush@/d":                                   "one host",
		"postgres://u:hush@%2Frun/d":                             "one host",
		"postgres://u:hush@a,b/d":                                "one host",
		"postgres://u:1?hush@h/d":                                "connection.password",
		"postgres://u:1/hush@h/d":                                "connection.password",
		"postgres://u:hush@h/d?sslmode=maybe":                    "sslmode",
		"postgres://h/d":                                         "connection.user",
		"postgres://u:hush@h":                                    "no database",
		"sqlite:../a.db":                                         "below",
		"sqlite:/a.db":                                           "below",
		"sqlite::memory:":                                        "no options",
		"sqlite:a.db?_pragma=x":                                  "no options",
	} {
		got := fmt.Sprint(problemsOf(sink, connect.Config{"connection.url": url}))
		if !strings.Contains(got, want) || strings.Contains(got, "hush") {
			t.Errorf("%s: %s, want %q", url, got, want)
		}
	}
	random := rand.New(rand.NewPCG(3, 4))
	for range 5000 {
		password := []byte("hush1hush2hush")
		for range 1 + random.IntN(2) {
			password[4+5*random.IntN(2)] = "/?#@%:&=[ \x00"[random.IntN(11)]
		}
		url := "mysql://u:" + []string{"", "1/", "1?"}[random.IntN(3)] + string(password) + "@h/d"
		if got := fmt.Sprint(problemsOf(sink, connect.Config{"connection.url": url})); strings.Contains(got, "hush") {
			t.Fatalf("%q: %s", url, got)
		}
	}
}

// Goal: settings that contradict each other are rejected by name.
// Method: a table.
func TestSettings(t *testing.T) {
	for _, c := range []struct {
		plugin connect.Plugin
		config connect.Config
		key    string
	}{
		{source, connect.Config{}, "table.whitelist"},
		{source, connect.Config{"table.whitelist": "t", "query": "q", "topic.prefix": "q", "mode": "bulk"}, "table.whitelist"},
		{source, connect.Config{"table.include.list": "a)(b"}, "table.include.list"},
		{source, connect.Config{"query": "q", "mode": "bulk"}, "topic.prefix"},
		{source, connect.Config{"query": "q", "topic.prefix": "q"}, "incrementing.column.name"},
		{source, connect.Config{"table.whitelist": "t", "mode": "timestamp"}, "timestamp.column.name"},
		{source, connect.Config{"table.whitelist": "t", "db.timezone": "Local"}, "db.timezone"},
		{sink, connect.Config{"table.name.format": "${table}"}, "table.name.format"},
		{sink, connect.Config{"pk.mode": "none", "insert.mode": "upsert"}, "pk.mode"},
		{sink, connect.Config{"pk.mode": "kafka", "pk.fields": "a"}, "pk.fields"},
	} {
		c.config["connection.url"] = "sqlite:a.db"
		if got := problemsOf(c.plugin, c.config); len(got) != 1 || got[0].Key != c.key {
			t.Errorf("%v: %v", c.config, got)
		}
	}
}

// Goal: servers are reached through the task only, with the settings' password and TLS as it is asked for, whatever the environment says.
// Method: a name that only the task's Dial knows; variables that would break the connection, and the right password in the
// environment and the home folder; the server without TLS, and then with a certificate for another name.
func TestConnectionsAreTheTasks(t *testing.T) {
	for _, kind := range []string{"postgres", "mariadb"} {
		t.Run(kind, func(t *testing.T) {
			d := newDatabase(t, kind)
			login, rest, _ := strings.Cut(d.url, "@")
			address, name, _ := strings.Cut(rest, "/")
			check := func(options string, c connect.Config) []connect.Problem {
				c["connection.url"] = "jdbc:" + login + "@db.invalid:1/" + name + options
				task := d.task(sink, c)
				dial := task.Dial
				task.Dial = func(ctx context.Context, network, to string) (net.Conn, error) {
					if to != "db.invalid:1" {
						return nil, errors.New("another address")
					}
					return dial(ctx, network, address)
				}
				return sink.Check(t.Context(), task)
			}
			says(t, check("", connect.Config{}), "[]")
			says(t, check("?sslmode=require", connect.Config{}), "TLS")
			ca := d.server.WithTLS(t)
			servers.OfferPassword(t)
			for _, variable := range []string{"OPTIONS", "SSLMODE", "SSLROOTCERT", "SSLCERT", "SSLKEY", "REQUIREAUTH", "TZ", "TARGETSESSIONATTRS"} {
				t.Setenv("PG"+variable, "nonsense")
			}
			says(t, check("?sslmode=require", connect.Config{}), "[]")
			says(t, check("?sslmode=verify-ca", connect.Config{"tls.ca": ca}), "[]")
			says(t, check("", connect.Config{"tls.ca": ca}), "x509")
			says(t, sink.Check(t.Context(), d.task(sink, connect.Config{"tls.ca": ca})), "[]")
			if got := check("", connect.Config{"connection.password": "hush"}); got == nil || strings.Contains(got[0].Message, "hush") {
				t.Error(got)
			}
			login = strings.TrimSuffix(login, ":"+servers.DatabasePassword)
			says(t, check("", connect.Config{}), d.pick("28P01", "1045", ""))
		})
	}
}

// Goal: SQLite opens no file outside the folder of connectors, and a check makes none.
// Method: links that lead out, to a second temporary folder; statements that name a file there.
func TestSQLiteStaysInItsFolder(t *testing.T) {
	d, outside := newDatabase(t, "sqlite"), newDatabase(t, "sqlite")
	d.query("CREATE TABLE t (id INT)")
	outside.query("CREATE TABLE t (id INT)")
	other := filepath.Join(outside.dir, "new.db")
	links := map[string]string{"file": filepath.Join(outside.dir, "a b%.db"), "dir": outside.dir, "dangling": other, "in": "a b%.db"}
	for name, to := range links {
		if err := os.Symlink(to, filepath.Join(d.dir, name)); err != nil {
			t.Skip(err)
		}
	}
	for name, allowed := range map[string]bool{"file": false, "dir/new.db": false, "dangling": false, "in": true, "new/new.db": true} {
		s := sink.Sink(d.task(sink, connect.Config{"connection.url": "sqlite:" + name}))
		if err := errors.Join(s.Open(t.Context(), nil), s.Close()); (err == nil) != allowed {
			t.Errorf("%s: %v", name, err)
		}
	}
	for statement, why := range map[string]string{
		"ATTACH '" + other + "' AS o": "authoriz", "VACUUM INTO '" + other + "'": "VACUUM", "PRAGMA database_list": "authoriz",
	} {
		c := connect.Config{"query": "SELECT 1); " + statement + "; SELECT * FROM (SELECT 1", "mode": "bulk", "topic.prefix": "q"}
		says(t, source.Check(t.Context(), d.task(source, c)), why)
	}
	says(t, sink.Check(t.Context(), d.task(sink, connect.Config{"connection.url": "sqlite:checked.db"})), "[]")
	for _, path := range []string{other, filepath.Join(d.dir, "checked.db")} {
		if _, err := os.Stat(path); err == nil {
			t.Errorf("%s was made", path)
		}
	}
}
