package postgres

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/millstream-io/millstream/topology/sql/pgcatalog"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// settings is what SET changes. It is immutable, so that transactions and running queries can keep an earlier version.
type settings struct {
	values     map[string]string // PostgreSQL's settings, as in pgcatalog.Session
	properties map[string]string // the engine's, such as auto.offset.reset

	zone                                                    *time.Location
	statementTimeout, idleTimeout, idleInTransactionTimeout time.Duration
}

// scopedSettings holds the current settings, and those after COMMIT, which lack the changes of SET LOCAL.
type scopedSettings struct{ current, committed *settings }

const (
	readOnlySetting  = "transaction_read_only"
	isolationSetting = "transaction_isolation"
	roleSetting      = "role"
	userSetting      = "session_authorization"
	dialectProperty  = "dialect"

	onWarningProperty = "read.on.warning"
)

// isDump recognizes the programs that show warnings only with --verbose. They would write an incomplete dump, and report success.
func isDump(application string) bool { return application == "pg_dump" || application == "pg_dumpall" }

// with takes a normalized value.
func (s settings) with(key, value string) *settings {
	s.values = maps.Clone(s.values)
	s.values[key] = value
	switch key {
	case "timezone":
		s.zone, _ = pgcatalog.ParseZone(value)
	case "statement_timeout":
		s.statementTimeout, _ = pgcatalog.ParseTimeout(value)
	case "idle_session_timeout":
		s.idleTimeout, _ = pgcatalog.ParseTimeout(value)
	case "idle_in_transaction_session_timeout":
		s.idleInTransactionTimeout, _ = pgcatalog.ParseTimeout(value)
	}
	return &s
}

func (c *conn) initSettings(options map[string]string) error {
	defaults := &settings{values: map[string]string{userSetting: c.session.User}}
	if c.session.Superuser {
		defaults.values["is_superuser"] = "on"
	}
	c.settings = scopedSettings{defaults, defaults}
	if _, chosen := options[onWarningProperty]; !chosen && isDump(options["application_name"]) {
		options[onWarningProperty] = "error"
	}
	for _, name := range slices.Sorted(maps.Keys(options)) {
		if err := c.set(name, options[name], false); err != nil {
			return err
		}
	}
	c.initial = c.settings.committed
	return nil
}

// isProperty reports whether a name belongs to the engine.
func isProperty(name string) bool {
	return strings.Contains(name, ".") || strings.EqualFold(name, dialectProperty)
}

func (c *conn) set(name, value string, local bool) error {
	if isProperty(name) {
		return c.changeProperty("SET "+syntax.QuoteString(name)+" = "+syntax.QuoteString(value), local)
	}
	_, err := c.setConfig(name, value, local)
	return err
}

// reset returns to the value that the connection started with.
func (c *conn) reset(name string, local bool) error {
	if value, ok := c.initial.properties[strings.ToLower(name)]; ok {
		return c.set(name, value, local)
	}
	if isProperty(name) {
		return c.changeProperty("UNSET "+syntax.QuoteString(name), local)
	}
	if strings.EqualFold(name, roleSetting) {
		return nil
	}
	setting, err := pgcatalog.FindSetting(name)
	if err != nil {
		return err
	}
	return c.set(name, setting.In(c.initial.values), local)
}

// resetAll leaves a read-only transaction read-only, and keeps its isolation.
func (c *conn) resetAll() {
	mode, ok := c.settings.current.values[readOnlySetting]
	isolation := cmp.Or(c.settings.current.values[isolationSetting], "read committed")
	c.settings = scopedSettings{c.initial.with(isolationSetting, isolation), c.initial}
	if ok {
		c.settings.current = c.settings.current.with(readOnlySetting, mode)
	}
}

// setConfig changes one of PostgreSQL's settings, and returns its new value.
func (c *conn) setConfig(name, value string, local bool) (string, error) {
	if strings.EqualFold(name, roleSetting) || strings.EqualFold(name, userSetting) {
		return value, c.keepUser(name, value)
	}
	setting, err := pgcatalog.FindSetting(name)
	if err == nil {
		value, err = c.normalize(setting, value)
	}
	key := setting.Key()
	if err == nil && key == isolationSetting {
		err = c.checkIsolation(value)
	}
	if err != nil {
		return "", err
	}
	c.settings.current = c.settings.current.with(key, value)
	if !local && key != readOnlySetting && key != isolationSetting {
		c.settings.committed = c.settings.committed.with(key, value)
		if strings.HasPrefix(key, "default_transaction_") { // the next transaction begins with it
			c.settings.committed = c.settings.committed.with(strings.TrimPrefix(key, "default_"), value)
		}
	}
	return value, nil
}

// keepUser accepts the values of role and session_authorization that leave the user as it is.
func (c *conn) keepUser(name, value string) error {
	if value == c.session.User || value == "none" && strings.EqualFold(name, roleSetting) {
		return nil
	}
	return syntax.Codef(insufficientPrivilege, syntax.Pos{}, // set_config passes only the codes of such errors on
		"a connection keeps the user that has authenticated; connect as %.100q instead", value)
}

// normalize adds the values that the gateway honours by itself.
func (c *conn) normalize(setting pgcatalog.Setting, value string) (string, error) {
	if setting.Key() != intervalStyleSetting || !strings.EqualFold(value, isoIntervals) {
		return setting.Normalize(value)
	}
	if c.started {
		c.notice("IntervalStyle applies to columns of intervals; a cast to text, JSON and a record keep the style postgres")
	}
	return isoIntervals, nil
}

// changeProperty has the engine validate and apply a SET or an UNSET.
func (c *conn) changeProperty(text string, local bool) error {
	if local {
		return errorf(featureNotSupported, "a property of Millstream applies to the whole session; leave LOCAL out")
	}
	return c.call(func(ctx context.Context) error {
		results, err := c.server.engine.Execute(ctx, c.request(text))
		if err != nil {
			return err
		}
		current, committed := *c.settings.current, *c.settings.committed
		current.properties, committed.properties = results[0].Properties, results[0].Properties
		c.settings = scopedSettings{&current, &committed}
		c.notice(results[0].Notes...)
		return nil
	})
}

// reportSettings sends the changes that the client does not know yet.
func (c *conn) reportSettings() {
	if c.reported == c.settings.current {
		return
	}
	for _, s := range pgcatalog.Settings() {
		if value := s.In(c.settings.current.values); s.Reported && (c.reported == nil || value != s.In(c.reported.values)) {
			c.send(&pgproto3.ParameterStatus{Name: s.Name, Value: cString(value)})
		}
	}
	c.reported = c.settings.current
}

func (s *settings) dialect() syntax.Dialect {
	if d, ok := s.properties[dialectProperty]; ok {
		return syntax.Dialect(d)
	}
	return syntax.Postgres
}
