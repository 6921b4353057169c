package seek

import (
	"cmp"
	"fmt"
	"strings"
)

// taskMetadata begins the commit metadata of every stream task that has processed a record, since release 0.1.0.
const taskMetadata = "stream-time="

// CommittedByTask reports whether an offset's metadata is that of a stream task. A job commits as an ordinary member of its group, so
// nothing else tells its offsets from those of a consumer.
func CommittedByTask(metadata string) bool { return strings.HasPrefix(metadata, taskMetadata) }

// IsChangelogOf reports whether a topic is named like a changelog of the application that a group is named after.
func IsChangelogOf(topic, group string) bool {
	rest, ok := strings.CutPrefix(topic, group+"-")
	return ok && strings.HasSuffix(rest, "-changelog")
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
