package seek

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// taskMetadata begins the commit metadata of every stream task that has processed a record, since release 0.1.0.
const taskMetadata = "stream-time="

// CommittedByTask reports whether an offset's metadata is that of a stream task. A job commits as an ordinary member of its group, so
// nothing else tells its offsets from those of a consumer.
func CommittedByTask(metadata string) bool { return strings.HasPrefix(metadata, taskMetadata) }

// IsChangelogOf reports whether a topic is named like a changelog of the application that a group is named after. If other
// applications fit too, the longest name has it: shop-eu-totals-changelog belongs to shop-eu, and not to shop.
func IsChangelogOf(topic, group string, others ...string) bool {
	rest, ok := strings.CutPrefix(topic, group+"-")
	fitsBetter := func(other string) bool { return len(other) > len(group) && IsChangelogOf(topic, other) }
	return ok && strings.HasSuffix(rest, "-changelog") && !slices.ContainsFunc(others, fitsBetter)
}

// ResetAdvice says what to do in place of moving or deleting the offsets of an application, a job or a SQL query. input is
// one of its partitions, such as "orders/0", or empty.
func ResetAdvice(group, input string) string {
	if strings.HasPrefix(group, "sql-") {
		return "a SQL query begins anew if you drop and create it: `millstream sql -e 'SHOW QUERIES'` lists the queries"
	}
	return fmt.Sprintf("`millstream app skip %s %s@OFFSET` passes a record, `millstream app reset %[1]s` begins anew",
		group, cmp.Or(input, "TOPIC/PARTITION"))
}
