package postgres

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/millstream-io/millstream/cluster/connectors/capture"
	"github.com/millstream-io/millstream/proto/backoff"
)

const (
	queryTimeout    = 2 * time.Minute // for everything but scans and slot creation, which have no timeout
	closeLimit      = time.Second
	maxMessageBytes = 512 << 20
	maxResultBytes  = maxMessageBytes
)

// blank sets everything that pgconn would otherwise take from PG* variables or files. pgconn has no other way to build a
// configuration.
const blank = "host=localhost port=5432 dbname=- user=- password=- passfile='' connect_timeout=0 sslmode=disable sslkey='' sslcert='' " +
	"sslrootcert='' sslpassword='' sslcertmode=allow sslsni=1 sslnegotiation=postgres target_session_attrs=any " +
	"min_protocol_version=3.0 max_protocol_version=3.0 channel_binding=prefer require_auth=''"

func (d *database) connect(ctx context.Context, replication bool) (*pgconn.PgConn, error) {
	c, err := pgconn.ParseConfig(blank)
	if err != nil {
		return nil, errors.New("the client of PostgreSQL cannot start: take PGSERVICE out of the node's environment")
	}
	s := d.task.Config
	c.Host, c.Port, c.Database = s["database.hostname"], uint16(s.Int("database.port")), s["database.dbname"]
	c.User, c.Password, c.DialFunc, c.MaxProtocolMessageBodyLen = s["database.user"], s["database.password"], d.task.Dial, maxMessageBytes
	c.LookupFunc = func(_ context.Context, host string) ([]string, error) { return []string{host}, nil } // Dial has to see the name
	c.BuildFrontend = func(r io.Reader, w io.Writer) *pgproto3.Frontend { return pgproto3.NewFrontend(buffered(r), w) }
	// Values must be written the same way on all connections, whatever the user's or the database's defaults are.
	c.RuntimeParams = map[string]string{
		"application_name": "millstream " + d.slot, "client_encoding": "UTF8", "DateStyle": "ISO", "TimeZone": "UTC",
		"IntervalStyle": "iso_8601", "bytea_output": "hex", "extra_float_digits": "3", "lc_monetary": "C", "search_path": "pg_catalog",
		"standard_conforming_strings": "on", "statement_timeout": "0", "idle_in_transaction_session_timeout": "0", "row_security": "off",
		"default_transaction_isolation": "read committed", "jit": "off",
	}
	if replication {
		c.RuntimeParams["replication"], c.RuntimeParams["wal_sender_timeout"] = "database", "60s"
	} else { // as a parameter, it would hide the database's default from monetaryScale
		delete(c.RuntimeParams, "lc_monetary")
		c.AfterConnect = func(ctx context.Context, conn *pgconn.PgConn) error {
			return conn.Exec(ctx, "SET lc_monetary = 'C'").Close()
		}
	}
	if mode := s["database.sslmode"]; mode != "disable" {
		c.TLSConfig = d.settings.Secure(mode == "verify-ca" || s["tls.ca"] != "", mode == "verify-full")
		if mode == "prefer" && s["tls.ca"] == "" {
			c.Fallbacks = []*pgconn.FallbackConfig{{Host: c.Host, Port: c.Port}}
		}
	}
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	return pgconn.ConnectConfig(ctx, c)
}

// disconnect closes a connection, and waits for the cancellation of a running statement.
func disconnect(conn *pgconn.PgConn) {
	ctx, cancel := context.WithTimeout(context.Background(), closeLimit)
	defer cancel()
	_ = conn.Close(ctx) // nothing is written that could be lost
	select {
	case <-conn.CleanupDone():
	case <-ctx.Done():
	}
}

// resultSet is a result set as text.
type resultSet []capture.Row

// text returns "" for null and for a missing cell.
func (a resultSet) text(row, column int) string {
	if row >= len(a) || column >= len(a[row]) {
		return ""
	}
	return string(a[row][column])
}

func (a resultSet) yes(row, column int) bool { return a.text(row, column) == "t" }

func (a resultSet) number(row, column int) int64 {
	n, _ := strconv.ParseInt(a.text(row, column), 10, 64) // null counts as 0
	return n
}

// ask runs one statement.
func ask(ctx context.Context, conn *pgconn.PgConn, sql string, args ...string) (resultSet, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	return gather(conn.ExecParams(ctx, sql, parameters(args), nil, nil, nil))
}

func parameters(args []string) (values [][]byte) {
	for _, arg := range args {
		values = append(values, []byte(arg))
	}
	return values
}

// command runs statements by the simple protocol, the only one of a replication connection, and returns the rows of the last.
func command(ctx context.Context, conn *pgconn.PgConn, sql string) (rows resultSet, err error) {
	results := conn.Exec(ctx, sql)
	for results.NextResult() {
		if rows, err = gather(results.ResultReader()); err != nil {
			return nil, err
		}
	}
	return rows, results.Close()
}

func gather(r *pgconn.ResultReader) (rows resultSet, err error) {
	for size := 0; r.NextRow(); {
		row := make(capture.Row, len(r.Values()))
		for i, v := range r.Values() {
			if size += 24 + len(v); v != nil {
				row[i] = append([]byte{}, v...)
			}
		}
		if size += 24; size > maxResultBytes {
			return nil, fmt.Errorf("a result set has more than %d bytes", maxResultBytes)
		}
		rows = append(rows, row)
	}
	_, err = r.Close()
	return rows, err
}

// query runs a statement on the connection that all goroutines share.
func (d *database) query(ctx context.Context, sql string, args ...string) (resultSet, error) {
	d.asking.Lock()
	defer d.asking.Unlock()
	return ask(ctx, d.control, sql, args...)
}

// whenFree retries for some seconds while the slot is in use, since the server takes a moment to notice that a connection has
// ended.
func whenFree(ctx context.Context, try func() error) error {
	const retries = 10 // about five seconds in all
	policy := backoff.Policy{Min: 5 * time.Millisecond, Max: 5 * time.Second}
	for attempt := 0; ; attempt++ {
		if err := try(); code(err) != objectInUse || attempt == retries {
			return err
		}
		if err := policy.Wait(ctx, attempt); err != nil {
			return err
		}
	}
}

func quote(name string) string { return capture.Quote(name, `"`) }

func qualified(n capture.Name) string { return quote(n.Space) + "." + quote(n.Table) }

func formatLSN(at uint64) string { return fmt.Sprintf("%X/%X", at>>32, uint32(at)) }

func parseLSN(text string) (uint64, error) {
	high, low, _ := strings.Cut(text, "/")
	h, errHigh := strconv.ParseUint(high, 16, 32)
	l, errLow := strconv.ParseUint(low, 16, 32)
	if errHigh != nil || errLow != nil {
		return 0, fmt.Errorf("%.40q is no position in the log", text)
	}
	return h<<32 | l, nil
}
