package manifest

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"

	"github.com/twmb/avro"
	"github.com/twmb/avro/ocf"

	"github.com/millstream-io/millstream/cluster/connectors/iceberg/internal/cell"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
)

// Content is the kind of a file.
type Content int32

// The kinds of files.
const (
	Data Content = iota
	PositionDeletes
	EqualityDeletes
)

// Status says what the snapshot that wrote a manifest has done to a file.
type Status int32

// The statuses. Only a Deleted file is no part of the table.
const (
	Existing Status = iota
	Added
	Deleted
)

// Parquet is the only Format that is written.
const Parquet = "PARQUET"

// Entry is an entry of a manifest.
type Entry struct {
	Status Status `avro:"status"`
	// An Added entry may leave these three to be inherited.
	SnapshotID   *int64 `avro:"snapshot_id"`
	Sequence     *int64 `avro:"sequence_number"`
	FileSequence *int64 `avro:"file_sequence_number"`
	File         File   `avro:"data_file"`
}

// File describes a data file or a delete file.
type File struct {
	Content Content `avro:"content"`
	URL     string  `avro:"file_path"`
	Format  string  `avro:"file_format"`
	// Partition is the result of cell.Partitioner.Append. AvroPartition is only set while the file is encoded or decoded.
	Partition     string         `avro:"-"`
	AvroPartition map[string]any `avro:"partition"`
	Rows          int64          `avro:"record_count"`
	Bytes         int64          `avro:"file_size_in_bytes"`

	ColumnSizes *[]Pair[int64]  `avro:"column_sizes"`
	Values      *[]Pair[int64]  `avro:"value_counts"`
	Nulls       *[]Pair[int64]  `avro:"null_value_counts"`
	NaNs        *[]Pair[int64]  `avro:"nan_value_counts"`
	Lower       *[]Pair[[]byte] `avro:"lower_bounds"`
	Upper       *[]Pair[[]byte] `avro:"upper_bounds"`

	// Only other programs set these.
	KeyMetadata  *[]byte  `avro:"key_metadata"`
	SplitOffsets *[]int64 `avro:"split_offsets"`
	EqualityIDs  *[]int32 `avro:"equality_ids"`
	SortOrderID  *int32   `avro:"sort_order_id"`
	DataFile     *string  `avro:"referenced_data_file"`
}

// Pair is a statistic of the column with a field ID.
type Pair[T any] struct {
	ID    int `avro:"key"`
	Value T   `avro:"value"`
}

// Encode returns a manifest that a snapshot adds, and its entry in the list, without the URL. The entries are all of data or all of
// deletes, and there is at least one.
func Encode(entries []Entry, s iceberg.Snapshot, schema iceberg.Schema, p *cell.Partitioner) ([]byte, Info, error) {
	info := Info{
		SpecID: p.Spec.ID, Content: min(entries[0].File.Content, PositionDeletes), Sequence: s.Sequence, MinSequence: s.Sequence,
		SnapshotID: s.ID,
	}
	ranges, encoded := make([]cell.Range, len(p.Types)), make([]Entry, len(entries))
	for i, e := range entries {
		info.count(e)
		var partition cell.Value
		partition.Decode([]byte(e.File.Partition))
		e.File.AvroPartition = map[string]any{}
		for j, t := range p.Types {
			v := partition.Part(j)
			ranges[j].Kind, e.File.AvroPartition[partitionName(p.Spec.Fields[j])] = t.Kind, toAvro(t, v)
			ranges[j].Add(&v)
		}
		encoded[i] = e
	}
	info.Partitions = new(summaries(ranges))
	avroSchema, err := avro.Parse(entrySchema(partitionSchema(p)))
	if err != nil {
		return nil, info, fmt.Errorf("encode a manifest: %w", err)
	}
	schemaJSON, _ := json.Marshal(schema) // these types cannot fail
	specJSON, _ := json.Marshal(append([]iceberg.PartitionField{}, p.Spec.Fields...))
	file, err := encode(avroSchema, encoded, map[string][]byte{
		"schema": schemaJSON, "schema-id": []byte(strconv.Itoa(schema.ID)), "format-version": []byte("2"),
		"partition-spec": specJSON, "partition-spec-id": []byte(strconv.Itoa(p.Spec.ID)),
		"content": []byte([]string{"data", "deletes"}[info.Content]),
	})
	info.Bytes = int64(len(file))
	return file, info, err
}

func (i *Info) count(e Entry) {
	switch e.Status {
	case Added:
		i.AddedFiles, i.AddedRows = i.AddedFiles+1, i.AddedRows+e.File.Rows
	case Existing:
		i.ExistingFiles, i.ExistingRows, i.MinSequence = i.ExistingFiles+1, i.ExistingRows+e.File.Rows, min(i.MinSequence, *e.Sequence)
	default:
		i.DeletedFiles, i.DeletedRows = i.DeletedFiles+1, i.DeletedRows+e.File.Rows
	}
}

func summaries(ranges []cell.Range) []Summary {
	all := make([]Summary, len(ranges))
	for i, r := range ranges {
		all[i] = Summary{HasNull: r.Nulls > 0, HasNaN: new(r.NaNs > 0)}
		if lower, upper := r.Bounds(0); lower != nil {
			all[i].Lower, all[i].Upper = &lower, &upper
		}
	}
	return all
}

// Decode calls see with each entry of a manifest that is not Deleted. Without p, the entries get no Partition.
func Decode(file []byte, info Info, p *cell.Partitioner, see func(*Entry) error) error {
	var names map[int]string
	return decode(file, func(r *ocf.Reader, e *Entry) (err error) {
		if e.File.URL == "" || e.File.Rows < 0 || e.File.Bytes < 0 {
			return errors.New("an entry describes no file")
		}
		if e.Status == Deleted {
			return nil
		}
		e.SnapshotID = cmp.Or(e.SnapshotID, &info.SnapshotID)
		if e.Sequence = cmp.Or(e.Sequence, &info.Sequence); e.Status == Added {
			e.FileSequence = cmp.Or(e.FileSequence, &info.Sequence)
		}
		if p != nil {
			if names == nil {
				names = partitionNames(r.Metadata()["avro.schema"])
			}
			if e.File.Partition, err = partitionOf(e.File.AvroPartition, names, p); err != nil {
				return err
			}
		}
		e.File.AvroPartition = nil
		return see(e)
	})
}
