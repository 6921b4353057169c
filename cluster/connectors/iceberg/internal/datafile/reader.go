package datafile

// The reader inverts the writer. It matches the wanted fields to the file's columns by ID, and keeps a cursor in each such column. The
// levels of a part's first column then say whether the part is null, and where a list ends.

import (
	"errors"
	"fmt"
	"io"
	"math/bits"
	"slices"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/format"

	"github.com/millstream-io/millstream/cluster/connectors/iceberg/internal/cell"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
)

const (
	// readBudget is shared by the read buffers of all columns.
	readBudget = 8 << 20
	// maxRowBytes is for a row whose lists have gained many fields since it was written.
	maxRowBytes = 16 << 20
)

// ErrUnreadable is in the chain of the error about a file whose layout or types this package does not read.
var ErrUnreadable = errors.New("the file cannot be read here")

// source is a wanted field in a file.
type source struct {
	kind    iceberg.Kind
	column  *parquet.Column // nil if the file lacks the field
	parts   []source
	cursors []*cursor // of all its columns
}

// cursor reads one column of one row group.
type cursor struct {
	column int
	pages  parquet.Pages
	page   parquet.Page
	values parquet.ValueReader
	buffer []parquet.Value
	ready  []parquet.Value
	err    error
}

// Read calls see with the position and the encoding of each row, as a struct of the given fields. The bytes are valid during the call.
// wanted, which may be nil, can exclude the row groups with the positions [from, to).
func Read(file io.ReaderAt, size int64, fields []iceberg.Field, wanted func(from, to int64) bool, see func(int64, []byte) error,
) (err error) {
	defer func() {
		if r := recover(); r != nil { // parquet-go panics at some damage
			err = fmt.Errorf("%w: %v", ErrUnreadable, r)
		}
	}()
	buffer := 1 << (bits.Len(uint(min(max(readBudget/max(len(fields), 1), 8<<10), 1<<20))) - 1)
	f, err := parquet.OpenFile(file, size, parquet.SkipPageIndex(true), parquet.SkipBloomFilters(true), parquet.ReadBufferSize(buffer))
	if err != nil {
		return err
	}
	root := source{kind: iceberg.Struct, column: f.Root()}
	if err := root.matchFields(fields); err != nil {
		return err
	}
	var from int64
	for _, group := range f.RowGroups() {
		to := from + group.NumRows()
		if wanted == nil || wanted(from, to) {
			if err := root.readGroup(group, from, see); err != nil {
				return err
			}
		}
		from = to
	}
	return nil
}

func (s *source) readGroup(group parquet.RowGroup, from int64, see func(int64, []byte) error) error {
	for _, c := range s.cursors {
		*c = cursor{column: c.column, pages: group.ColumnChunks()[c.column].Pages(), buffer: c.buffer}
		defer c.close()
	}
	var row []byte
	for position := range group.NumRows() {
		row = s.appendFields(row[:0])
		for _, c := range s.cursors {
			if c.err != nil {
				return c.err
			}
		}
		if err := see(from+position, row); err != nil {
			return err
		}
	}
	return nil
}

// matchFields finds the fields of a struct, or the parts of a list's or a map's element, among the columns of a group.
func (s *source) matchFields(fields []iceberg.Field) error {
	columns := s.column.Columns()
	if s.kind != iceberg.Struct {
		if len(columns) != 1 || !columns[0].Repeated() || len(columns[0].Columns()) != len(fields) {
			return fmt.Errorf("%w: the column %.100q has a former layout of lists", ErrUnreadable, s.column.Name())
		}
		columns = columns[0].Columns()
	}
	if slices.ContainsFunc(columns, func(c *parquet.Column) bool { return c.ID() == 0 }) {
		return fmt.Errorf("%w: its columns have no field IDs", ErrUnreadable)
	}
	s.parts = make([]source, len(fields))
	for i, f := range fields {
		p := &s.parts[i]
		at := slices.IndexFunc(columns, func(c *parquet.Column) bool { return c.ID() == f.ID })
		if at < 0 {
			continue
		}
		p.kind, p.column = f.Type.Kind, columns[at]
		if err := p.match(f); err != nil {
			return err
		}
		s.cursors = append(s.cursors, p.cursors...)
	}
	return nil
}

func (s *source) match(f iceberg.Field) error {
	switch {
	case f.Type.IsNested() == s.column.Leaf(), s.column.Repeated(), s.column.Leaf() && !stores(s.column.Type(), f.Type):
		return fmt.Errorf("%w: the column %.100q is not stored as a %s", ErrUnreadable, f.Name, f.Type)
	case s.column.Leaf():
		s.cursors = []*cursor{{column: s.column.Index(), buffer: make([]parquet.Value, 128)}}
		return nil
	}
	err := s.matchFields(f.Type.Fields)
	if err == nil && len(s.cursors) == 0 { // nothing would tell whether it is null, or how long it is
		return fmt.Errorf("%w: the column %.100q has none of its present fields", ErrUnreadable, f.Name)
	}
	return err
}

// stores reports whether a column holds values of a type, or of one that it was widened from.
func stores(column parquet.Type, t iceberg.Type) bool {
	physical := column.Kind()
	var logical any
	if l := column.LogicalType(); l != nil {
		logical = l.Value
	}
	switch t.Kind {
	case iceberg.Boolean:
		return physical == parquet.Boolean
	case iceberg.Int, iceberg.Date:
		return physical == parquet.Int32
	case iceberg.Long:
		return physical == parquet.Int32 || physical == parquet.Int64
	case iceberg.Float, iceberg.Double:
		return physical == parquet.Float || physical == parquet.Double && t.Kind == iceberg.Double
	case iceberg.Decimal:
		d, ok := logical.(*format.DecimalType)
		return ok && int(d.Scale) == t.Scale && int(d.Precision) <= t.Precision && physical != parquet.ByteArray
	case iceberg.Time:
		l, ok := logical.(*format.TimeType)
		return ok && isMicros(l.Unit)
	case iceberg.Timestamp, iceberg.TimestampTZ:
		l, ok := logical.(*format.TimestampType)
		return ok && isMicros(l.Unit)
	case iceberg.UUID:
		return physical == parquet.FixedLenByteArray && column.Length() == 16
	case iceberg.Fixed:
		return physical == parquet.FixedLenByteArray && column.Length() == t.Length
	}
	return physical == parquet.ByteArray
}

func isMicros(unit format.TimeUnit) bool {
	_, ok := unit.Value.(*format.MicroSeconds)
	return ok
}

func (s *source) appendFields(dst []byte) []byte {
	dst = cell.Open(dst)
	for i := range s.parts {
		dst = s.parts[i].appendValue(dst)
	}
	return cell.Close(dst)
}

func (s *source) appendValue(dst []byte) []byte {
	if s.column == nil {
		return cell.AppendNull(dst)
	}
	first, present := s.cursors[0], s.column.MaxDefinitionLevel()
	if !first.fill() {
		first.fail()
		return cell.AppendNull(dst)
	}
	switch definition := first.ready[0].DefinitionLevel(); {
	case definition < present:
		s.skip()
		return cell.AppendNull(dst)
	case s.kind == iceberg.Struct:
		return s.appendFields(dst)
	case s.kind != iceberg.List && s.kind != iceberg.Map:
		dst = appendPrimitive(dst, s.kind, &first.ready[0])
		first.ready = first.ready[1:]
		return dst
	case definition == present:
		s.skip()
		return cell.Close(cell.Open(dst))
	}
	dst = cell.Open(dst)
	for further := s.column.MaxRepetitionLevel() + 1; ; {
		for i := range s.parts {
			dst = s.parts[i].appendValue(dst)
		}
		if len(dst) > maxRowBytes {
			first.err, first.ready = fmt.Errorf("%w: a row has more than %d bytes", ErrUnreadable, maxRowBytes), nil
		}
		if !first.fill() || first.ready[0].RepetitionLevel() != further {
			return cell.Close(dst)
		}
	}
}

// skip passes the one value that each column has for a part that is null or empty.
func (s *source) skip() {
	for _, c := range s.cursors {
		if c.fill() {
			c.ready = c.ready[1:]
		} else {
			c.fail()
		}
	}
}

func appendPrimitive(dst []byte, k iceberg.Kind, v *parquet.Value) []byte {
	switch v.Kind() {
	case parquet.Boolean:
		if v.Boolean() {
			return cell.AppendInt(dst, 1)
		}
		return cell.AppendInt(dst, 0)
	case parquet.Int32:
		return cell.AppendInt(dst, int64(v.Int32()))
	case parquet.Int64:
		return cell.AppendInt(dst, v.Int64())
	case parquet.Float:
		return cell.Append(dst, cell.FromFloat(float64(v.Float())))
	case parquet.Double:
		return cell.Append(dst, cell.FromFloat(v.Double()))
	}
	if k == iceberg.Decimal {
		return cell.Append(dst, cell.FromDigits(v.ByteArray()))
	}
	return cell.AppendBytes(dst, v.ByteArray())
}

// fill reports whether there is a next value.
func (c *cursor) fill() bool { return len(c.ready) > 0 || c.refill() }

func (c *cursor) refill() bool {
	for c.err == nil {
		if c.values != nil {
			n, err := c.values.ReadValues(c.buffer)
			if err != nil && !errors.Is(err, io.EOF) {
				c.err = err
				return false
			}
			if c.ready = c.buffer[:n]; n > 0 {
				return true
			}
			parquet.Release(c.page)
			c.page, c.values = nil, nil
		}
		page, err := c.pages.ReadPage()
		if err != nil {
			if !errors.Is(err, io.EOF) {
				c.err = err
			}
			return false
		}
		c.page, c.values = page, page.Values()
	}
	return false
}

func (c *cursor) fail() {
	if c.err == nil {
		c.err = fmt.Errorf("%w: a column ends before its row group", ErrUnreadable)
	}
}

func (c *cursor) close() {
	if c.page != nil {
		parquet.Release(c.page)
	}
	_ = c.pages.Close() // it only returns buffers
}
