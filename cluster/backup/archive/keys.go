package archive

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/segmentfile"
)

const (
	manifestsDir = "backups/"
	dataDir      = "data/"
	leasesDir    = "leases/"
	partsDir     = "parts/"
	receiptsDir  = "receipts/"
	marksDir     = "damaged/"
	runsDir      = "runs/"
	releasedDir  = "released/"
	restoresDir  = "restores/"

	segmentLayout = dataDir + "%x/%d/%020d-%020d-%x.%s"
)

var (
	manifestPattern = regexp.MustCompile(`^` + manifestsDir + `(\d{8}-\d{6}-[0-9a-f]{8})\.manifest$`)
	leasePattern    = regexp.MustCompile(`^(` + leasesDir + `(backup|prune)-[0-9a-f]{10})(?:[0-9a-f]{6}|\` + endedSuffix + `)$`)
	receiptPattern  = regexp.MustCompile(`^` + receiptsDir + `(\d{8}-\d{6}-[0-9a-f]{8})$`)
	releasePattern  = regexp.MustCompile(`^` + releasedDir + `\d{8}-\d{6}-[0-9a-f]{8}$`)
	runPattern      = regexp.MustCompile(`^` + runsDir + `([0-9a-f]{16})(-\d+|\` + endedSuffix + `)$`)
	partPattern     = regexp.MustCompile(`^` + partsDir + `[0-9a-f]{16}-\d+$`)
)

// NewID returns the id of a backup with a cut at that time. Ids sort by time, to the millisecond.
func NewID(at time.Time) string {
	return fmt.Sprintf("%s%05x", idPrefix(at), rand.N(1<<20))
}

func idPrefix(at time.Time) string {
	return fmt.Sprintf("%s-%03d", at.UTC().Format("20060102-150405"), at.Nanosecond()/1e6)
}

func manifestKey(id string) string { return manifestsDir + id + ".manifest" }

func markKey(segment string) string { return marksDir + strings.TrimPrefix(segment, dataDir) }

// PartKey is where a node puts its share of a manifest.
func PartKey(session uint64, node record.MemberID) string {
	return fmt.Sprintf(partsDir+"%016x-%d", session, node)
}

// Ref locates a segment of a partition.
func (s Segment) Ref(tp record.TopicPartition) segmentfile.Ref {
	kind := "local"
	if s.Tiered {
		kind = "tiered"
	}
	if s.KeyID != "" {
		kind += "-" + s.KeyID
	}
	return segmentfile.Ref{Key: fmt.Sprintf(segmentLayout, tp.Topic[:], tp.Partition, s.From, s.To, s.ID[:], kind), ID: s.ID, Size: s.Size}
}

// parseSegment is the inverse of Segment.Ref. It reports false for any other object.
func parseSegment(o objectstore.Object) (tp record.TopicPartition, s Segment, ok bool) {
	var topic, id []byte
	var kind string
	_, err := fmt.Sscanf(o.Key, segmentLayout, &topic, &tp.Partition, &s.From, &s.To, &id, &kind)
	copy(tp.Topic[:], topic)
	copy(s.ID[:], id)
	kind, s.KeyID, _ = strings.Cut(kind, "-")
	s.Size, s.Tiered = o.Size, kind == "tiered"
	return tp, s, err == nil && s.From < s.To && keyIDPattern.MatchString(s.KeyID) && s.Ref(tp).Key == o.Key
}
