package servers

import (
	"context"
	"database/sql"
	"path/filepath"
	"testing"

	"github.com/go-sql-driver/mysql"
)

// MariaDB is a new database on a server with binlog_format=ROW, binlog_row_metadata=FULL and without fsync.
func MariaDB(t testing.TB) *Database {
	t.Helper()
	return Shared("mariadb", func() *Database { return newMariaDB(t) }).fresh(t, " CHARACTER SET utf8mb4")
}

func newMariaDB(t testing.TB) *Database {
	t.Helper()
	install, mariadbd := Find(t, "mariadb-install-db"), Find(t, "mariadbd")
	d := &Database{Server: New(t), User: "admin", scheme: "mysql"}
	options := "--defaults-file=" + d.Write(t, "my.cnf", `[mysqld]
datadir=`+filepath.Join(d.Dir, "data")+`
tmpdir=`+d.Dir+`
socket=socket
bind-address=127.0.0.1
port=`+d.Port+`
skip-name-resolve
debug-no-sync
innodb-log-file-size=16M
innodb-buffer-pool-size=64M
innodb-flush-method=nosync
innodb-flush-log-at-trx-commit=2
innodb-use-native-aio=0
max-allowed-packet=64M
`)
	d.Run(t, install, options, "--skip-test-db", "--skip-name-resolve")
	return d.likeMySQL(t, mariadbd, options)
}

// MySQL is MariaDB on the server that .ci/install takes from conda-forge.
func MySQL(t testing.TB) *Database {
	t.Helper()
	return Shared("mysql", func() *Database { return newMySQL(t) }).fresh(t, " CHARACTER SET utf8mb4")
}

func newMySQL(t testing.TB) *Database {
	t.Helper()
	mysqld := resolved(t, Find(t, "mysql-server"))
	d := &Database{Server: New(t), User: "admin", scheme: "mysql"}
	options := "--defaults-file=" + d.Write(t, "my.cnf", `[mysqld]
datadir=`+filepath.Join(d.Dir, "data")+`
tmpdir=`+d.Dir+`
socket=socket
bind-address=127.0.0.1
port=`+d.Port+`
loose-mysqlx=0
skip-name-resolve
performance-schema=0
sync-binlog=0
innodb-redo-log-capacity=32M
innodb-buffer-pool-size=64M
innodb-flush-method=nosync
innodb-flush-log-at-trx-commit=2
innodb-doublewrite=0
innodb-use-native-aio=0
`)
	d.Run(t, mysqld, options, "--initialize-insecure")
	return d.likeMySQL(t, mysqld, options)
}

// likeMySQL sets how to start and connect to a server whose data directory is initialized.
func (d *Database) likeMySQL(t testing.TB, server, options string) *Database {
	t.Helper()
	users := d.Write(t, "users.sql", "SET sql_log_bin=0;\nCREATE USER IF NOT EXISTS admin IDENTIFIED BY '"+DatabasePassword+"';\n"+
		"GRANT ALL ON *.* TO admin WITH GRANT OPTION;\n")
	d.connect = func(database string) (*Session, error) {
		c := mysql.NewConfig()
		c.User, c.Passwd, c.Net, c.Addr, c.DBName = d.User, DatabasePassword, "tcp", d.Address, database
		c.MultiStatements, c.Logger, c.Timeout = true, &mysql.NopLogger{}, StartLimit
		return mysqlSession(c)
	}
	d.secured = []string{"--ssl-cert=" + filepath.Join(d.Dir, "server.pem"), "--ssl-key=" + filepath.Join(d.Dir, "server.key")}
	d.start = func(t testing.TB, more ...string) {
		t.Helper()
		d.Start(t, d.answers, server, append([]string{options, "--init-file=" + users, "--server-id=1", "--log-bin=binlog",
			"--binlog-format=ROW", "--binlog-row-metadata=FULL"}, more...)...)
	}
	return d
}

func mysqlSession(c *mysql.Config) (*Session, error) {
	connector, err := mysql.NewConnector(c)
	if err != nil {
		return nil, err
	}
	db := sql.OpenDB(connector)
	conn, err := db.Conn(context.Background())
	if err != nil {
		_ = db.Close()
		return nil, err
	}
	try := func(text string) ([][]string, error) {
		rows, err := conn.QueryContext(context.Background(), text)
		if err != nil {
			return nil, err
		}
		defer func() { _ = rows.Close() }()
		return readRows(rows)
	}
	return &Session{Try: try, Close: func() { _, _ = conn.Close(), db.Close() }}, nil
}

func readRows(rows *sql.Rows) (all [][]string, err error) {
	for more := true; more; more = rows.NextResultSet() {
		for rows.Next() {
			names, _ := rows.Columns() // Scan has the same error
			values, places := make([][]byte, len(names)), make([]any, len(names))
			for i := range values {
				places[i] = &values[i]
			}
			if err := rows.Scan(places...); err != nil {
				return nil, err
			}
			all = append(all, texts(values))
		}
	}
	return all, rows.Err()
}
