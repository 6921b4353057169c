package archive

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/partition/machine/meta"
)

// The nodes of a restored cluster write their logs independently, and must arrive at the same. So its id carries what they have to
// agree on: 6 bytes of the time in milliseconds, 6 random ones, and 4 of a hash over those, the backup and the options.
const (
	clusterTimeBytes   = 6
	clusterUniqueBytes = 12
	clusterIDBytes     = 16
)

// NewClusterID returns the id of a cluster that is restored from the backup, with the Fingerprint of its Plan.
func (m *Manifest) NewClusterID(o backup.RestoreOptions, fingerprint string, now time.Time) string {
	return m.clusterID(timedID(now)[:clusterUniqueBytes], o, fingerprint)
}

// RecoveredClusterID returns the id of a cluster that is recovered now. Its time shows which backups the cluster succeeds.
func RecoveredClusterID() string { return base64.RawURLEncoding.EncodeToString(timedID(time.Now())) }

func timedID(now time.Time) []byte {
	id := make([]byte, clusterIDBytes)
	binary.BigEndian.PutUint64(id, uint64(now.UnixMilli())<<16)
	_, _ = rand.Read(id[clusterTimeBytes:]) // never fails
	return id
}

// RestoredAt returns the time in a cluster's id. It reports false unless the id was made for this backup and these options.
func (m *Manifest) RestoredAt(clusterID string, o backup.RestoreOptions, fingerprint string) (unixMs int64, ok bool) {
	id, err := base64.RawURLEncoding.DecodeString(clusterID)
	if err != nil || len(id) != clusterIDBytes {
		return 0, false
	}
	return int64(binary.BigEndian.Uint64(id) >> 16), m.clusterID(id[:clusterUniqueBytes], o, fingerprint) == clusterID
}

func (m *Manifest) clusterID(unique []byte, o backup.RestoreOptions, fingerprint string) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%x %s %q %t %t %d%s", unique, m.ID, o.Nodes, o.Local, o.NoExpiry, meta.Newest, fingerprint))
	return base64.RawURLEncoding.EncodeToString(slices.Concat(unique, sum[:])[:clusterIDBytes])
}
