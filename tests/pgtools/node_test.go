//go:build integration

package pgtools

import (
	"testing"

	"github.com/millstream-io/millstream/tests/servers"
)

// javaScript returns the scenario of a script, whose argument is the server.
func javaScript(t *testing.T, script string) func(server) string {
	program, modules := servers.Find(t, "node"), installed(t, "node/pgtools", "node_modules")
	return func(s server) string {
		return run(t, []string{"NODE_PATH=" + modules}, program, file(t, "node/"+script), string(s))
	}
}

// Goal: Sequelize connects, introspects and queries as on PostgreSQL. Method: compare its descriptions of tables, and its models.
func TestSequelize(t *testing.T) { compare(t, "orders_pkey", javaScript(t, "sequelize.js")) }

// Goal: TypeORM connects, introspects and queries as on PostgreSQL. Method: compare its tables, its plan of a migration, and entities.
func TestTypeORM(t *testing.T) { compare(t, "orders_pkey", javaScript(t, "typeorm.js")) }
