package codec

import (
	"encoding/binary"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/millstream-io/millstream/topology/sql/pgcatalog"
	"github.com/millstream-io/millstream/topology/sql/pgtext"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// Column converts many values of one type, which it looks up only once. Its errors are those of Codec.Decode.
type Column struct {
	codec Codec
	typ   row.Type
	wire  pgcatalog.WireType
	plain bool // the value is its text, in both formats
	usual bool // pgtext.Parse alone reads its text
}

// Columns returns a Column for each of columns.
func (c Codec) Columns(columns []row.Column) []Column {
	all := make([]Column, len(columns))
	for i, column := range columns {
		all[i] = Column{codec: c, typ: column.Type, wire: pgcatalog.Describe(column.Type)}
		all[i].plain = all[i].IsText() && column.Type.Kind == row.Varchar && column.Type.Rules == nil
		all[i].usual = !pgcatalog.IsReference(column.Type) && !isNestedArray(column.Type)
	}
	return all
}

// TypeName is PostgreSQL's name of the type.
func (c *Column) TypeName() string { return pgtext.TypeName(c.typ) }

// Size is the length of each binary value in bytes, or negative if that varies.
func (c *Column) Size() int { return int(c.wire.Size) }

// IsText reports whether the type is one of strings, whose binary format is their text.
func (c *Column) IsText() bool {
	return c.wire.OID == pgtype.TextOID || c.wire.OID == pgtype.VarcharOID || c.wire.OID == pgtype.BPCharOID
}

// AppendBinary is Codec.AppendField for the format Binary.
func (c *Column) AppendBinary(dst []byte, v row.Value) []byte {
	switch {
	case !v.Set:
		return binary.BigEndian.AppendUint32(dst, nullLength)
	case c.plain:
		return append(binary.BigEndian.AppendUint32(dst, uint32(len(v.Text))), v.Text...)
	}
	start := len(dst) + 4
	dst = c.codec.appendBinary(append(dst, 0, 0, 0, 0), c.typ, c.wire, v)
	binary.BigEndian.PutUint32(dst[start-4:], uint32(len(dst)-start))
	return dst
}

// Parse reads the format Text from valid UTF-8. The value may refer to text.
func (c *Column) Parse(text string) (row.Value, error) {
	switch {
	case c.plain:
		return row.FromText(text), nil
	case c.usual:
		return coded(pgtext.Parse(c.typ, text, c.codec.Zone))
	}
	return coded(c.codec.parse(c.typ, text))
}

// DecodeBinary reads the format Binary.
func (c *Column) DecodeBinary(b []byte) (row.Value, error) {
	return coded(c.codec.decodeBinary(c.typ, c.wire, b))
}
