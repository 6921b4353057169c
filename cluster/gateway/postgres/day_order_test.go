//go:build node || integration

package postgres_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/millstream-io/millstream/cluster/gateway/postgres"
	"github.com/millstream-io/millstream/cluster/statements"
)

// Goal: a parameter that PostgreSQL reads with the month first gets a warning. Method: bind one, and a clear date as the control.
func TestDayFirstParameter(t *testing.T) {
	inBubble(t, func(t *testing.T, engine *statements.Engine) {
		c := serve(t, engine, postgres.Options{}).connect()
		for text, warned := range map[string]bool{"01.03.2024": true, "2024-03-01": false} {
			got := c.respond(messages{
				&pgproto3.Parse{Query: "SELECT $1::date"}, &pgproto3.Bind{Parameters: [][]byte{[]byte(text)}}, &pgproto3.Execute{}, &pgproto3.Sync{},
			})
			equal(t, strings.Contains(got, "[2024-03-01]"), "true")
			equal(t, strings.Contains(got, "WARNING"), fmt.Sprint(warned))
		}
	})
}
