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

// NewClusterID returns the id of a cluster that is restored from the backup.
func (m *Manifest) NewClusterID(o backup.RestoreOptions, now time.Time) string {
	unique := make([]byte, clusterUniqueBytes)
	binary.BigEndian.PutUint64(unique, uint64(now.UnixMilli())<<16)
	_, _ = rand.Read(unique[clusterTimeBytes:]) // never fails
	return m.clusterID(unique, o)
}

// RestoredAt returns the time in a cluster's id. It reports false unless the id was made for this backup and these options.
func (m *Manifest) RestoredAt(clusterID string, o backup.RestoreOptions) (unixMs int64, ok bool) {
	id, err := base64.RawURLEncoding.DecodeString(clusterID)
	if err != nil || len(id) != clusterIDBytes {
		return 0, false
	}
	return int64(binary.BigEndian.Uint64(id) >> 16), m.clusterID(id[:clusterUniqueBytes], o) == clusterID
}

func (m *Manifest) clusterID(unique []byte, o backup.RestoreOptions) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%x %s %q %t %t %d", unique, m.ID, o.Nodes, o.Local, o.NoExpiry, meta.Newest))
	return base64.RawURLEncoding.EncodeToString(slices.Concat(unique, sum[:])[:clusterIDBytes])
}
