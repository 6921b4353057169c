package mysql

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/go-mysql-org/go-mysql/client"
	protocol "github.com/go-mysql-org/go-mysql/mysql"

	"github.com/millstream-io/millstream/cluster/connectors/capture"
)

const (
	queryTimeout   = 2 * time.Minute // for everything but scans, which have no timeout
	maxPacketBytes = 1<<30 + 1<<20   // the server's own limit, and a header
	maxResultBytes = 256 << 20
)

// session makes the format of values independent of the server's defaults, and tolerates backpressure from the topics for a day.
const session = "SET NAMES utf8mb4, character_set_results = NULL, time_zone = '+00:00', sql_mode = '', autocommit = 1, " +
	"sql_select_limit = 18446744073709551615, sql_big_selects = 1, max_sort_length = 8192, lock_wait_timeout = 10, " +
	"net_write_timeout = 86400, wait_timeout = 2000000"

// connection is closed when its context ends, since the library takes no context.
type connection struct {
	*client.Conn

	raw     net.Conn
	unwatch func() bool
}

func (d *database) connect(ctx context.Context) (*connection, error) {
	mode, ca := d.task.Config["database.ssl.mode"], d.task.Config["tls.ca"] != ""
	if mode == "disabled" {
		return d.connectWith(ctx, nil)
	}
	c, err := d.connectWith(ctx, d.settings.Secure(mode == "verify_ca" || ca, mode == "verify_identity"))
	if err != nil && mode == "preferred" && !ca && strings.Contains(err.Error(), "does not support TLS") { // the library has no value for it
		return d.connectWith(ctx, nil)
	}
	return c, err
}

func (d *database) connectWith(ctx context.Context, secure *tls.Config) (c *connection, err error) {
	s := d.task.Config
	address := net.JoinHostPort(s["database.hostname"], s["database.port"])
	dialing, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	c = &connection{}
	if c.raw, err = d.task.Dial(dialing, "tcp", address); err != nil {
		return nil, err
	}
	c.unwatch = context.AfterFunc(ctx, func() { _ = c.raw.Close() })
	c.within(queryTimeout)
	c.Conn, err = client.ConnectWithDialer(ctx, "tcp", address, s["database.user"], s["database.password"], "",
		func(context.Context, string, string) (net.Conn, error) { return c.raw, nil },
		func(c *client.Conn) error { c.SetTLSConfig(secure); return nil })
	if err == nil {
		c.MaxAllowedPacket = maxPacketBytes
		_, err = c.ask(session)
	}
	if err != nil {
		c.close()
		return nil, fmt.Errorf("connect to %s: %w", address, err)
	}
	return c, nil
}

// within sets the timeout of the following calls; 0 removes it.
func (c *connection) within(limit time.Duration) {
	var deadline time.Time
	if limit > 0 {
		deadline = time.Now().Add(limit)
	}
	_ = c.raw.SetDeadline(deadline) // it fails only on a closed connection, and so will the next call
}

func (c *connection) close() {
	c.unwatch()
	_ = c.raw.Close() // nothing is written that could be lost
}

// each runs a statement and passes its rows to use as they arrive. After an error from use, the connection is unusable.
func (c *connection) each(sql string, use func(capture.Row) error) error {
	var row capture.Row
	var text []byte
	var refused error
	err := c.ExecuteSelectStreaming(sql, &protocol.Result{}, func(values []protocol.FieldValue) error {
		row, text = row[:0], text[:0]
		for i := range values {
			v, from := &values[i], len(text)
			switch v.Type {
			case protocol.FieldValueTypeNull:
				row = append(row, nil)
				continue
			case protocol.FieldValueTypeString:
				row = append(row, present(v.AsString()))
				continue
			case protocol.FieldValueTypeUnsigned:
				text = strconv.AppendUint(text, v.AsUint64(), 10)
			case protocol.FieldValueTypeSigned:
				text = strconv.AppendInt(text, v.AsInt64(), 10)
			default:
				text = strconv.AppendFloat(text, v.AsFloat64(), 'g', -1, 64)
			}
			row = append(row, text[from:])
		}
		refused = use(row)
		return refused
	}, nil)
	if refused != nil {
		return refused
	}
	return err
}

// present returns a non-nil value, since nil means null.
func present(b []byte) []byte {
	if b == nil {
		return []byte{}
	}
	return b
}

// resultSet is a result set as text; null is "".
type resultSet [][]string

func (a resultSet) text(row, column int) string {
	if row >= len(a) || column >= len(a[row]) {
		return ""
	}
	return a[row][column]
}

func (a resultSet) number(row, column int) int {
	n, _ := strconv.Atoi(a.text(row, column)) // null counts as 0
	return n
}

// ask runs statements one after the other, and returns the rows of the last.
func (c *connection) ask(statements ...string) (rows resultSet, err error) {
	for _, sql := range statements {
		c.within(queryTimeout)
		size := 0
		rows = nil
		err = c.each(sql, func(row capture.Row) error {
			texts := make([]string, len(row))
			for i, v := range row {
				texts[i], size = string(v), size+16+len(v)
			}
			if rows, size = append(rows, texts), size+24; size > maxResultBytes {
				return fmt.Errorf("a result set has more than %d bytes", maxResultBytes)
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return rows, nil
}

// event reads the next event of a binlog dump. A live server sends at least heartbeats.
func (c *connection) event() ([]byte, error) {
	c.within(queryTimeout)
	packet, err := c.ReadPacket()
	switch {
	case err != nil:
		return nil, err
	case bytes.HasPrefix(packet, []byte{protocol.OK_HEADER}):
		return packet[1:], nil
	case bytes.HasPrefix(packet, []byte{protocol.ERR_HEADER}):
		return nil, c.HandleErrorPacket(packet)
	}
	return nil, errors.New("the server has ended the replication")
}

func quote(name string) string { return capture.Quote(name, "`") }

func qualified(n capture.Name) string { return quote(n.Space) + "." + quote(n.Table) }

// literal encodes any text as an SQL literal that needs no escaping.
func literal(charset string, text []byte) string {
	return "_" + charset + " X'" + hex.EncodeToString(text) + "'"
}
