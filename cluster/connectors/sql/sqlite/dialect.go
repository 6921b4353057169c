package sqlite

import (
	"context"
	standard "database/sql"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	driver "modernc.org/sqlite"
	lib "modernc.org/sqlite/lib"

	"github.com/millstream-io/millstream/cluster/connectors/sql"
	"github.com/millstream-io/millstream/topology/connect"
)

// rowBytes bounds a value and a row, including those that a query computes, since SQLite runs in the node's memory.
const rowBytes = 64 << 20

// Dialect returns the dialect of SQLite, for URLs of the form sqlite:FILE.
func Dialect() sql.Dialect {
	return sql.Dialect{
		Schemes: []string{"sqlite", "sqlite3"}, Open: open,
		Quote: "`", Fold: true, NameBytes: 1024, // in double quotes, an unknown column name would be a string
		Tables:    `SELECT '', name FROM sqlite_schema WHERE type = 'table' AND name NOT GLOB 'sqlite_*' ORDER BY 2`,
		Key:       `SELECT name FROM pragma_table_info(?2, NULLIF(?1, '')) WHERE pk > 0 ORDER BY pk`,
		Generated: `SELECT name FROM pragma_table_xinfo(?2, NULLIF(?1, '')) WHERE hidden > 1`,
		Now:       `strftime('%Y-%m-%d %H:%M:%f', 'now')`,
		// A time may be text of several forms, a Julian day, or seconds or milliseconds since 1970.
		Instant: `strftime('%Y-%m-%d %H:%M:%f', iif(typeof({}) = 'integer' AND {} > 253402300799, {} / 1000.0, {}), 'auto')`,
		Begin:   "BEGIN IMMEDIATE", Values: " VALUES ", Excluded: "excluded.{}", Conflict: " ON CONFLICT ({}) DO UPDATE SET ",
		Traits: `SELECT 'own' FROM sqlite_schema WHERE ?1 IS NOT NULL AND name = ?2 COLLATE NOCASE AND instr(sql, '/* ` + sql.OwnTable + ` */')`,
		RowID:  "rowid", Same: func(column, _ string, _ sql.Column) (before, after string) { return column + " IS ", " COLLATE BINARY" },
	}
}

type conn struct{ *sql.Standard }

func open(ctx context.Context, t connect.Task, a sql.Address, writing bool) (sql.Conn, error) {
	root, err := t.Files()
	if err != nil {
		return nil, errors.New(err.Error()) // must not be mistaken for a missing database
	}
	defer func() { _ = root.Close() }()
	path, exists, err := resolve(root, a.File, writing)
	if err != nil {
		return nil, err
	}
	options := url.Values{"mode": {"ro"}, "_defensive": {"1"}, "_pragma": {"busy_timeout(5000)", "trusted_schema(0)"}}
	if writing {
		options.Set("mode", "rwc")
	}
	if !exists {
		options.Add("_pragma", "journal_mode(WAL)") // others can read meanwhile
	}
	uri := url.URL{Scheme: "file", Path: "/" + strings.TrimPrefix(filepath.ToSlash(path), "/"), RawQuery: options.Encode()}
	connector, err := driver.NewConnector(uri.String())
	if err != nil {
		return nil, err
	}
	var c conn
	if c.Standard, err = sql.OpenStandard(ctx, connector, column, explain); err != nil {
		return nil, err
	}
	if err := c.confine(); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// resolve returns the path of a file below root, with links resolved. It does not open the file, since closing it would drop the
// locks that other connections of this process hold on it.
func resolve(root *os.Root, name string, create bool) (path string, exists bool, err error) {
	known, rest := name, ""
	if _, err := root.Lstat(name); errors.Is(err, fs.ErrNotExist) && create {
		known, rest = filepath.Dir(name), filepath.Base(name)
		if err := root.MkdirAll(known, 0o755); err != nil {
			return "", false, err
		}
	}
	info, err := root.Stat(known)
	if err != nil {
		return "", false, err
	} else if rest == "" && !info.Mode().IsRegular() {
		return "", false, errors.New("it is no plain file")
	}
	if path, err = filepath.EvalSymlinks(filepath.Join(root.Name(), known)); err == nil {
		path, err = filepath.Abs(path)
	}
	if found, missing := os.Lstat(path); err != nil || missing != nil || !os.SameFile(info, found) {
		return "", false, errors.New("it was moved while it was opened")
	}
	return filepath.Join(path, rest), rest == "", nil
}

// readOnlyPragmas lists the read-only pragmas.
var readOnlyPragmas = map[string]bool{"table_info": true, "table_xinfo": true, "quick_check": true}

// confine rejects statements that reach other files: ATTACH, which VACUUM INTO also uses, and all other pragmas.
func (c conn) confine() error {
	if _, err := driver.Limit(c.Conn, lib.SQLITE_LIMIT_LENGTH, rowBytes); err != nil {
		return err
	}
	return c.Conn.Raw(func(raw any) error {
		r, ok := raw.(driver.AuthorizerRegisterer)
		if !ok {
			return errors.New("the driver of SQLite cannot be confined")
		}
		return r.RegisterAuthorizer(func(action driver.AuthorizerActionCode, name, _, _, _ string) driver.AuthorizerReturnCode {
			if action == driver.AuthAttach || action == driver.AuthPragma && !readOnlyPragmas[name] {
				return driver.AuthorizerDeny
			}
			return driver.AuthorizerOK
		})
	})
}

// types has TEXT for decimals and JSON, since SQLite would make floats of numbers in a column of another name.
var types = map[sql.Kind]string{
	sql.Text: "TEXT", sql.Bool: "BOOLEAN", sql.Int16: "INTEGER", sql.Int32: "INTEGER", sql.Int64: "INTEGER", sql.Float32: "REAL",
	sql.Float64: "REAL", sql.Decimal: "TEXT", sql.Bytes: "BLOB", sql.Date: "DATE", sql.Time: "TIME", sql.Timestamp: "TIMESTAMP",
	sql.Zoned: "TIMESTAMP", sql.JSON: "TEXT", sql.UUID: "TEXT", sql.Any: "REAL",
}

func (conn) Type(c sql.Column, _ int) string {
	if c.Array {
		return "TEXT"
	}
	return types[c.Kind]
}

// kinds are matched against the declared type in this order; the first ones follow SQLite's affinity rules.
var kinds = []struct {
	part string
	kind sql.Kind
}{
	{"INT", sql.Int64}, {"CHAR", sql.Text}, {"CLOB", sql.Text}, {"TEXT", sql.Text}, {"BLOB", sql.Bytes}, {"REAL", sql.Float64},
	{"FLOA", sql.Float64}, {"DOUB", sql.Float64}, {"BOOL", sql.Bool}, {"DATETIME", sql.Timestamp}, {"TIMESTAMP", sql.Timestamp},
	{"DATE", sql.Date}, {"TIME", sql.Time},
}

func column(t *standard.ColumnType) sql.Column {
	for _, k := range kinds {
		if strings.Contains(strings.ToUpper(t.DatabaseTypeName()), k.part) {
			return sql.Column{Name: t.Name(), Kind: k.kind}
		}
	}
	return sql.Column{Name: t.Name(), Kind: sql.Any}
}

// explain keeps SQLite's messages, which name columns and reveal no values.
func explain(err error) error {
	e, ok := errors.AsType[*driver.Error](err)
	if !ok {
		return err
	}
	switch code := e.Code() & 0xff; {
	case e.Code() == lib.SQLITE_CONSTRAINT_UNIQUE, e.Code() == lib.SQLITE_CONSTRAINT_PRIMARYKEY:
		return sql.Constraint(err)
	case code == lib.SQLITE_CONSTRAINT, code == lib.SQLITE_MISMATCH, code == lib.SQLITE_TOOBIG:
		return connect.Unfit(err)
	case code == lib.SQLITE_ERROR && strings.Contains(e.Error(), "no such table: "):
		return fmt.Errorf("%w: %v", sql.ErrNoTable, err)
	}
	return err
}
