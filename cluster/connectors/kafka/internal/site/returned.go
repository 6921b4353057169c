package site

import (
	"fmt"

	"github.com/millstream-io/millstream/proto/record"
)

// ReturnedPrefix begins each ReturnedKey.
const ReturnedPrefix = "reverse/group/"

// ReturnedKey names the source offset that the way back keeps for a group's offset that it commits in the other cluster. Its note
// contains the ID of the topic here.
func ReturnedKey(topic string, n record.Partition, group string) string {
	return fmt.Sprintf("%s%s/%d/%s", ReturnedPrefix, topic, n, group)
}
