//go:build integration

package connect

import (
	"testing"

	"github.com/millstream-io/millstream/tests/servers"
)

// Each row and each change of a table of MariaDB is in its topic once.
var _ = scenario("mysql", func(t *testing.T, w *world) {
	db := servers.MariaDB(t)
	captureUnderKills(t, w, db, "mysql", db.Name, settings{"connector.class": "mysql-cdc", "database.include.list": db.Name})
})
