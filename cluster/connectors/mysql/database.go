package mysql

import (
	"context"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"sync/atomic"

	protocol "github.com/go-mysql-org/go-mysql/mysql"

	"github.com/millstream-io/millstream/cluster/connectors/capture"
	"github.com/millstream-io/millstream/topology/connect"
)

// ownDatabases lists the server's system databases.
var ownDatabases = []string{"mysql", "sys", "information_schema", "performance_schema"}

// needed lists the settings that a server must have.
var needed = [][2]string{{"log_bin", "ON"}, {"binlog_format", "ROW"}, {"binlog_row_image", "FULL"}, {"binlog_row_metadata", "FULL"}}

// database implements capture.Database.
type database struct {
	task     connect.Task
	settings *capture.Settings
	control  *connection

	variables map[string]string // the server's
	mariadb   bool
	started   int               // in Unix seconds; see Incarnation
	kind      string            // of this connector's log positions
	charsets  map[uint64]string // by the number of a collation
	told      map[connect.Problem]bool

	keys     []foreignKey        // as of the last call of Tables
	prepared map[string]prepared // the XA transactions that had not ended at followed
	followed uint64              // where the last Follow ended

	leftOut, unread, lag atomic.Int64
	warnings             atomic.Pointer[[]string]
}

func newDatabase(t connect.Task) *database {
	d := &database{task: t, variables: map[string]string{}, charsets: map[uint64]string{}, told: map[connect.Problem]bool{}}
	d.settings, _ = capture.ReadSettings(t.Config, "database") // Validate has reported the problems
	return d
}

func (d *database) takes(n capture.Name) bool {
	return !slices.Contains(ownDatabases, n.Space) && d.settings.Takes(n)
}

func (d *database) serverID() uint32 {
	if id := d.task.Config.Int("database.server.id"); id != 0 {
		return uint32(id)
	}
	return crc32.ChecksumIEEE([]byte(d.task.ClusterID+"/"+d.task.Connector))>>2 | 1<<30
}

// Connect checks that from belongs to this server's log. Follow learns from the server whether it has been purged.
func (d *database) Connect(ctx context.Context, from *capture.Point) (err error) {
	if d.control, err = d.connect(ctx); err != nil {
		return err
	}
	if err := d.learnServer(); err != nil || d.task.Preview {
		return err
	}
	for _, n := range needed {
		if has := d.variables[n[0]]; has != n[1] {
			return connect.Problem{Key: "database.hostname", Message: fmt.Sprintf("the server has %s=%.20q and needs %s: set it there; "+
				"that takes MySQL 8.0 or MariaDB 10.5", n[0], has, n[1])}
		}
	}
	if d.variables["binlog_row_value_options"] != "" {
		return connect.Problem{Key: "database.hostname", Message: "the server logs parts of JSON values: set binlog_row_value_options=''"}
	}
	if from == nil {
		return nil
	}
	at, err := parseLogPosition(*from)
	if err != nil {
		return connect.Fatal(fmt.Errorf("the offset of the log does not belong to this connector: %w", err))
	}
	if (at.kind == byDomains) != d.mariadb {
		return capture.Lost("the offsets are of another kind of server")
	}
	d.kind = at.kind
	end, err := d.end(d.control)
	if err == nil && !end.reaches(at) {
		return capture.Lost("the log ends at %.200q and has not all up to %.200q: it is another server's, or was reset", end, at)
	}
	return err
}

func (d *database) learnServer() error {
	a, err := d.control.ask("SHOW GLOBAL VARIABLES WHERE Variable_name LIKE 'binlog%' OR Variable_name IN " +
		"('version', 'log_bin', 'gtid_mode', 'server_id', 'server_uuid', 'lower_case_table_names', 'innodb_native_foreign_keys')")
	if err != nil {
		return err
	}
	for i := range a {
		d.variables[a.text(i, 0)] = a.text(i, 1)
	}
	d.mariadb, d.kind = strings.Contains(d.variables["version"], "MariaDB"), byFile
	if d.mariadb {
		d.kind = byDomains
	} else if d.variables["gtid_mode"] == "ON" {
		d.kind = bySet
	}
	// Only the first has the collations that MariaDB shares between character sets, and only MariaDB has numbers in it, since 10.10.
	a, err = d.control.ask("SELECT id, character_set_name FROM information_schema.collation_character_set_applicability")
	if code(err) == protocol.ER_BAD_FIELD_ERROR {
		a, err = d.control.ask("SELECT id, character_set_name FROM information_schema.collations")
	}
	for i := range a {
		d.charsets[uint64(a.number(i, 0))] = a.text(i, 1)
	}
	return err
}

// end returns the log position after the last transaction.
func (d *database) end(c *connection) (*logPosition, error) {
	if d.kind == byDomains {
		a, err := c.ask("SELECT @@gtid_binlog_pos")
		if err != nil {
			return nil, err
		}
		return parseLogPosition(capture.Point{Note: byDomains + " " + a.text(0, 0)})
	}
	a, err := c.ask("SHOW BINARY LOG STATUS")
	if code(err) == protocol.ER_PARSE_ERROR { // before 8.2
		a, err = c.ask("SHOW MASTER STATUS")
	}
	if err != nil {
		return nil, err
	}
	if d.kind == bySet {
		return parseLogPosition(capture.Point{Note: bySet + " " + a.text(0, 4)})
	}
	return parseLogPosition(capture.Point{At: uint64(a.number(0, 1)), Note: byFile + " " + d.variables["server_uuid"] + " " + a.text(0, 0)})
}

// Start returns the end of the log. The server's retention of the log does not depend on readers.
func (d *database) Start(context.Context) (capture.Point, error) {
	end, err := d.end(d.control)
	if err != nil {
		return capture.Point{}, err
	}
	return end.point(), nil
}

// End is always exact, since a transaction is in the log before it is visible.
func (d *database) End(ctx context.Context, _ bool) (uint64, error) {
	end, err := d.Start(ctx)
	return end.At, err
}

// selectTables returns the tables that the settings select, whether each can be captured, and if not, why.
func (d *database) selectTables() (all map[capture.Name]bool, problems []connect.Problem, err error) {
	a, err := d.control.ask("SELECT table_schema, table_name, table_type, engine FROM information_schema.tables WHERE table_type IN " +
		"('BASE TABLE', 'SYSTEM VERSIONED') AND table_schema NOT IN ('" + strings.Join(ownDatabases, "', '") + "') ORDER BY 1, 2")
	all = map[capture.Name]bool{}
	for i := range a {
		n, why := capture.Name{Space: a.text(i, 0), Table: a.text(i, 1)}, ""
		switch {
		case !d.takes(n):
			continue
		case !d.settings.Snapshots():
		case a.text(i, 2) != "BASE TABLE":
			why = "is system-versioned, so the log has other rows than the table"
		case a.text(i, 3) != "InnoDB":
			why = "is not of InnoDB, so it cannot be read as of one moment"
		}
		if all[n] = why == ""; why != "" {
			problems = append(problems, connect.Problemf("table.include.list", "%q %s: leave it out, or set snapshot.mode=no_data", n, why)...)
		}
	}
	return all, problems, err
}

// Tables has nothing to publish, since the log includes all tables.
func (d *database) Tables(context.Context) (map[capture.Name]string, error) {
	all, problems, err := d.selectTables()
	if err == nil {
		d.keys, err = d.foreignKeys()
	}
	d.warnings.Store(capture.Messages(problems))
	tables := map[capture.Name]string{}
	for n, captured := range all {
		if captured {
			tables[n] = ""
		}
	}
	d.leftOut.Store(int64(len(problems)))
	for _, p := range problems {
		if !d.told[p] {
			d.told[p] = true
			d.task.Logger.Warn("table is left out", "err", p.Message)
		}
	}
	return tables, err
}

// Durable does nothing, since the server does not track its readers.
func (d *database) Durable(uint64) {}

// Figures returns the lag, measured between the clocks of the server and the node.
func (d *database) Figures() map[string]int64 {
	return map[string]int64{"lag_seconds": d.lag.Load(), "left_out_tables": d.leftOut.Load(), "unread_statements": d.unread.Load()}
}

// Warnings names the tables that are excluded.
func (d *database) Warnings() []string {
	if all := d.warnings.Load(); all != nil {
		return *all
	}
	return nil
}

// Close closes the connection for catalog queries.
func (d *database) Close() {
	if d.control != nil {
		d.control.close()
	}
}
