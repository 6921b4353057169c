package postgresql

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/millstream-io/millstream/cluster/connectors/sql"
	"github.com/millstream-io/millstream/topology/connect"
)

const (
	messageBytes = 256 << 20
	closeLimit   = 2 * time.Second
)

// neutral sets everything that the library would otherwise take from the environment or a file.
const neutral = "host=host port=5432 user=user password=password dbname=database sslmode=disable sslcertmode=allow sslrootcert='' " +
	"sslcert='' sslkey='' sslnegotiation=postgres connect_timeout=0 target_session_attrs=any min_protocol_version=3.0 " +
	"max_protocol_version=3.0 channel_binding=prefer require_auth=''"

// settings make the text of values the same on every server. They last for one transaction, because a connection pooler shares
// the session with other clients.
const settings = "SET LOCAL intervalstyle = iso_8601; SET LOCAL extra_float_digits = 3; SET LOCAL bytea_output = hex"

// writingSettings time out the transaction of a frozen or disconnected node, and defer constraints until all rows of a batch are
// written. Without array_nulls, NULL in an array would be text.
const writingSettings = "SET LOCAL idle_in_transaction_session_timeout = '1min'; SET CONSTRAINTS ALL DEFERRED; " +
	"SET LOCAL array_nulls = on"

// begin is the statement for which Exec runs conn.begin.
const begin = "BEGIN"

type conn struct {
	pg       *pgconn.PgConn
	begin    string            // begins a transaction with its settings
	elements map[uint32]uint32 // the element type of each array type
}

func open(ctx context.Context, t connect.Task, a sql.Address, writing bool) (sql.Conn, error) {
	config, err := pgconn.ParseConfig(neutral)
	if err != nil {
		return nil, errors.New("the node's environment has a PGSERVICE that cannot be read: start the node without it")
	}
	host, port, _ := net.SplitHostPort(a.Server)
	number, _ := strconv.ParseUint(port, 10, 16)
	config.Host, config.Port, config.User, config.Password, config.Database = host, uint16(number), a.User, a.Password, a.Database
	config.TLSConfig = a.TLS
	if a.Plain {
		config.Fallbacks = []*pgconn.FallbackConfig{{Host: host, Port: config.Port}}
	}
	config.LookupFunc = func(context.Context, string) ([]string, error) { return []string{host}, nil } // Dial has to see the name
	config.DialFunc = func(ctx context.Context, _, _ string) (net.Conn, error) { return t.Dial(ctx, "tcp", a.Server) }
	config.MaxProtocolMessageBodyLen = messageBytes
	config.RuntimeParams = map[string]string{
		"application_name": "millstream", "client_encoding": "UTF8", "timezone": "UTC", "datestyle": "ISO",
	}
	c := &conn{begin: "BEGIN READ ONLY; " + settings, elements: map[uint32]uint32{}}
	if writing {
		c.begin = "BEGIN; " + settings + "; " + writingSettings
	}
	if a.Schema != "" {
		c.begin += fmt.Sprintf("; SELECT set_config('search_path', convert_from(decode('%x', 'hex'), 'UTF8'), true)", a.Schema)
	}
	if c.pg, err = pgconn.ConnectConfig(ctx, config); err != nil {
		return nil, err
	}
	if err := c.prepare(ctx); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

func (c *conn) prepare(ctx context.Context) error {
	arrays := c.run(ctx, "SELECT typarray, oid FROM pg_type WHERE typarray <> 0 AND typtype <> 'c'", nil)
	for arrays.NextRow() && len(arrays.Values()) == 2 && len(c.elements) < 1<<20 {
		array, _ := strconv.ParseUint(string(arrays.Values()[0]), 10, 32)
		element, _ := strconv.ParseUint(string(arrays.Values()[1]), 10, 32)
		c.elements[uint32(array)] = uint32(element)
	}
	_, err := arrays.Close()
	return err
}

// run lets the server infer the types of the arguments from their columns.
func (c *conn) run(ctx context.Context, statement string, args []any) *pgconn.ResultReader {
	texts := make([][]byte, len(args))
	for i, arg := range args {
		switch arg := arg.(type) {
		case nil:
		case string:
			texts[i] = []byte(arg)
		case int64:
			texts[i] = strconv.AppendInt(nil, arg, 10)
		case []byte:
			texts[i] = hex.AppendEncode([]byte(`\x`), arg)
		default:
			texts[i] = fmt.Append(nil, arg)
		}
	}
	return c.pg.ExecParams(ctx, statement, texts, nil, nil, nil)
}

// enter begins a transaction unless one is open. leave ends the transaction that enter began, and rolls back after an error.
func (c *conn) enter(ctx context.Context) (leave func() error, err error) {
	if c.pg.TxStatus() != 'I' {
		return func() error { return nil }, nil
	}
	return func() error { return explain(c.pg.Exec(ctx, "COMMIT").Close()) }, c.pg.Exec(ctx, c.begin).Close()
}

func (c *conn) Exec(ctx context.Context, statement string, args ...any) (int64, error) {
	leave, err := c.enter(ctx)
	if err != nil || statement == begin {
		return 0, err
	}
	tag, err := c.run(ctx, statement, args).Close()
	return tag.RowsAffected(), cmp.Or(explain(err), leave()) // leave must follow a failure too
}

func (c *conn) Query(ctx context.Context, statement string, args ...any) (sql.Rows, error) {
	leave, err := c.enter(ctx)
	if err != nil {
		return nil, err
	}
	r := &rows{result: c.run(ctx, statement, args), leave: leave}
	for _, f := range r.result.FieldDescriptions() {
		r.columns = append(r.columns, c.column(f))
	}
	if r.columns == nil {
		if _, err := r.result.Close(); err != nil {
			r.Close()
			return nil, explain(err)
		}
	}
	return r, nil
}

func (c *conn) Close() error {
	ctx, stop := context.WithTimeout(context.Background(), closeLimit)
	defer stop()
	err := c.pg.Close(ctx)
	select {
	case <-c.pg.CleanupDone(): // of a statement that was interrupted
	case <-ctx.Done():
		_ = c.pg.Conn().Close()
	}
	return err
}

type rows struct {
	result  *pgconn.ResultReader
	columns []sql.Column
	leave   func() error
}

func (r *rows) Columns() []sql.Column { return r.columns }

func (r *rows) Next() (row []any, err error) {
	if !r.result.NextRow() {
		_, err := r.result.Close()
		return nil, explain(err)
	}
	values := r.result.Values()
	if len(values) != len(r.columns) {
		return nil, errors.New("the server has sent a row with other columns than it has announced")
	}
	row = make([]any, len(values))
	for i, v := range values {
		if c := r.columns[i]; v != nil && c.Kind == sql.Bytes && !c.Array {
			if row[i], err = hex.AppendDecode([]byte{}, bytes.TrimPrefix(v, []byte(`\x`))); err != nil {
				return nil, errors.New("the server has sent bytes that are not in hexadecimal")
			}
		} else if v != nil {
			row[i] = string(v)
		}
	}
	return row, nil
}

func (r *rows) Close() {
	_, _ = r.result.Close() // Next has reported its error
	_ = r.leave()           // nothing was written, and the next statement learns of a broken connection
}
