package postgres

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/millstream-io/millstream/cluster/connectors/capture"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
)

// maxName is the longest name that PostgreSQL does not truncate, in bytes.
const maxName = 63

var unfitForSlot = regexp.MustCompile(`[^a-z0-9_]`)

// Source returns the plugin postgres-cdc, a change data capture source for PostgreSQL.
func Source() connect.Plugin {
	return connect.Plugin{
		Name: "postgres-cdc", Aliases: []string{"io.debezium.connector.postgresql.PostgresConnector"},
		Doc:       "Change data capture: reads the tables of PostgreSQL, and then each of their changes.",
		Guarantee: connect.ExactlyOnce,
		Keys: append(capture.Keys("5432"), []connect.Key{
			{Name: "database.dbname", Required: true, Doc: "the database"},
			{Name: "database.sslmode", Default: "prefer", Choices: []string{"disable", "prefer", "require", "verify-ca", "verify-full"},
				Doc: "whether to use TLS, and how to verify the certificate"},
			{Name: "schema.include.list", Type: connect.List, Doc: "regular expressions for schemas; all schemas if not set"},
			{Name: "schema.exclude.list", Type: connect.List, Doc: "regular expressions for schemas to exclude"},
			{Name: "plugin.name", Default: "pgoutput", Choices: []string{"pgoutput"}, Doc: "the logical decoding plugin of the server"},
			{Name: "slot.name", Doc: "the replication slot; millstream_ and the connector's name if not set"},
			{Name: "publication.name", Doc: "the publication; named like the slot if not set"},
			{Name: "publication.autocreate.mode", Default: "filtered", Choices: []string{"filtered", "all_tables", "disabled"},
				Doc: "unless disabled, create a missing publication for the tables that the settings select"},
			{Name: "reselect.unavailable.values", Type: connect.Bool, Default: "true",
				Doc: "read an unchanged large (TOAST) value, which the log omits, from the table"},
		}...),
		Foreign: slices.Concat(capture.Foreign("schema"), foreign), Adapt: capture.Adapt, Warn: warn, Changes: true, Snapshots: true,
		Validate: validate, Check: check, Forget: forget,
		CheckOffset: capture.CheckOffset(checkPoint),
		Source: func(t connect.Task) connect.Source {
			d := newDatabase(t)
			return capture.NewSource(t, d.settings, d)
		},
	}
}

// foreign lists Debezium's settings that are specific to PostgreSQL.
var foreign = append([]connect.Foreign{
	{Name: "interval.handling.mode", Only: []string{"string"}, Instead: "remove this setting: an interval is text of ISO 8601"},
	{Name: "hstore.handling.mode", Instead: "remove this setting: an hstore is its text"},
	{Name: "include.unknown.datatypes", Only: []string{"true", "false"}, Instead: "remove this setting: such columns are text"},
	{Name: "unavailable.value.placeholder", Only: []string{change.Unavailable}, Instead: "leave it out"},
	{Name: "replica.identity.autoset.values", Instead: "run ALTER TABLE … REPLICA IDENTITY yourself"},
	{Name: "slot.drop.on.stop", Only: []string{"false"}, Instead: "remove this setting: deleting the connector drops its slot"},
	{Name: "database.sslrootcert", Instead: "put the certificate, in PEM, into tls.ca"},
	{Name: "database.sslcert", Instead: "put the certificate, in PEM, into tls.cert"},
	{Name: "database.sslkey", Instead: "put the key, in PEM, into tls.key"},
}, connect.Unneeded("database.server.id", "slot.failover", "slot.max.retries", "slot.retry.delay.ms", "status.update.interval.ms",
	"database.tcpKeepAlive", "schema.refresh.mode", "xmin.fetch.interval.ms", "publish.via.partition.root")...)

func warn(given connect.Config) []connect.Problem {
	problems := capture.Warn(given)
	if strings.EqualFold(given["slot.failover"], "true") {
		problems = append(problems, connect.Problemf("slot.failover", "the connector makes no failover slot: make the slot of slot.name "+
			"with pg_create_logical_replication_slot(…, failover => true) before its first start")...)
	}
	return problems
}

func validate(c connect.Config) []connect.Problem {
	_, problems := capture.ReadSettings(c, "schema")
	if slot := c["slot.name"]; len(slot) > maxName || unfitForSlot.MatchString(slot) {
		problems = append(problems, connect.Problemf("slot.name", "takes up to %d lower-case letters, digits and '_'", maxName)...)
	}
	for _, key := range []string{"publication.name", "database.dbname"} {
		if len(c[key]) > maxName || strings.Contains(c[key], "\x00") {
			problems = append(problems, connect.Problemf(key, "takes up to %d bytes, none of them zero", maxName)...)
		}
	}
	return problems
}

// slotOf returns a slot name that differs for each connector name.
func slotOf(connector string) string {
	name := "millstream_" + connector
	plain := unfitForSlot.ReplaceAllString(strings.ToLower(name), "_")
	if plain == name && len(name) <= maxName {
		return name
	}
	return fmt.Sprintf("%.*s_%08x", maxName-9, plain, crc32.ChecksumIEEE([]byte(connector)))
}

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
	key := "database.hostname"
	switch code(err) {
	case "28P01":
		key = "database.password"
	case "28000", insufficientPrivilege:
		key = "database.user"
	case "3D000":
		key = "database.dbname"
	}
	return append(problems, connect.Problem{Key: key, Message: err.Error()})
}

func (d *database) check(ctx context.Context) (problems []connect.Problem, err error) {
	if err := d.open(ctx); err != nil {
		return nil, err
	}
	found, err := d.selectTables(ctx)
	if err != nil {
		return nil, err
	}
	problems = slices.Concat(found.problems, found.lacking, d.settings.CheckTables(found.names))
	if _, err := d.identify(ctx); err != nil {
		return problems, err
	}
	slot, err := d.findSlot(ctx)
	if err != nil || slot != nil {
		return problems, err
	}
	free, err := d.query(ctx, "SELECT current_setting('max_replication_slots')::int - count(*) >= 2 FROM pg_replication_slots")
	if err == nil && !free.yes(0, 0) {
		problems = append(problems, connect.Problemf("slot.name", "two free replication slots are needed, one of them for a moment: "+
			"raise max_replication_slots, or drop a slot that is not used")...)
	}
	return problems, err
}

// forget drops the slot, and the publication if the connector has created it.
func forget(ctx context.Context, t connect.Task) (err error) {
	d := newDatabase(t)
	defer d.Close()
	if d.control, err = d.connect(ctx, false); err != nil {
		return err
	}
	err = whenFree(ctx, func() error {
		_, err := d.query(ctx, "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots "+
			"WHERE slot_name = $1 AND database = current_database() AND plugin = 'pgoutput'", d.slot)
		return err
	})
	if err != nil {
		return fmt.Errorf("drop the slot %s: %w", d.slot, err)
	}
	_, own, err := d.findPublication(ctx)
	if own {
		_, err = d.query(ctx, "DROP PUBLICATION "+quote(d.publication))
	}
	return err
}

// Codes of the server's errors.
const (
	insufficientPrivilege = "42501"
	objectInUse           = "55006"
)

func code(err error) string {
	if e := (*pgconn.PgError)(nil); errors.As(err, &e) {
		return e.Code
	}
	return ""
}
