//go:build integration

package connect

import (
	"testing"

	"github.com/millstream-io/millstream/tests/servers"
)

// Each row and each change of a table of PostgreSQL is in its topic once.
var _ = scenario("postgres", func(t *testing.T, w *world) {
	db := servers.Postgres(t)
	captureUnderKills(t, w, db, "postgres", "public", settings{"connector.class": "postgres-cdc", "database.dbname": db.Name})
})
