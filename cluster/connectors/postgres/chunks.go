package postgres

import (
	"context"
	"fmt"

	"github.com/millstream-io/millstream/cluster/connectors/capture"
)

// chunkReader implements capture.ChunkReader with a view that has no transaction.
type chunkReader struct{ *view }

// OpenChunks implements capture.Comparable. The reader has a database of its own, since the cache of types is not for concurrent use.
func (d *database) OpenChunks(ctx context.Context) (capture.ChunkReader, error) {
	own := newDatabase(d.task)
	err := own.open(ctx)
	if err == nil {
		_, err = own.query(ctx, fmt.Sprint("SET statement_timeout = ", capture.ChunkTimeout.Milliseconds()))
	}
	if err != nil {
		own.Close()
		return nil, err
	}
	return chunkReader{&view{d: own, conn: own.control, tables: map[capture.Name]*scan{}}}, nil
}

// ScanChunk also ends if the server does not respond.
func (r chunkReader) ScanChunk(ctx context.Context, t *capture.Table, c capture.Chunk, each func(capture.Row) error) error {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	return r.view.ScanChunk(ctx, t, c, each)
}

// End is that of the database.
func (r chunkReader) End(ctx context.Context, exact bool) (uint64, error) { return r.d.End(ctx, exact) }

// tableWriters selects the transactions that write to a table or its partitions, if the server has a synchronous standby. Unlike
// pg_partition_tree, it waits for no lock.
const tableWriters = `WITH RECURSIVE tree(oid) AS (
		SELECT c.oid FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace WHERE n.nspname = $1 AND c.relname = $2
		UNION SELECT inhrelid FROM pg_inherits JOIN tree ON inhparent = tree.oid)
	SELECT virtualtransaction FROM pg_locks WHERE locktype = 'relation' AND granted AND mode IN ('RowExclusiveLock', 'AccessExclusiveLock')
	AND database = (SELECT oid FROM pg_database WHERE datname = current_database()) AND relation IN (SELECT oid FROM tree)
	AND current_setting('synchronous_standby_names') <> ''`

// Undecided implements capture.Comparable. A commit stays invisible, and keeps its locks, while it waits for a synchronous standby. It
// takes a privilege to see which ones do, so with such a standby all writers of the table count.
func (d *database) Undecided(ctx context.Context, n capture.Name) (ids []string, _ error) {
	a, err := d.query(ctx, tableWriters, n.Space, n.Table)
	for i := range a {
		ids = append(ids, a.text(i, 0))
	}
	return ids, err
}
