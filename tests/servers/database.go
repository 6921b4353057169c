package servers

import (
	"fmt"
	"sync/atomic"
	"testing"
)

// DatabasePassword is that of User.
const DatabasePassword = "open-sesame"

// Null is how Rows shows NULL.
const Null = "NULL"

var databases atomic.Int64

// Database is an empty database of one test, on a server of PostgreSQL or MariaDB that the tests of a package share.
type Database struct {
	*Server

	Name string
	User string // has all privileges

	scheme  string
	connect func(database string) (*Session, error)
	start   func(t testing.TB, more ...string)
	secured []string // the options that enable TLS
}

// fresh makes a database on the server of d.
func (d Database) fresh(t testing.TB, options string) *Database {
	t.Helper()
	d.Again(t)
	name := fmt.Sprintf("test%d", databases.Add(1))
	d.Exec(t, "CREATE DATABASE "+name+options)
	d.Name = name
	return &d
}

// Again restarts the server after Stop, with its data and on its port. Tests that stop it must not be parallel.
func (d *Database) Again(t testing.TB) {
	t.Helper()
	d.starting.Lock()
	defer d.starting.Unlock()
	if d.cmd == nil {
		d.start(t)
	}
}

// WithTLS restarts the server with TLS until the end of the test, which must not be parallel. It returns, in PEM, the CA
// certificate that signed the server's certificate for 127.0.0.1.
func (d *Database) WithTLS(t testing.TB) (ca string) {
	t.Helper()
	ca = d.Secure(t).CA
	d.Stop()
	d.start(t, d.secured...)
	t.Cleanup(func() {
		d.Stop()
		d.Again(t)
	})
	return ca
}

func (d *Database) answers() bool {
	s, err := d.connect(d.Name)
	if err == nil {
		s.Close()
	}
	return err == nil
}

// URL is postgres://… or mysql://…, with user, password and database.
func (d *Database) URL() string {
	return fmt.Sprintf("%s://%s:%s@%s/%s", d.scheme, d.User, DatabasePassword, d.Address, d.Name)
}

// Session connects until the end of the test.
func (d *Database) Session(t testing.TB) *Session {
	t.Helper()
	s, err := d.connect(d.Name)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return s
}

// Connect is Session for any goroutine. The caller closes the result.
func (d *Database) Connect() (*Session, error) { return d.connect(d.Name) }

// Exec runs statements, separated by semicolons, on a connection of their own.
func (d *Database) Exec(t testing.TB, sql string) {
	t.Helper()
	d.Rows(t, sql)
}

// Rows is Exec that returns the rows of all statements as text.
func (d *Database) Rows(t testing.TB, sql string) [][]string {
	t.Helper()
	s := d.Session(t)
	defer s.Close()
	return s.Rows(t, sql)
}

// Session is one connection, for transactions and for load. One goroutine uses it at a time.
type Session struct {
	// Try runs statements, separated by semicolons, and returns their rows as text.
	Try func(sql string) ([][]string, error)
	// Close may be called again.
	Close func()
}

// Rows is Try that fails the test.
func (s *Session) Rows(t testing.TB, sql string) [][]string {
	t.Helper()
	rows, err := s.Try(sql)
	if err != nil {
		t.Fatalf("%.300s: %v", sql, err)
	}
	return rows
}

func texts[T ~[]byte](values []T) []string {
	row := make([]string, len(values))
	for i, v := range values {
		row[i] = string(v)
		if v == nil {
			row[i] = Null
		}
	}
	return row
}
