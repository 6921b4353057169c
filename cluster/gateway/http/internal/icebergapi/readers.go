package icebergapi

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/cluster/internal/lake"
	"github.com/millstream-io/millstream/proto/fault"
)

// What a user replaces in the lines of a reader.
const (
	tokenPlaceholder  = "USER:PASSWORD"
	keyPlaceholder    = "ACCESS_KEY"
	secretPlaceholder = "SECRET_KEY"
)

// reader has the lines that make one program read a table.
type reader struct {
	Name  string `json:"name"`
	Lines string `json:"lines"`
}

// connection is how readers reach a table.
type connection struct {
	endpoint      string // matches plainURL
	authenticates bool
	s3            *lake.S3 // nil for a folder
	table         iceberg.Name
}

// plainURL has no character that any reader's language would have to escape.
var plainURL = regexp.MustCompile(`^https?://[\w.:\[\]-]{1,260}(/[\w.~%/-]{0,700})?$`)

// endpointOf returns the catalog's URI as the caller reaches it. Behind a proxy, only the caller knows the listener's URL.
func endpointOf(c *router.Call) (string, error) {
	base := c.URL.Query().Get("base")
	if base == "" && c.TLS != nil {
		base = "https://" + c.Host
	} else if base == "" {
		base = "http://" + c.Host
	}
	if !plainURL.MatchString(base) {
		return "", fault.New(fault.InvalidRequest, "%.100q is not the URL of a listener", base).
			WithHint("set the parameter base to one such as https://HOST:PORT")
	}
	return strings.TrimSuffix(base, "/") + restPath, nil
}

func (c connection) readers() []reader {
	return []reader{{"DuckDB", c.duckDB()}, {"PyIceberg", c.pyIceberg()}, {"Spark", c.spark()}, {"Trino", c.trino()}}
}

// quote encloses text in a mark that SQL escapes by doubling.
func quote(mark, text string) string { return mark + strings.ReplaceAll(text, mark, mark+mark) + mark }

// query selects from the table in the catalog ms.
func (c connection) query(mark string) string {
	return fmt.Sprintf("SELECT * FROM ms.%s.%s LIMIT 10;", quote(mark, c.table.Namespace), quote(mark, c.table.Table))
}

func (c connection) duckDB() string {
	secret, options := "", "AUTHORIZATION_TYPE 'none'"
	if c.authenticates {
		options = "TOKEN '" + tokenPlaceholder + "'"
	}
	if s := c.s3; s != nil {
		secret = fmt.Sprintf("CREATE SECRET (TYPE s3, KEY_ID '%s', SECRET '%s', REGION %s",
			keyPlaceholder, secretPlaceholder, quote("'", s.Region))
		if scheme, host, ok := strings.Cut(s.Endpoint, "://"); ok {
			secret += fmt.Sprintf(", ENDPOINT %s, USE_SSL %t", quote("'", host), scheme == "https")
		}
		if s.PathStyle {
			secret += ", URL_STYLE 'path'"
		}
		secret, options = secret+");\n", options+", ACCESS_DELEGATION_MODE 'none'"
	}
	return fmt.Sprintf("%sATTACH '' AS ms (TYPE iceberg, ENDPOINT '%s', %s);\n%s", secret, c.endpoint, options, c.query(`"`))
}

// pyIceberg relies on Python reading the escapes of strconv.Quote as Go does, which holds for valid UTF-8.
func (c connection) pyIceberg() string {
	options := ""
	if c.authenticates {
		options = fmt.Sprintf(", token=%q", tokenPlaceholder)
	}
	if c.s3 != nil {
		options += fmt.Sprintf(`, **{"s3.access-key-id": %q, "s3.secret-access-key": %q}`, keyPlaceholder, secretPlaceholder)
	}
	return fmt.Sprintf("from pyiceberg.catalog import load_catalog\ncatalog = load_catalog(\"ms\", type=\"rest\", uri=%q%s)\n"+
		"print(catalog.load_table((%s, %s)).scan(limit=10).to_arrow())",
		c.endpoint, options, strconv.Quote(c.table.Namespace), strconv.Quote(c.table.Table))
}

// sparkSyntax matches what spark-sql acts on when it splits statements and substitutes variables, where it ignores backticks.
var sparkSyntax = regexp.MustCompile(`[;'"\\$]|--`)

func (c connection) spark() string {
	packages := "iceberg-spark-runtime"
	settings := []string{"=org.apache.iceberg.spark.SparkCatalog", ".type=rest", ".uri=" + c.endpoint, ".cache-enabled=false"}
	if c.authenticates {
		settings = append(settings, ".token="+tokenPlaceholder, ".token-refresh-enabled=false")
	}
	if c.s3 != nil {
		packages += " and iceberg-aws-bundle"
		settings = append(settings, ".s3.access-key-id="+keyPlaceholder, ".s3.secret-access-key="+secretPlaceholder)
	}
	lines := "-- in spark-sql, started with " + packages + "\n"
	for _, s := range settings {
		key, value, _ := strings.Cut(s, "=")
		lines += "SET `spark.sql.catalog.ms" + key + "`=" + value + ";\n" // only a quoted key may have a hyphen
	}
	if sparkSyntax.MatchString(c.table.Namespace) || sparkSyntax.MatchString(c.table.Table) {
		return lines + "-- no query: spark-sql would interpret characters in the name of this table, even in backticks"
	}
	return lines + c.query("`")
}

func (c connection) trino() string {
	lines := []string{
		"# in etc/catalog/ms.properties", "connector.name=iceberg", "iceberg.catalog.type=rest", "iceberg.rest-catalog.uri=" + c.endpoint,
	}
	if c.authenticates {
		lines = append(lines, "iceberg.rest-catalog.security=OAUTH2", "iceberg.rest-catalog.oauth2.token="+tokenPlaceholder)
	}
	if s := c.s3; s == nil {
		lines = append(lines, "fs.hadoop.enabled=true")
	} else {
		lines = append(lines, "fs.native-s3.enabled=true", "s3.aws-access-key="+keyPlaceholder, "s3.aws-secret-key="+secretPlaceholder,
			"s3.region="+s.Region, "s3.path-style-access="+strconv.FormatBool(s.PathStyle))
		if s.Endpoint != "" {
			lines = append(lines, "s3.endpoint="+s.Endpoint)
		}
	}
	return strings.Join(append(lines, "", "-- after a restart of Trino", c.query(`"`)), "\n")
}
