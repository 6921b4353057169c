package servers

import "testing"

// WithFsync restarts a PostgreSQL server with its default durability until the end of the test, which must not be parallel.
func (d *Database) WithFsync(t testing.TB) {
	t.Helper()
	d.Stop()
	d.start(t, "--fsync=on", "--full_page_writes=on", "--wal_level=replica", "--shared_buffers=128MB")
	t.Cleanup(func() {
		d.Stop()
		d.Again(t)
	})
}
