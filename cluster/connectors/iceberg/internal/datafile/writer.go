package datafile

// Parquet stores each primitive part of a row in a column of its own. Two levels beside each value restore the nesting: the definition
// level counts the optional and repeated parts above it that are present, and the repetition level says in which list it is a further
// element. For an optional list of optional numbers:
//
//	row         value, repetition, definition
//	null        -, 0, 0
//	[]          -, 0, 1
//	[7, null]   7, 0, 3   then   -, 1, 2

import (
	"fmt"
	"io"
	"slices"

	"github.com/cespare/xxhash/v2"
	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/compress"
	"github.com/parquet-go/parquet-go/compress/zstd"

	"github.com/millstream-io/millstream/cluster/connectors/iceberg/internal/cell"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
)

const (
	// Rows are given to the columns in batches of this many rows or bytes. The first is a sample, which only the bytes limit.
	batchRows  = 256
	batchBytes = 256 << 10
	// The columns also get them once they have this many values.
	batchValues = 1 << 16
	// maxRowValues is for a row whose lists have gained many fields since it was accepted.
	maxRowValues = 4 << 20
	// groupBytes limits the rows of a row group, before compression. A writer holds one group in memory.
	groupBytes = 32 << 20
	// The buffers for pages, and the dictionaries, of all columns each share this much.
	columnBudget = 4 << 20
	// boundLength is where the bounds of strings are cut, as Iceberg's default has it.
	boundLength = 16
)

// Codecs has the compressions by the names that Iceberg gives them.
var Codecs = map[string]compress.Codec{
	"zstd": &zstd.Codec{Level: zstd.SpeedFastest}, "snappy": &parquet.Snappy, "gzip": &parquet.Gzip, "uncompressed": &parquet.Uncompressed,
}

// Stats describes a written file.
type Stats struct {
	Rows, Bytes int64
	Columns     []ColumnStats // of the primitive columns outside lists and maps
}

// ColumnStats is what a manifest says about a column of a file.
type ColumnStats struct {
	ID           int
	cell.Range          // its kind and counts
	Lower, Upper []byte // nil: unknown
}

// Writer writes one file.
type Writer struct {
	file    columnFile // nil until the first values have shown which encodings suit them
	options []parquet.WriterOption
	out     counter
	root    part
	leaves  []*part

	batch    []byte // encoded rows
	row      cell.Value
	rows     int64
	batched  int
	values   int    // that the columns have not got yet
	inGroup  int    // bytes of rows
	decimals []byte // the digits that the batch's values refer to
}

// columnFile is a file that takes values by column. parquet-go's generic writer also prepares for Go values, and panics at some schemas.
type columnFile interface {
	ColumnWriters() []*parquet.ColumnWriter
	Flush() error
	Close() error
}

// part is a field, at its place in the schema.
type part struct {
	field      iceberg.Field
	parts      []part
	definition int // where it is present
	repetition int // of a further element, if it is a list or a map

	leaves int // its columns

	// Of a primitive field.
	column int
	values []parquet.Value // of the batch
	stats  *cell.Range     // nil inside a list or a map
}

type counter struct {
	io.Writer
	bytes int64
}

func (c *counter) Write(b []byte) (int, error) {
	n, err := c.Writer.Write(b)
	c.bytes += int64(n)
	return n, err
}

// NewWriter begins a file with these columns. codec is a key of Codecs.
func NewWriter(out io.Writer, fields []iceberg.Field, codec string) *Writer {
	w := &Writer{out: counter{Writer: out}, options: []parquet.WriterOption{parquet.Compression(Codecs[codec])}}
	w.root.field = iceberg.Field{Required: true, Type: iceberg.Type{Kind: iceberg.Struct, Fields: fields}}
	w.place(&w.root, 0, 0, nil)
	return w
}

// begin creates the file, with the values that the columns have so far as a sample.
func (w *Writer) begin() {
	share, plain := min(max(columnBudget/len(w.leaves), 4<<10), 256<<10), map[int]bool{}
	for _, leaf := range w.leaves {
		plain[leaf.field.ID] = leaf.field.Type.Kind == iceberg.String && dictionaryBytes(leaf.values) > share
	}
	w.file = parquet.NewWriter(&w.out, append(w.options, parquet.NewSchema("table", groupOf(w.root.field.Type.Fields, plain)),
		parquet.PageBufferSize(share), parquet.DictionaryMaxBytes(int64(share)), parquet.DataPageStatistics(false))...)
}

// dictionaryBytes estimates the size of the dictionary for the column that some strings are from. parquet-go gives up a dictionary that
// is too large only after a page of each row group, which may be all its values.
//
// Among n values that are drawn from d, about n²/2d repeat an earlier one.
func dictionaryBytes(sample []parquet.Value) int {
	seen, repeats, size := make(map[uint64]bool, len(sample)), 0, 0
	for i := range sample {
		if v := &sample[i]; !v.IsNull() {
			hash := xxhash.Sum64(v.ByteArray())
			if seen[hash] {
				repeats++
			} else {
				seen[hash], size = true, size+len(v.ByteArray())
			}
		}
	}
	return size * max(len(seen)/(2*repeats+2), 1)
}

// place gives a part and its parts their levels and columns. path leads to it in the Parquet schema.
func (w *Writer) place(p *part, definition, repetition int, path []string) {
	t := p.field.Type
	if !p.field.Required {
		definition++
	}
	p.definition = definition
	switch t.Kind {
	case iceberg.List:
		definition, repetition, path = definition+1, repetition+1, append(path, "list")
	case iceberg.Map:
		definition, repetition, path = definition+1, repetition+1, append(path, "key_value")
	}
	p.repetition, p.parts = repetition, make([]part, len(t.Fields))
	for i, f := range t.Fields {
		p.parts[i].field = f
		w.place(&p.parts[i], definition, repetition, append(slices.Clone(path), f.Name))
		p.leaves += p.parts[i].leaves
	}
	if t.IsNested() {
		return
	}
	p.leaves, p.column, w.leaves = 1, len(w.leaves), append(w.leaves, p)
	if repetition == 0 {
		p.stats = &cell.Range{Kind: t.Kind}
	}
	// Readers would skip rows by Parquet's own bounds: they leave out NaN, and parquet-go orders a decimal's bytes without their sign.
	if t.Kind == iceberg.Float || t.Kind == iceberg.Double || t.Kind == iceberg.Decimal && t.Precision > int64Digits ||
		t.Kind == iceberg.Binary { // these would only be large
		w.options = append(w.options, parquet.SkipPageBounds(path...))
	}
}

// Write adds an encoded row, which it copies.
func (w *Writer) Write(row []byte) error {
	w.batch = append(w.batch, row...)
	w.rows++
	if w.batched++; (w.batched < batchRows || w.file == nil) && len(w.batch) < batchBytes {
		return nil
	}
	return w.flush()
}

// Rows returns the position of the next row.
func (w *Writer) Rows() int64 { return w.rows }

func (w *Writer) flush() error {
	for rest := w.batch; len(rest) > 0; {
		rest = w.row.Decode(rest)
		err := w.shred(&w.root, &w.row, 0)
		if err == nil && (len(rest) == 0 || w.values >= batchValues) {
			err = w.writeColumns()
		}
		if err != nil {
			return err
		}
	}
	w.inGroup += len(w.batch)
	if w.batch, w.batched = w.batch[:0], 0; w.inGroup < groupBytes {
		return nil
	}
	w.inGroup = 0
	return w.file.Flush()
}

func (w *Writer) writeColumns() error {
	if w.file == nil {
		w.begin()
	}
	for i, column := range w.file.ColumnWriters() {
		leaf := w.leaves[i]
		if _, err := column.WriteRowValues(leaf.values); err != nil {
			return err
		}
		if leaf.values = leaf.values[:0]; cap(leaf.values) > 4*batchRows && len(w.leaves) > 16 { // or each column would keep its peak
			leaf.values = nil
		}
	}
	w.values, w.decimals = 0, w.decimals[:0]
	return nil
}

var null cell.Value

// shred gives the columns of a part their values. repetition is the level of the first.
func (w *Writer) shred(p *part, v *cell.Value, repetition int) error {
	if len(v.Parts) == 0 {
		w.values += p.leaves
	}
	switch kind := p.field.Type.Kind; {
	case w.values > maxRowValues:
		return fmt.Errorf("%w: a row has more than %d values", ErrUnreadable, maxRowValues)
	case !v.Set && p.field.Required:
		return fmt.Errorf("the required column %.100q is null", p.field.Name)
	case !v.Set:
		p.addNulls(repetition, p.definition-1)
	case kind == iceberg.Struct:
		for i := range p.parts {
			field := &null
			if i < len(v.Parts) {
				field = &v.Parts[i]
			}
			if err := w.shred(&p.parts[i], field, repetition); err != nil {
				return err
			}
		}
	case kind == iceberg.List || kind == iceberg.Map:
		if len(v.Parts) == 0 {
			p.addNulls(repetition, p.definition)
		}
		for i := range v.Parts {
			if i == len(p.parts) { // the second element or entry
				repetition = p.repetition
			}
			if err := w.shred(&p.parts[i%len(p.parts)], &v.Parts[i], repetition); err != nil {
				return err
			}
		}
	default:
		p.values = append(p.values, parquet.Value{})
		value := &p.values[len(p.values)-1]
		w.setPrimitive(value, &p.field.Type, v)
		value.SetRepetitionLevel(repetition)
		value.SetDefinitionLevel(p.definition)
		value.SetColumnIndex(p.column)
		if p.stats != nil {
			p.stats.Add(v)
		}
	}
	return nil
}

func (p *part) addNulls(repetition, definition int) {
	for i := range p.parts {
		p.parts[i].addNulls(repetition, definition)
	}
	if !p.field.Type.IsNested() {
		p.values = append(p.values, parquet.NullValue().Level(repetition, definition, p.column))
		if p.stats != nil {
			p.stats.Add(&null)
		}
	}
}

// setPrimitive stores a value in its place, because a parquet.Value is slow to return and to copy.
func (w *Writer) setPrimitive(to *parquet.Value, t *iceberg.Type, v *cell.Value) {
	switch kind := t.Kind; {
	case kind == iceberg.String, kind == iceberg.Binary:
		*to = parquet.ByteArrayValue(v.Bytes)
	case kind == iceberg.Boolean:
		*to = parquet.BooleanValue(v.Int != 0)
	case kind == iceberg.Int, kind == iceberg.Date, kind == iceberg.Decimal && t.Precision <= int32Digits:
		*to = parquet.Int32Value(int32(v.Int))
	case kind == iceberg.Float:
		*to = parquet.FloatValue(float32(v.Float()))
	case kind == iceberg.Double:
		*to = parquet.DoubleValue(v.Float())
	case kind == iceberg.UUID, kind == iceberg.Fixed:
		*to = parquet.FixedLenByteArrayValue(v.Bytes)
	case kind == iceberg.Decimal && t.Precision > int64Digits:
		from := len(w.decimals)
		w.decimals = v.AppendDigits(w.decimals, cell.DecimalBytes(t.Precision))
		*to = parquet.FixedLenByteArrayValue(w.decimals[from:])
	default:
		*to = parquet.Int64Value(v.Int)
	}
}

// Close ends the file.
func (w *Writer) Close() (Stats, error) {
	if err := w.flush(); err != nil {
		return Stats{}, err
	}
	if w.file == nil { // it has no rows
		w.begin()
	}
	if err := w.file.Close(); err != nil {
		return Stats{}, err
	}
	stats := Stats{Rows: w.rows, Bytes: w.out.bytes}
	for _, leaf := range w.leaves {
		if leaf.stats == nil {
			continue
		}
		c, length := ColumnStats{ID: leaf.field.ID, Range: *leaf.stats}, boundLength
		if c.ID == DeleteFields[0].ID { // readers match a delete file to its data files by these bounds
			length = 0
		}
		c.Lower, c.Upper = c.Bounds(length)
		stats.Columns = append(stats.Columns, c)
	}
	return stats, nil
}
