package mysql

// A virtual column is computed when it is read, and the log has the value that the writer's session computed. The two agree only if
// the expression depends on nothing but the row. That is assumed only for the functions below, and not for a TIMESTAMP, which a
// session sees in its own time zone.

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/connectors/capture"
)

// pureWords are the functions, operators and types that may precede a bracket, besides the JSON and spatial functions.
var pureWords = strings.Fields(`and or xor not in between like regexp case when then else div mod interval from if ifnull nullif isnull
	coalesce greatest least cast convert char binary decimal datetime abs sign ceil ceiling floor round truncate pow power sqrt exp ln log
	log2 log10 sin cos tan pi conv bit_count concat concat_ws lower lcase upper ucase left right substr substring substring_index trim
	ltrim rtrim lpad rpad replace reverse repeat insert locate length octet_length char_length ascii hex unhex md5 sha sha1 sha2 crc32
	to_base64 from_base64 field elt find_in_set strcmp regexp_replace regexp_substr regexp_like inet_aton inet_ntoa inet6_aton inet6_ntoa
	bin_to_uuid uuid_to_bin point date time year quarter month dayofmonth dayofweek dayofyear weekday hour minute second extract to_days
	last_day timestampdiff timediff time_to_sec sec_to_time`)

// expressionPart matches a string, a quoted name, a word with its bracket if it has one, or the sign of a variable.
var expressionPart = regexp.MustCompile(`(?s)'(?:[^'\\]|\\.)*'|` + "(?:`[^`]*`)+" + `|(?:"[^"]*")+|\w+\(?|@`)

// dependsOnSession takes an expression as the server prints it, and the types of the table's columns.
func dependsOnSession(expression string, types capture.Facts) bool {
	return slices.ContainsFunc(expressionPart.FindAllString(expression, -1), func(part string) bool {
		if name, isCall := strings.CutSuffix(strings.ToLower(part), "("); isCall {
			return !slices.Contains(pureWords, name) && !strings.HasPrefix(name, "json_") && !strings.HasPrefix(name, "st_")
		}
		return part == "@" || strings.HasPrefix(types[unquote(part)], "timestamp")
	})
}

// checkVirtual is called for a virtual column when the catalog has all columns. An excluded one counts if another is computed from it.
func (d *database) checkVirtual(c *capture.Catalog, n capture.Name, column string) {
	t, facts := c.Definitions[n], c.Tables[n]
	expression := facts[column+factComputed]
	if !d.mariadb {
		expression = strings.NewReplacer(`\\`, `\`, `\'`, `'`).Replace(expression) // MySQL escapes it once more
	}
	uses := func(other string) bool { return strings.Contains(facts[other+factComputed], quote(column)) }
	if dependsOnSession(expression, facts) && (d.settings.TakesColumn(n, column) || slices.ContainsFunc(t.Columns, uses)) {
		t.Partial = append(t.Partial, fmt.Sprintf("virtual column %q may depend on the time or the session; name it in "+
			"column.exclude.list", column))
	}
}
