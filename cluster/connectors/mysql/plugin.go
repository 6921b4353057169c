package mysql

import (
	"context"
	"errors"
	"math"

	protocol "github.com/go-mysql-org/go-mysql/mysql"

	"github.com/millstream-io/millstream/cluster/connectors/capture"
	"github.com/millstream-io/millstream/topology/connect"
)

// Source returns the plugin mysql-cdc, a change data capture source for MySQL and MariaDB.
func Source() connect.Plugin {
	return connect.Plugin{
		Name:      "mysql-cdc",
		Aliases:   []string{"io.debezium.connector.mysql.MySqlConnector", "io.debezium.connector.mariadb.MariaDbConnector"},
		Doc:       "Change data capture: reads the tables of MySQL or MariaDB, and then each of their changes.",
		Guarantee: connect.ExactlyOnce,
		Keys: append(capture.Keys("3306"), []connect.Key{
			{Name: "database.ssl.mode", Default: "preferred", Choices: []string{"disabled", "preferred", "required", "verify_ca", "verify_identity"},
				Doc: "whether to use TLS, and how to verify the certificate"},
			{Name: "database.server.id", Type: connect.Int, Min: 1, Max: math.MaxUint32,
				Doc: "a number that no other replica of the server has; derived from the connector's name if not set"},
			{Name: "database.include.list", Type: connect.List, Doc: "regular expressions for databases; all but the system databases if not set"},
			{Name: "database.exclude.list", Type: connect.List, Doc: "regular expressions for databases to exclude"},
		}...),
		Validate: func(c connect.Config) []connect.Problem {
			_, problems := capture.ReadSettings(c, "database")
			return problems
		},
		Foreign: append(capture.Foreign("database"), foreign...), Adapt: capture.Adapt, Warn: capture.Warn, Changes: true, Snapshots: true,
		Check: check, Advise: advise,
		CheckOffset: capture.CheckOffset(checkPoint),
		Source: func(t connect.Task) connect.Source {
			d := newDatabase(t)
			return capture.NewSource(t, d.settings, d)
		},
	}
}

// foreign lists Debezium's settings that are specific to MySQL and MariaDB.
var foreign = append([]connect.Foreign{
	{Name: "bigint.unsigned.handling.mode", Only: []string{"precise"}, Instead: "leave it out, or use the transform Cast: it is a decimal"},
	{Name: "include.query", Only: []string{"false"}, Instead: "set it to false: statements are not written"},
	{Name: "enable.time.adjuster", Only: []string{"false"}, Instead: "set it to false: years are written as they are stored"},
	{Name: "gtid.source.includes", Instead: "remove this setting: all transactions of the server are read"},
	{Name: "gtid.source.excludes", Instead: "remove this setting: all transactions of the server are read"},
	{Name: "database.ssl.truststore", Instead: "put the certificate, in PEM, into tls.ca"},
	{Name: "database.ssl.keystore", Instead: "put certificate and key, in PEM, into tls.cert and tls.key"},
}, connect.Unneeded("gtid.new.channel.position", "database.allowPublicKeyRetrieval", "database.connectionTimeZone",
	"database.serverTimezone", "database.protocol", "database.jdbc.driver", "connector.adapter", "connect.keep.alive",
	"connect.keep.alive.interval.ms", "binlog.buffer.size", "inconsistent.schema.handling.mode", "min.row.count.to.stream.results")...)

func check(ctx context.Context, t connect.Task) []connect.Problem {
	d := newDatabase(t)
	defer d.Close()
	problems, err := d.check(ctx)
	if err == nil {
		return problems
	}
	if p := (connect.Problem{}); errors.As(err, &p) {
		return append(problems, p)
	}
	p := connect.Problem{Key: "database.hostname", Message: err.Error()}
	switch code(err) {
	case protocol.ER_ACCESS_DENIED_ERROR:
		p.Key = "database.password"
	case protocol.ER_SPECIFIC_ACCESS_DENIED_ERROR, protocol.ER_DBACCESS_DENIED_ERROR, protocol.ER_TABLEACCESS_DENIED_ERROR:
		p.Key = "database.user"
	}
	return append(problems, p)
}

func (d *database) check(ctx context.Context) ([]connect.Problem, error) {
	if err := d.Connect(ctx, nil); err != nil {
		return nil, err
	}
	all, problems, err := d.selectTables()
	if err != nil {
		return nil, err
	}
	problems = append(problems, d.settings.CheckTables(capture.Sorted(all))...)
	if d.settings.Snapshots() {
		problems = append(problems, d.checkGrants(all)...)
	}
	end, err := d.end(d.control)
	if err != nil {
		return problems, err
	}
	// Server ID 0 does not disconnect a running task.
	c, err := d.dump(ctx, end, 0)
	if err != nil {
		return problems, err
	}
	defer c.close()
	if _, err = c.event(); code(err) == protocol.ER_ACCESS_DENIED_ERROR || code(err) == protocol.ER_SPECIFIC_ACCESS_DENIED_ERROR {
		err = connect.Problem{Key: "database.user", Message: "may not read the log: grant REPLICATION SLAVE ON *.*"}
	}
	return problems, err
}

// checkGrants finds the tables that a snapshot could not read. The log has all columns, and the catalog shows only those that are granted.
func (d *database) checkGrants(tables map[capture.Name]bool) (problems []connect.Problem) {
	for _, n := range capture.Sorted(tables) {
		_, err := d.control.ask("SELECT * FROM " + qualified(n) + " LIMIT 0")
		denied := code(err) == protocol.ER_TABLEACCESS_DENIED_ERROR || code(err) == protocol.ER_COLUMNACCESS_DENIED_ERROR
		columns, _, _ := d.catalog(d.control, n) // if this fails, the task reports why
		if denied && (len(columns) == 0 || d.task.Config["column.include.list"]+d.task.Config["column.exclude.list"] == "") {
			problems = append(problems, connect.Problemf("database.user", "may not read all columns of %q: grant SELECT on it, or name "+
				"those that it may read in column.include.list", n)...)
		}
	}
	return problems
}

func code(err error) uint16 {
	if e := (*protocol.MyError)(nil); errors.As(err, &e) {
		return e.Code
	}
	return 0
}
