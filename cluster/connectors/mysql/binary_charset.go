package mysql

// Text that passes through the character set binary is reinterpreted: two characters in latin1 may become one in utf8mb4. The column ends
// with its former type. Only MODIFY and CHANGE lead back from binary, so only the columns that they name are in doubt.

import (
	"regexp"

	"github.com/millstream-io/millstream/cluster/connectors/capture"
)

// factBinary is a key of capture.Facts: binary is the table's default, or a statement has named it since the catalog was read.
const factBinary = "\x00binary" + factComputed

var (
	// namesBinary matches tokens with spaces between them. DEFAULT is the database's character set, which may have been binary.
	namesBinary = regexp.MustCompile(`(?i)\b(char(acter)? set|charset|collate)\W+(binary|default)\b|(\)|char|character|text) byte\b`)
	hasCharset  = regexp.MustCompile(`^\w*(char|text|binary|blob|enum|set)`)
)

func (d *database) addBinaryDefaults(c *capture.Catalog, selected string) error {
	a, err := d.control.ask("SELECT table_schema, table_name FROM information_schema.tables WHERE table_collation = 'binary' AND " + selected)
	for i := range a {
		if facts := c.Tables[capture.Name{Space: a.text(i, 0), Table: a.text(i, 1)}]; len(facts) > 0 {
			facts[factBinary] = "default"
		}
	}
	return err
}
