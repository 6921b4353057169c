//go:build integration

package postgres_test

import (
	"os/exec"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/tests/servers"
)

// Goal: libpq authenticates with any password, whether it normalizes that or not. Method: real psql, with a password for each rule
// of SASLprep, and with a wrong one.
func TestPasswordsFromPsql(t *testing.T) {
	psql := servers.PostgresProgram(t, "psql")
	node := startNode(t, cluster.Config{Postgres: "127.0.0.1:0", Security: cluster.Security{AdminPassword: "the admin's password"}})
	login := func(password string) ([]byte, error) {
		cmd := exec.CommandContext(t.Context(), psql, "-XAtw", "-c", "SELECT current_user", "postgres://ann@"+node.PostgresAddr())
		cmd.Env = append(cmd.Environ(), "PGPASSWORD="+password)
		return cmd.CombinedOutput()
	}
	for _, password := range []string{
		"plain", "no\u00a0break", "cafe\u0301", "caf\u00e9", "\ufb01ve \u2168", "soft\u00adhyphen", "zero\u200bwidth", "todo\u1806hyphen",
		"\u00ad", "bell\u0007\u00a0", "\u0627\u00a01", "\u0627\u00a0\u0628", "\u00a0\U0001f600", "latin1\xe9\u00a0", "e\u0340", "\u0627\ufe70",
	} {
		ok(t, node.Client().SetPassword(t.Context(), "ann", password))
		if out, err := login(password); err != nil || string(out) != "ann\n" {
			t.Errorf("%+q: %s %v", password, out, err)
		}
	}
	if _, err := login("no\u00a0break"); err == nil {
		t.Error("an earlier password is accepted")
	}
}
