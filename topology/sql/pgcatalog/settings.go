package pgcatalog

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/millstream-io/millstream/topology/sql/internal/calendar"
	"github.com/millstream-io/millstream/topology/sql/pgtext"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// serverVersion is the release whose catalog this is. Clients choose their queries by it.
const serverVersion = "15.0 (Millstream)"

// Setting is a run-time parameter of PostgreSQL.
type Setting struct {
	Name, Default string
	Reported      bool // the server sends its value at startup, and after each change
	Description   string

	normalize func(value string) (string, error) // nil: read-only
}

const noEffect = "Accepted for PostgreSQL's clients; it has no effect."

// settings is sorted by name.
var settings = []Setting{
	{"application_name", "", true, "The client ID for quotas and the audit log.", anyText},
	{"bytea_output", "hex", false, "The text format of bytea.", oneOf("hex")},
	{"check_function_bodies", "on", false, noEffect, boolean("on", "off")},
	{"client_encoding", "UTF8", true, "The client's character set.", encoding},
	{"client_min_messages", "notice", false, "The lowest level of notices that is sent.",
		oneOf("debug5", "debug4", "debug3", "debug2", "debug1", "debug", "log", "info", "notice", "warning", "error")},
	{"DateStyle", "ISO, MDY", true, "The text format of dates.", dateStyle},
	{"default_table_access_method", "heap", false, noEffect, oneOf("heap")},
	{"default_tablespace", "", false, "There are no tablespaces.", oneOf("", "pg_default")},
	{"default_transaction_deferrable", "off", false, noEffect, boolean("on", "off")},
	{"default_transaction_isolation", "read committed", false, "The isolation of new transactions.", isolation},
	{"default_transaction_read_only", "off", true, "Whether new transactions refuse to write.", boolean("on", "off")},
	{"default_with_oids", "off", false, "Rows have no OIDs.", boolean("off")},
	{"escape_string_warning", "on", false, noEffect, boolean("on", "off")},
	{"extra_float_digits", "1", false, "Above 0, floats have their shortest exact text.", oneOf("1", "2", "3")},
	{"idle_in_transaction_session_timeout", "0", false, "Closes a connection that is idle in a transaction.", timeout},
	{"idle_session_timeout", "0", false, "Closes a connection that is idle outside a transaction.", timeout},
	{"in_hot_standby", "off", true, "Every node accepts writes.", nil},
	{"integer_datetimes", "on", true, "The binary format of times.", nil},
	{"IntervalStyle", "postgres", true, "The text format of intervals.", oneOf("postgres")},
	{"is_superuser", "off", true, "Whether the user needs no ACLs.", nil},
	{"jit", "off", false, noEffect, boolean("on", "off")},
	{"lc_collate", "C", false, "Text is ordered by its bytes.", nil},
	{"lc_ctype", "C", false, "The locale of character classes.", nil},
	{"lock_timeout", "0", false, noEffect, timeout},
	{"max_identifier_length", "63", false, "PostgreSQL's limit; longer names are not truncated.", nil},
	{"max_index_keys", "32", false, "PostgreSQL's limit, which drivers ask for.", nil},
	{"restrict_nonsystem_relation_kind", "", false, "With view, queries may not read views that are not materialized.", relationKinds},
	{"row_security", "on", false, noEffect, boolean("on", "off")},
	{"search_path", `"$user", public`, false, "The schemas of unqualified names.", searchPath},
	{"server_encoding", "UTF8", true, "The character set of text.", nil},
	{"server_version", serverVersion, true, "The release of PostgreSQL that the catalog follows.", nil},
	{"server_version_num", "150000", false, "server_version as a number.", nil},
	{"session_authorization", "", true, "The user.", nil},
	{"standard_conforming_strings", "on", true, "A backslash in a string is an ordinary character.", boolean("on")},
	{"statement_timeout", "0", false, "Cancels a statement that takes longer.", timeout},
	{"synchronize_seqscans", "on", false, noEffect, boolean("on", "off")},
	{"synchronous_commit", "on", false, noEffect, anyText},
	{"TimeZone", "UTC", true, "The zone in which ad-hoc queries read and show times.", zone},
	{"transaction_deferrable", "off", false, noEffect, boolean("on", "off")},
	{"transaction_isolation", "read committed", false, "The isolation of this transaction.", isolation},
	{"transaction_read_only", "off", false, "Whether this transaction refuses to write.", boolean("on", "off")},
	{"transaction_timeout", "0", false, "Transactions have no time limit.", oneOf("0")},
	{"work_mem", "4MB", false, noEffect, anyText},
	{"xmloption", "content", false, noEffect, oneOf("content", "document")},
}

// Settings lists all settings by name. The result is read-only.
func Settings() []Setting { return settings }

// FindSetting looks a name up, in any case. The error is a *syntax.Error.
func FindSetting(name string) (Setting, error) {
	for _, s := range settings {
		if strings.EqualFold(s.Name, name) {
			return s, nil
		}
	}
	return Setting{}, syntax.Codef("42704", syntax.Pos{}, "there is no setting %.100q; SHOW ALL lists them", name)
}

// Key is the setting's key in Session.Settings.
func (s Setting) Key() string { return strings.ToLower(s.Name) }

// In returns the setting's value, given Session.Settings.
func (s Setting) In(values map[string]string) string {
	if v, ok := values[s.Key()]; ok {
		return v
	}
	return s.Default
}

// maxSettingBytes bounds a value, which its connection keeps.
const maxSettingBytes = 1024

// Normalize returns a value as SHOW prints it. The error is a *syntax.Error.
func (s Setting) Normalize(value string) (string, error) {
	if s.normalize == nil {
		return "", syntax.Codef("55P02", syntax.Pos{}, "the setting %s cannot be changed", s.Name)
	}
	if len(value) > maxSettingBytes || strings.ContainsRune(value, 0) {
		return "", syntax.Codef("22023", syntax.Pos{}, "%s takes at most %d bytes, and no zero byte", s.Name, maxSettingBytes)
	}
	normal, err := s.normalize(value)
	if err != nil {
		return "", syntax.Codef("22023", syntax.Pos{}, "%s cannot be %.100q: %v", s.Name, value, err)
	}
	return strings.Clone(normal), nil
}

func (c *Catalog) pgSettings() (rows []fields) {
	for _, s := range settings {
		value := s.In(c.session.Settings)
		f := fields{
			"name": s.Name, "setting": value, "short_desc": s.Description, "context": "user", "vartype": "string", "source": "default",
			"boot_val": s.Default, "reset_val": s.Default, "pending_restart": false,
		}
		if s.normalize == nil {
			f["context"] = "internal"
		} else if value != s.Default {
			f["source"] = "session"
		}
		if d, ok := ParseTimeout(value); ok && strings.HasSuffix(s.Name, "_timeout") {
			f["setting"], f["unit"], f["vartype"] = strconv.FormatInt(d.Milliseconds(), 10), "ms", "integer"
		}
		rows = append(rows, f)
	}
	return rows
}

func anyText(value string) (string, error) { return value, nil }

func oneOf(supported ...string) func(string) (string, error) {
	return func(value string) (string, error) {
		if value = strings.ToLower(value); slices.Contains(supported, value) {
			return value, nil
		}
		return "", fmt.Errorf("use %s", strings.Join(supported, " or "))
	}
}

func boolean(supported ...string) func(string) (string, error) {
	return func(value string) (string, error) {
		switch strings.ToLower(value) {
		case "true", "t", "yes", "1":
			value = "on"
		case "false", "f", "no", "0":
			value = "off"
		}
		return oneOf(supported...)(value)
	}
}

func isolation(value string) (string, error) {
	value, err := oneOf("read committed", "read uncommitted", "repeatable read")(value)
	if err != nil {
		return "", errors.New("different sources are never read at one instant; use repeatable read or read committed")
	}
	return value, nil
}

func encoding(value string) (string, error) {
	switch strings.ToUpper(strings.Trim(value, "'")) { // asyncpg sends the quotes
	case "UTF8", "UTF-8", "UTF_8", "UNICODE":
		return "UTF8", nil
	case "SQL_ASCII": // which means no conversion; psql asks for it in the locale C
		return "SQL_ASCII", nil
	}
	return "", errors.New("use UTF8, for example with PGCLIENTENCODING=UTF8")
}

func dateStyle(value string) (string, error) {
	for part := range strings.SplitSeq(strings.ToUpper(value), ",") {
		if part = strings.TrimSpace(part); part != "ISO" && part != "MDY" {
			return "", errors.New("use ISO, MDY")
		}
	}
	return "ISO, MDY", nil
}

func relationKinds(value string) (string, error) {
	for part := range strings.SplitSeq(value, ",") {
		if _, err := oneOf("view", "foreign-table", "")(strings.TrimSpace(part)); err != nil {
			return "", errors.New("list view, foreign-table or neither")
		}
	}
	return strings.ToLower(value), nil
}

// ParseZone reads the normalized value of TimeZone. Unlike in AT TIME ZONE, a name such as CET has its daylight saving time.
func ParseZone(value string) (*time.Location, error) {
	if zone := calendar.Load(value); zone != nil {
		return zone, nil
	}
	return pgtext.Zone(value)
}

func zone(value string) (string, error) {
	if hours, err := strconv.ParseFloat(value, 64); err == nil && math.Abs(hours) < 24 { // eastwards, unlike a POSIX offset
		value = time.Time{}.In(time.FixedZone("", int(math.Round(-hours*3600)))).Format("UTC-07:00")
	}
	z, err := ParseZone(value)
	if err != nil {
		return "", errors.New("use a name such as UTC or Europe/Berlin")
	}
	return z.String(), nil
}

// timeUnits is sorted by size, largest first.
var timeUnits = []struct {
	name string
	size time.Duration
}{{"d", 24 * time.Hour}, {"h", time.Hour}, {"min", time.Minute}, {"s", time.Second}, {"ms", time.Millisecond}, {"", time.Millisecond}}

// ParseTimeout reads the value of a setting such as statement_timeout: milliseconds, or a number with a unit. 0 means none.
func ParseTimeout(value string) (time.Duration, bool) {
	for _, unit := range timeUnits {
		number, ok := strings.CutSuffix(value, unit.name)
		if n, err := strconv.ParseFloat(strings.TrimSpace(number), 64); ok && err == nil {
			ms := math.Round(n * float64(unit.size.Milliseconds()))
			return time.Duration(ms) * time.Millisecond, ms >= 0 && ms <= math.MaxInt32
		}
	}
	return 0, false
}

func timeout(value string) (string, error) {
	d, ok := ParseTimeout(value)
	if !ok {
		return "", errors.New("use milliseconds, or a number with ms, s, min, h or d, up to 24 days")
	}
	for _, unit := range timeUnits {
		if d > 0 && d%unit.size == 0 {
			return strconv.FormatInt(int64(d/unit.size), 10) + unit.name, nil
		}
	}
	return "0", nil
}
