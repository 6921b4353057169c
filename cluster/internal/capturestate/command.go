package capturestate

import (
	"strings"

	"github.com/millstream-io/millstream/topology/connect/change"
)

// SnapshotCommand returns the shell command that reads a table again.
func SnapshotCommand(connector, table string) string {
	if strings.ContainsFunc(table, func(r rune) bool { return change.Topic(string(r)) != string(r) }) {
		table = "'" + strings.ReplaceAll(table, "'", `'\''`) + "'"
	}
	return "millstream connect snapshot " + connector + " " + table
}
