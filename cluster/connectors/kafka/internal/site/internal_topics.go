package site

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/mirror"
)

var queryTopics = regexp.MustCompile(`^(sql-[a-z0-9_]*-\d+)-.+-(changelog|repartition)$`)

// IsOfQuery reports whether a topic is named like an internal topic of one of Millstream's SQL queries.
func IsOfQuery(topic string) bool { return queryTopics.MatchString(topic) }

// QueryGroup returns the group of the query that a topic with IsOfQuery is named after.
func QueryGroup(topic string) string { return queryTopics.ReplaceAllString(topic, "$1") }

// repartitionSuffixes end the names of the topics from which Kafka Streams (KIP-204, KIP-213) and Millstream's applications delete what
// they have processed.
var repartitionSuffixes = []string{"-repartition", "-subscription-registration-topic", "-subscription-response-topic"}

// IsPurged reports whether a topic loses only records that its one reader has committed. A copy does not need those, because that
// reader's offsets are copied too.
func IsPurged(t mirror.Topic) bool {
	hasRetention := t.Settings["retention.ms"] != "-1" || cmp.Or(t.Settings["retention.bytes"], "-1") != "-1"
	return !hasRetention && slices.ContainsFunc(repartitionSuffixes, func(suffix string) bool { return strings.HasSuffix(t.Name, suffix) })
}
