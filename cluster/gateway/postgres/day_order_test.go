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
		for _, given := range []struct {
			query, value string
			format       int16
		}{
			{"SELECT $1::date", "13/03/2024", pgproto3.TextFormat}, {"SELECT $1::text::date", "13/03/2024", pgproto3.BinaryFormat},
			{"SELECT $1::MAP<VARCHAR, DATE>", `{"a":"13/03/2024"}`, pgproto3.TextFormat},
			{"SELECT $1::MAP<VARCHAR, DATE>", "\x01" + `{"a":"13/03/2024"}`, pgproto3.BinaryFormat},
		} {
			got := c.respond(messages{
				&pgproto3.Parse{Query: given.query},
				&pgproto3.Bind{Parameters: [][]byte{[]byte(given.value)}, ParameterFormatCodes: []int16{given.format}},
				&pgproto3.Execute{}, &pgproto3.Sync{},
			})
			if !strings.Contains(got, "2024-03-13") || !strings.Contains(got, "WARNING") {
				t.Error(given, got)
			}
		}
	})
}
