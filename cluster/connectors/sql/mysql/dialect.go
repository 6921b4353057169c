package mysql

import (
	"cmp"
	"context"
	standard "database/sql"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"

	driver "github.com/go-sql-driver/mysql"

	"github.com/millstream-io/millstream/cluster/connectors/sql"
	"github.com/millstream-io/millstream/topology/connect"
)

// Dialect returns the dialect of MySQL and MariaDB, for URLs that start with mysql: or mariadb:.
func Dialect() sql.Dialect {
	return sql.Dialect{
		Schemes: []string{"mysql", "mariadb"}, Port: "3306", Open: open,
		Quote: "`", Fold: true, NameBytes: 256, // 64 characters, which the server checks
		Tables: `SELECT table_schema, table_name FROM information_schema.tables
			WHERE table_schema = DATABASE() AND table_type IN ('BASE TABLE', 'SYSTEM VERSIONED') ORDER BY 2`,
		Key: `SELECT column_name FROM information_schema.statistics
			WHERE table_schema = COALESCE(NULLIF(?, ''), DATABASE()) AND table_name = ? AND index_name = 'PRIMARY' ORDER BY seq_in_index`,
		Generated: `SELECT column_name FROM information_schema.columns
			WHERE table_schema = COALESCE(NULLIF(?, ''), DATABASE()) AND table_name = ? AND generation_expression <> ''`,
		Now: "UTC_TIMESTAMP(6)", Instant: "{}", Begin: "BEGIN", Values: " VALUES ",
		Excluded: "VALUES({})", Conflict: " ON DUPLICATE KEY UPDATE ",
		TableOptions: " ENGINE = InnoDB DEFAULT CHARSET = utf8mb4 COMMENT = '" + sql.OwnTable + "'",
		// MariaDB's JSON is text with a check constraint that is named like its column.
		Declared: named + `SELECT c.column_name, c.column_type, IF(c.data_type LIKE '%char', c.character_maximum_length, NULL),
			c.datetime_precision, IF(c.data_type = 'longtext' AND EXISTS (SELECT 1 FROM information_schema.check_constraints k
				WHERE k.constraint_schema = t.s /*M! AND k.table_name = t.n */
				AND k.check_clause = CONCAT('json_valid(', CHAR(96), c.column_name, CHAR(96), ')')), 'json', '')
			FROM t JOIN information_schema.columns c ON c.table_schema = t.s AND c.table_name = t.n`,
		Traits: named + `SELECT 'own' FROM t JOIN information_schema.tables ON table_schema = t.s AND table_name = t.n
				WHERE table_comment = '` + sql.OwnTable + `'
			UNION SELECT 'linked' FROM t JOIN information_schema.referential_constraints
				ON constraint_schema = t.s AND table_name = t.n OR unique_constraint_schema = t.s AND referenced_table_name = t.n
			UNION SELECT 'cascades' FROM t JOIN information_schema.referential_constraints
				ON unique_constraint_schema = t.s AND referenced_table_name = t.n WHERE delete_rule NOT IN ('RESTRICT', 'NO ACTION')
			UNION SELECT 'no upsert' FROM t JOIN information_schema.statistics ON table_schema = t.s AND table_name = t.n
				WHERE non_unique = 0 AND index_name <> 'PRIMARY'`,
		DropKey: named + `SELECT 'DROP PRIMARY KEY' UNION ALL SELECT CONCAT('MODIFY ', CHAR(96),
			REPLACE(column_name, CHAR(96), CHAR(96, 96)), CHAR(96), ' ', column_type, COALESCE(CONCAT(' COLLATE ', collation_name), ''), ' NULL')
			FROM t JOIN information_schema.columns ON table_schema = t.s AND table_name = t.n WHERE column_key = 'PRI'`,
		Widen: "MODIFY {}", ZeroDates: true, Same: same,
	}
}

// named defines the table t from the two parameters.
const named = "WITH t AS (SELECT COALESCE(NULLIF(?, ''), DATABASE()) AS s, ? AS n) "

// same compares text by its bytes, whatever its collation.
func same(column, typeName string, c sql.Column) (before, after string) {
	switch {
	case typeName == "json":
		return column + " <=> CAST(", " AS JSON)"
	case c.Kind == sql.JSON:
		return "JSON_NORMALIZE(" + column + ") <=> JSON_NORMALIZE(", ")"
	case c.Kind == sql.Text:
		return "CAST(CONVERT(" + column + " USING utf8mb4) AS BINARY) <=> CAST(", " AS BINARY)"
	case strings.HasPrefix(typeName, "bit"):
		return column + " + 0 <=> CONV(HEX(", "), 16, 10)"
	case c.Kind == sql.Bytes:
		return "HEX(" + column + ") <=> HEX(", ")"
	case c.Kind == sql.Decimal:
		return column + " <=> CAST(", fmt.Sprintf(" AS DECIMAL(%d, %d))", c.Precision, c.Scale)
	}
	return column + " <=> ", ""
}

type conn struct {
	*sql.Standard

	exact string // the collation that compares text byte by byte
}

func open(ctx context.Context, t connect.Task, a sql.Address, writing bool) (sql.Conn, error) {
	config := driver.NewConfig()
	config.Net, config.Addr, config.User, config.Passwd, config.DBName = "tcp", a.Server, a.User, a.Password, a.Database
	config.TLS, config.AllowFallbackToPlaintext, config.ClientFoundRows, config.Logger = a.TLS, a.Plain, true, &driver.NopLogger{}
	config.DialFunc = func(ctx context.Context, _, _ string) (net.Conn, error) { return t.Dial(ctx, "tcp", a.Server) }
	connector, err := driver.NewConnector(config)
	if err != nil {
		return nil, err
	}
	c := &conn{exact: "utf8mb4_0900_bin"}
	if c.Standard, err = sql.OpenStandard(ctx, connector, column, explain); err != nil {
		return nil, err
	}
	if err := c.prepare(ctx, writing); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

func (c *conn) prepare(ctx context.Context, writing bool) error {
	var version string
	if err := c.Conn.QueryRowContext(ctx, "SELECT VERSION()").Scan(&version); err != nil {
		return err
	}
	// A result set may stay open for as long as backpressure from the topics lasts.
	statements := []string{"SET NAMES utf8mb4", "SET time_zone = '+00:00', autocommit = 1, net_write_timeout = 3600"}
	if writing {
		// Without gap locks, tasks that write different rows do not wait for each other.
		statements = append(statements, "SET sql_mode = 'STRICT_ALL_TABLES,NO_AUTO_VALUE_ON_ZERO,NO_ENGINE_SUBSTITUTION'",
			"SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED")
	} else {
		statements = append(statements, "SET SESSION TRANSACTION READ ONLY")
	}
	if strings.Contains(version, "MariaDB") {
		c.exact, statements = "utf8mb4_nopad_bin", append(statements, "SET idle_transaction_timeout = 60")
	} else if strings.HasPrefix(version, "5.") {
		c.exact = "utf8mb4_bin"
	}
	for _, statement := range statements {
		if _, err := c.Exec(ctx, statement); err != nil {
			return err
		}
	}
	return nil
}

var types = map[sql.Kind]string{
	sql.Text: "LONGTEXT", sql.Bool: "BOOLEAN", sql.Int16: "SMALLINT", sql.Int32: "INT", sql.Int64: "BIGINT", sql.Float32: "FLOAT",
	sql.Float64: "DOUBLE", sql.Bytes: "LONGBLOB", sql.Date: "DATE", sql.Time: "TIME(6)", sql.Timestamp: "DATETIME(6)",
	sql.Zoned: "DATETIME(6)", sql.JSON: "JSON", sql.UUID: "CHAR(36)", sql.Any: "DOUBLE",
}

// keyLetters is the number of characters that fit into an InnoDB key, with space left for some numbers.
const keyLetters = 750

func (c *conn) Type(column sql.Column, keys int) string {
	if column.Array {
		column.Kind = sql.JSON
	}
	switch kind := column.Kind; {
	case keys > 0 && (kind == sql.Text || kind == sql.JSON):
		return fmt.Sprintf("VARCHAR(%d) CHARACTER SET utf8mb4 COLLATE %s", keyLetters/keys, c.exact)
	case keys > 0 && kind == sql.Bytes:
		return fmt.Sprintf("VARBINARY(%d)", keyLetters/keys)
	case kind != sql.Decimal:
		return types[kind]
	case column.Scale < 0 || column.Scale > 30 || column.Precision > 65:
		column.Kind = sql.Text // keeps all digits
		return c.Type(column, keys)
	case column.Precision <= 0:
		return "DECIMAL(65, 30)"
	}
	return fmt.Sprintf("DECIMAL(%d, %d)", max(column.Precision, column.Scale), column.Scale)
}

var kinds = map[string]sql.Kind{
	"TINYINT": sql.Int16, "UNSIGNED TINYINT": sql.Int16, "SMALLINT": sql.Int16, "UNSIGNED SMALLINT": sql.Int32, "MEDIUMINT": sql.Int32,
	"UNSIGNED MEDIUMINT": sql.Int32, "INT": sql.Int32, "YEAR": sql.Int32, "UNSIGNED INT": sql.Int64, "BIGINT": sql.Int64,
	"FLOAT": sql.Float32, "DOUBLE": sql.Float64, "DATE": sql.Date, "TIME": sql.Time, "DATETIME": sql.Timestamp, "TIMESTAMP": sql.Zoned,
	"JSON": sql.JSON, "BIT": sql.Bytes, "BINARY": sql.Bytes, "VARBINARY": sql.Bytes, "TINYBLOB": sql.Bytes, "BLOB": sql.Bytes,
	"MEDIUMBLOB": sql.Bytes, "LONGBLOB": sql.Bytes, "GEOMETRY": sql.Bytes, "VECTOR": sql.Bytes,
}

func column(t *standard.ColumnType) sql.Column {
	switch t.DatabaseTypeName() {
	case "DECIMAL":
		precision, scale, _ := t.DecimalSize()
		return sql.Column{Name: t.Name(), Kind: sql.Decimal, Precision: int(precision), Scale: int(scale)}
	case "UNSIGNED BIGINT":
		return sql.Column{Name: t.Name(), Kind: sql.Decimal, Precision: 20}
	}
	return sql.Column{Name: t.Name(), Kind: kinds[t.DatabaseTypeName()]}
}

const (
	noTable     = 1146
	noPartition = 1526
	misfit      = "a value does not fit its column"
	badName     = "the database does not take the name of a table or a column"
	tooLarge    = "the row, its key or its table is too large"
	broken      = "the row breaks a constraint"
	foreign     = "text cannot be compared with its column, whose character set or collation is another"
)

// refusals replace the server's messages, which reveal values. They are looked up by error number, and then by SQLSTATE class.
var (
	rowErrors = map[uint16]string{
		1048: "a column may not be null", 1062: "another row has the same unique value", 1264: "a number is out of range",
		1364: "a column without a default has no value", 1406: "a value is too long for its column", 1644: "a trigger has rejected the row",
		1265: misfit, 1366: misfit, 1411: misfit, 3819: broken, 1059: badName, 1103: badName, 1166: badName, 1300: badName, 1060: badName,
		1451: "another row refers to it by a foreign key", 1452: "the row breaks a foreign key",
		1071: tooLarge, 1117: tooLarge, 1118: tooLarge, 1267: foreign, 1270: foreign, 1271: foreign, 3988: foreign,
	}
	rowErrorClasses = map[string]string{"22": misfit, "23": broken}
	// errorSubject matches the column or key in a message. It is anchored at the start or the end, where no value can be.
	errorSubject = regexp.MustCompile("(?: for (?:column|key) ['`][^']+['`](?: at row \\d+)?$|^(?:Column|Field) '[^']+')")
)

func explain(err error) error {
	e, ok := errors.AsType[*driver.MySQLError](err)
	if !ok {
		return err
	}
	if why := cmp.Or(rowErrors[e.Number], rowErrorClasses[string(e.SQLState[:2])]); why != "" {
		refusal := fmt.Errorf("%s (%s)", why, strings.TrimSpace(
			fmt.Sprintf("error %d %s", e.Number, strings.TrimSpace(errorSubject.FindString(e.Message)))))
		if slices.Contains([]uint16{1062, 1216, 1217, 1451, 1452}, e.Number) { // unique indexes and foreign keys
			return sql.Constraint(refusal)
		}
		return connect.Unfit(refusal)
	} else if e.Number == noPartition {
		return errors.New("the table has no partition for a row: create it")
	} else if e.Number == noTable {
		return fmt.Errorf("%w: %s", sql.ErrNoTable, e.Message)
	}
	return err
}
