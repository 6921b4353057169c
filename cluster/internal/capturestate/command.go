package capturestate

import (
	"strings"

	"github.com/millstream-io/millstream/topology/connect/change"
)

// SnapshotCommand returns the shell command that reads a table again.
func SnapshotCommand(connector, table string) string {
	return "millstream connect snapshot " + connector + " " + ShellWord(table)
}

// ShellWord quotes a name for a shell, if it needs that.
func ShellWord(name string) string {
	if strings.ContainsFunc(name, func(r rune) bool { return change.Topic(string(r)) != string(r) }) {
		return "'" + strings.ReplaceAll(name, "'", `'\''`) + "'"
	}
	return name
}
