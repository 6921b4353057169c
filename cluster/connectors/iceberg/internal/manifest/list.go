package manifest

import (
	"bytes"
	"compress/flate"
	"errors"
	"fmt"
	"io"
	"strconv"

	"github.com/twmb/avro"
	"github.com/twmb/avro/ocf"

	"github.com/millstream-io/millstream/cluster/internal/iceberg"
)

// Info is an entry of a manifest list.
type Info struct {
	URL           string     `avro:"manifest_path"`
	Bytes         int64      `avro:"manifest_length"`
	SpecID        int        `avro:"partition_spec_id"`
	Content       Content    `avro:"content"` // Data, or PositionDeletes for deletes of both kinds
	Sequence      int64      `avro:"sequence_number"`
	MinSequence   int64      `avro:"min_sequence_number"`
	SnapshotID    int64      `avro:"added_snapshot_id"`
	AddedFiles    int        `avro:"added_files_count"`
	ExistingFiles int        `avro:"existing_files_count"`
	DeletedFiles  int        `avro:"deleted_files_count"`
	AddedRows     int64      `avro:"added_rows_count"`
	ExistingRows  int64      `avro:"existing_rows_count"`
	DeletedRows   int64      `avro:"deleted_rows_count"`
	Partitions    *[]Summary `avro:"partitions"`
	KeyMetadata   *[]byte    `avro:"key_metadata"`
}

// Summary has the range of one partition field in a manifest.
type Summary struct {
	HasNull bool    `avro:"contains_null"`
	HasNaN  *bool   `avro:"contains_nan"`
	Lower   *[]byte `avro:"lower_bound"`
	Upper   *[]byte `avro:"upper_bound"`
}

// LiveFiles returns how many of the manifest's files belong to its snapshots.
func (i Info) LiveFiles() int { return i.AddedFiles + i.ExistingFiles }

var parsedListSchema = avro.MustParse(listSchema)

// EncodeList returns the manifest list of a snapshot.
func EncodeList(s iceberg.Snapshot, manifests []Info) ([]byte, error) {
	parent := "null"
	if s.ParentID != 0 {
		parent = strconv.FormatInt(s.ParentID, 10)
	}
	return encode(parsedListSchema, manifests, map[string][]byte{
		"snapshot-id": strconv.AppendInt(nil, s.ID, 10), "parent-snapshot-id": []byte(parent),
		"sequence-number": strconv.AppendInt(nil, s.Sequence, 10), "format-version": []byte("2"),
	})
}

// DecodeList reads a manifest list.
func DecodeList(file []byte) (manifests []Info, err error) {
	// Earlier releases of Iceberg have given three fields other names.
	type withFormerNames struct {
		Info
		Added    int `avro:"added_data_files_count"`
		Existing int `avro:"existing_data_files_count"`
		Deleted  int `avro:"deleted_data_files_count"`
	}
	err = decode(file, func(_ *ocf.Reader, m *withFormerNames) error {
		m.AddedFiles, m.ExistingFiles, m.DeletedFiles = m.AddedFiles+m.Added, m.ExistingFiles+m.Existing, m.DeletedFiles+m.Deleted
		if m.URL == "" {
			return errors.New("an entry names no manifest")
		}
		manifests = append(manifests, m.Info)
		return nil
	})
	return manifests, err
}

func encode[T any](schema *avro.Schema, records []T, metadata map[string][]byte) ([]byte, error) {
	var file bytes.Buffer
	w, err := ocf.NewWriter(&file, schema, ocf.WithCodec(ocf.DeflateCodec(flate.BestSpeed)), ocf.WithMetadata(metadata))
	for i := 0; err == nil && i < len(records); i++ {
		err = w.Encode(&records[i])
	}
	if err == nil {
		err = w.Close()
	}
	if err != nil {
		return nil, fmt.Errorf("encode a manifest: %w", err)
	}
	return file.Bytes(), nil
}

func decode[T any](file []byte, see func(*ocf.Reader, *T) error) error {
	anyName := avro.WithLaxNames(func(string) error { return nil })
	r, err := ocf.NewReader(bytes.NewReader(file), ocf.WithDecodeOpts(avro.SkipUnknown()), ocf.WithSchemaOpts(anyName))
	if err != nil {
		return err
	}
	defer func() { _ = r.Close() }() // it only releases the codec
	for {
		var record T
		switch err := r.Decode(&record); {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		}
		if err := see(r, &record); err != nil {
			return err
		}
	}
}
