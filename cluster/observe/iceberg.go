package observe

import "github.com/prometheus/client_golang/prometheus"

// IcebergTable is one table of the built-in catalog, as of its current snapshot.
type IcebergTable struct {
	Connector, Table             string
	Rows, DataFiles, DeleteFiles int64
	Bytes                        int64
	CommittedMs, NewestMs        int64 // 0 before its first rows
}

var (
	tableLabels = []string{"connector", "table"}

	tableRows        = describe("millstream_iceberg_table_rows", "The rows of an Iceberg table.", tableLabels...)
	tableDataFiles   = describe("millstream_iceberg_table_data_files", "Data files of the table's current snapshot.", tableLabels...)
	tableDeleteFiles = describe("millstream_iceberg_table_delete_files", "Delete files of the table's current snapshot.", tableLabels...)
	tableBytes       = describe("millstream_iceberg_table_bytes", "Size of the files of the table's current snapshot.", tableLabels...)
	tableCommitted   = describe("millstream_iceberg_table_last_commit_timestamp_seconds",
		"When the table's current snapshot was made; omitted without one.", tableLabels...)
	tableNewest = describe("millstream_iceberg_table_newest_record_timestamp_seconds",
		"The latest timestamp of a record in the table; omitted without one.", tableLabels...)

	icebergMetrics = []*prometheus.Desc{tableRows, tableDataFiles, tableDeleteFiles, tableBytes, tableCommitted, tableNewest}
)

func (s sink) icebergTables(all []IcebergTable) {
	for _, t := range all {
		s.gauge(tableRows, float64(t.Rows), t.Connector, t.Table)
		s.gauge(tableDataFiles, float64(t.DataFiles), t.Connector, t.Table)
		s.gauge(tableDeleteFiles, float64(t.DeleteFiles), t.Connector, t.Table)
		s.gauge(tableBytes, float64(t.Bytes), t.Connector, t.Table)
		if t.CommittedMs != 0 {
			s.gauge(tableCommitted, float64(t.CommittedMs)/1000, t.Connector, t.Table)
		}
		if t.NewestMs != 0 {
			s.gauge(tableNewest, float64(t.NewestMs)/1000, t.Connector, t.Table)
		}
	}
}
