package tiered

import (
	"fmt"
	"strings"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/objectstore/segmentfile"
)

// Segment is an entry of a list: a segment object, or a page that stands for several adjacent ones.
type Segment struct {
	Name
	End            record.Offset // it has the batches of [Base, End); compaction may have left gaps
	Size           int64         // of the object, in bytes
	FooterSize     int           // the bytes at the end of a segment object that hold its index; 0 for a page
	MaxTimestampMs int64         // the largest of its own records, so it need not rise along a list; -1 for none
	AppendTimeMs   int64         // when its newest batch was appended; retention goes by it

	bytes, count int64 // of the segments in a page
}

// Name identifies an object. No name is used twice.
type Name struct {
	Dir      string         // see PartitionDir
	Base     record.Offset  // its first offset
	Revision uint64         // of the list for which it was written
	ID       segmentfile.ID // random
	Term     record.Epoch   // of the leader that wrote it
	Level    uint8          // 0 for a segment; a page lists entries of the level below its own
}

// IsPage reports whether the entry stands for others; see DecodePage.
func (s Segment) IsPage() bool { return s.Level > 0 }

// Bytes is the size of the segment, or of all segments of the page.
func (s Segment) Bytes() int64 {
	if s.IsPage() {
		return s.bytes
	}
	return s.Size
}

// Count is how many segments the entry stands for.
func (s Segment) Count() int64 { return max(s.count, 1) }

// Ref is what segmentfile.Open needs. It is not for a page.
func (s Segment) Ref() segmentfile.Ref {
	return segmentfile.Ref{Key: s.Key(), ID: s.ID, Size: s.Size, FooterSize: s.FooterSize}
}

const nameLayout = "%020d-%d-%d-%d-%s"

// Key is the object's key. The keys of a partition sort by base offset.
func (n Name) Key() string {
	return n.Dir + fmt.Sprintf(nameLayout, n.Base, n.Level, n.Term, n.Revision, n.ID)
}

// ParseKey is the inverse of Key. It reports false for a key of any other form.
func ParseKey(key string) (Name, bool) {
	n := Name{Dir: key[:strings.LastIndexByte(key, '/')+1]}
	var id []byte
	_, err := fmt.Sscanf(key[len(n.Dir):], nameLayout, &n.Base, &n.Level, &n.Term, &n.Revision, &id)
	ok := err == nil && n.ID.UnmarshalText(id) == nil && n.Key() == key
	return n, ok
}

// ClusterDir is the prefix of all keys that a cluster writes and deletes for tiered storage.
func ClusterDir(clusterID string) string { return "tiered/" + clusterID + "/" }

// TopicsDir is the prefix of the segments and pages of all topics of a cluster.
func TopicsDir(clusterID string) string { return ClusterDir(clusterID) + "topics/" }

// PartitionDir is the prefix of the segments and pages of one partition.
func PartitionDir(clusterID string, tp record.TopicPartition) string {
	return TopicsDir(clusterID) + tp.String() + "/"
}
