//go:build integration && linux

package overload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

const (
	scanQuery = "SELECT n, text FROM backlog"
	sortQuery = scanQuery + " ORDER BY text DESC"
	// slowPattern matches no text of letters, and keeps 900 states alive at each letter.
	slowPattern = "(?:[a-z]{1,30}){30}[0-9]"
	// largestParameter is just within the 8 MiB of a message.
	largestParameter = 8*mib - 1024
)

var postgresProtocol = protocol{
	name:  "postgres",
	greet: statements("SELECT 1"),
	read: func(v *visitor) error {
		return cmp.Or(statements(scanQuery)(v), errors.New("a reader that had stalled has got its whole result"))
	},
	largest: overPostgres(func(v *visitor, conn *pgconn.PgConn) error {
		result := conn.ExecParams(v.ctx, "SELECT length($1)", [][]byte{filler[:largestParameter]}, nil, nil, nil).Read()
		if result.Err == nil && string(result.Rows[0][0]) != fmt.Sprint(largestParameter) {
			return fmt.Errorf("the parameter's length is %s", result.Rows[0][0])
		}
		return result.Err
	}),
	largestBytes: largestParameter,
	expensive: map[string]request{
		"sort":         statements(sortQuery),
		"held-cursors": holdCursors,
		// These would take minutes: the first two while they are planned, the third in its rows.
		"constant-expression": untilTimeout("SELECT " + strings.Repeat("repeat('ab', 60000) ~ '"+slowPattern+"', ", 100) + "1"),
		"long-statement":      untilTimeout("SELECT count(*) FROM backlog WHERE n IN (" + strings.Repeat("1,", 500_000) + "1)"),
		"regular-expression":  untilTimeout("SELECT count(*) FROM backlog WHERE text ~ '" + slowPattern + "'"),
	},
}

// holdCursors opens 16 cursors that each hold a sort of up to 150 MB. It goes on with smaller ones when the node refuses, so that it
// gets whatever there is.
var holdCursors = overPostgres(func(v *visitor, conn *pgconn.PgConn) (refusal error) {
	for i, rows := 0, 15_000; i < 16; i++ {
		err := postgresError(conn.Exec(v.ctx, fmt.Sprintf(`DECLARE c%d CURSOR WITH HOLD FOR
			SELECT g, repeat('x', 10000) || g FROM generate_series(1, %d) g ORDER BY 1 DESC; MOVE 1 IN c%[1]d`, i, rows)).Close())
		if errors.Is(err, errRefused) {
			refusal, rows = err, rows/4+1
		} else if err != nil {
			return err
		}
	}
	return refusal
})

func untilTimeout(text string) request { return statements("SET statement_timeout = '2s'", text) }

// statements runs each statement, and reads its rows without keeping them.
func statements(texts ...string) request {
	return overPostgres(func(v *visitor, conn *pgconn.PgConn) error {
		for _, text := range texts {
			if err := conn.Exec(v.ctx, text).Close(); err != nil {
				return err
			}
		}
		return nil
	})
}

func overPostgres(use func(*visitor, *pgconn.PgConn) error) request {
	return func(v *visitor) error {
		conn, err := v.connectPostgres()
		if err == nil {
			err = use(v, conn)
		}
		return postgresError(err)
	}
}

func (v *visitor) connectPostgres() (*pgconn.PgConn, error) {
	config, err := pgconn.ParseConfig("postgres://visitor@" + v.node.Postgres() + "/overload?sslmode=disable&application_name=" + v.name)
	if err != nil {
		return nil, err
	}
	config.DialFunc = func(_ context.Context, _, address string) (net.Conn, error) { return v.dial(address) }
	return pgconn.ConnectConfig(v.ctx, config)
}

// isLimitState reports whether a SQLSTATE is of insufficient resources, of an exceeded limit, or of a statement that was cancelled.
func isLimitState(code string) bool {
	return strings.HasPrefix(code, "53") || strings.HasPrefix(code, "54") || code == "57014"
}

func postgresError(err error) error {
	var e *pgconn.PgError
	switch {
	case errors.Is(err, errRefused):
		return err
	case errors.As(err, &e) && isLimitState(e.Code):
		return fmt.Errorf("%w: %w", errRefused, err)
	case errors.As(err, &e) && e.Severity == "FATAL", errors.Is(err, pgconn.ErrConnClosed), errors.Is(err, io.ErrUnexpectedEOF):
		return fmt.Errorf("%w: %w", errDisconnected, err)
	}
	return err
}
