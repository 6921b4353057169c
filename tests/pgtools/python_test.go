//go:build integration

package pgtools

import "testing"

// python returns the scenario of a script, whose last argument is the server.
func python(t *testing.T, script string, args ...string) func(server) string {
	interpreter := installed(t, "python/pgtools", "bin/python")
	return func(s server) string {
		return run(t, nil, interpreter, append(append([]string{file(t, "python/"+script)}, args...), string(s))...)
	}
}

// Goal: pgcli completes names and describes tables as on PostgreSQL. Method: compare its offers, and its backslash commands.
func TestPgcliCompletes(t *testing.T) {
	compare(t, "('column', 'receipt')", python(t, "complete_pgcli.py"))
}
