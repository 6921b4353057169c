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

// Undecided implements capture.Comparable. A commit stays invisible while it waits for a synchronous standby. It takes a privilege to
// see which ones do, so with such a standby all transactions that write count.
func (d *database) Undecided(ctx context.Context) (ids []string, _ error) {
	a, err := d.query(ctx, `SELECT transactionid FROM pg_locks WHERE locktype = 'transactionid' AND mode = 'ExclusiveLock' AND granted
		AND current_setting('synchronous_standby_names') <> ''`)
	for i := range a {
		ids = append(ids, a.text(i, 0))
	}
	return ids, err
}
