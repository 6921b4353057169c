//go:build node || integration

package cli

import (
	"regexp"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/backup"
)

// Goal: the JSON of backups stays, and mistakes have their exit codes. Method: a node with a folder; ids and times are masked.
func TestBackupCommands(t *testing.T) {
	dir := t.TempDir()
	m, err := cluster.Start(t.Context(), cluster.Config{DataDir: t.TempDir(), HTTP: "127.0.0.1:0", Backup: backup.Config{URL: dir}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = m.Close() })
	do := func(code int, args ...string) outcome {
		return commandLine(t, "", nil, append([]string{"backup"}, args...)...).must(t, code)
	}
	do(exitNotFound, "verify", dir).says(t, "no complete backup")
	printed := do(exitOK, "create", "--http", m.HTTPAddr(), "--output", "json").stdout + do(exitOK, "ls", dir, "--output", "json").stdout
	golden(t, "backup.txt", regexp.MustCompile(`: "[^"]+"`).ReplaceAllString(printed, `: "…"`))
	do(exitNotFound, "restore", "--topic", "none", "--http", m.HTTPAddr()).says(t, `no topic "none"`)
	do(exitUsage, "restore", dir).says(t, "--data", "--topic")
}
