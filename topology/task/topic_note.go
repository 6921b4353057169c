package task

// A committed offset outlasts its topic, so its metadata names the topic to which it refers, after a checksum of the cluster's id:
//
//	stream-time=1700000000000@ topic=5d41402a/00112233445566778899aabbccddeeff
//
// Another id in the same cluster means that the topic was created again, or restored. Another cluster means that a tool such as
// MirrorMaker has moved the offset with its metadata, and then the id says nothing. Earlier builds ignore the field, and drop it.

import (
	"errors"
	"fmt"
	"hash/crc32"
	"strings"

	"github.com/millstream-io/millstream/proto/record"
)

const topicNote = " topic="

// clusterNote returns the field up to the topic's id.
func clusterNote(clusterID string) string {
	return fmt.Sprintf("%s%08x/", topicNote, crc32.ChecksumIEEE([]byte(clusterID)))
}

// encodeTopic returns "" if the id is not known.
func encodeTopic(clusterID string, id record.TopicID) string {
	if id.IsZero() {
		return ""
	}
	return clusterNote(clusterID) + id.String()
}

// topicField returns what encodeTopic has written into commit metadata.
func topicField(note string) string {
	_, rest, ok := strings.Cut(note, topicNote)
	if !ok {
		return ""
	}
	rest, _, _ = strings.Cut(rest, " ")
	return topicNote + rest
}

// OfOtherTopic reports whether commit metadata was written in this cluster, but for a topic with another id.
func OfOtherTopic(note, clusterID string, id record.TopicID) bool {
	noted, sameCluster := strings.CutPrefix(topicField(note), clusterNote(clusterID))
	return sameCluster && !id.IsZero() && noted != id.String()
}

// beginInput takes the first position of an input, and has the topic's id committed with it if that is missing.
func (c *Core) beginInput(in *inputPartition, p Position) {
	in.begin(p, c.loaded)
	in.clusterID, in.noted = p.ClusterID, topicField(p.Note)+ReadDrops(p.Note).Note()+in.noted
	if p.Recreated {
		in.topicID, in.skips = p.TopicID, nil
		if in.position > 0 {
			in.truncated = true
			c.moveTo(in, p.Start, p.End)
		}
	}
	idIsMissing := p.Committed != NotCommitted && !in.topicID.IsZero() && topicField(p.Note) != encodeTopic(in.clusterID, in.topicID)
	in.dirty = in.dirty || idIsMissing || in.mustCommit
}

// followTopic takes the id of the topic that has responded to a fetch. Skips were meant for records that are gone if the task starts over.
func (in *inputPartition) followTopic(a Fetched) {
	if a.TopicID.IsZero() || a.TopicID == in.topicID {
		return
	}
	in.topicID, in.dirty = a.TopicID, in.dirty || in.committed != NotCommitted
	if startsOver := errors.As(a.Err, new(*TruncationError)); startsOver {
		in.skips = nil
	}
}
