package capturestate

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/proto/record"
)

// WarnOfSharedTopics adds a warning to each table whose rows a truncation of another has deleted, for the readers of their topic.
func WarnOfSharedTopics(tables []Table) {
	truncated := map[string][]*Table{}
	for i := range tables {
		if t := &tables[i]; t.TruncatedMs > 0 {
			truncated[t.Topic] = append(truncated[t.Topic], t)
		}
	}
	for i := range tables {
		t := &tables[i]
		cleared := func(by *Table) bool { return by != t && by.TruncatedMs > t.ReadMs && by.TruncatedMs >= t.TruncatedMs }
		if !t.Dropped && t.Name != "" && slices.ContainsFunc(truncated[t.Topic], cleared) {
			t.Warnings = append(slices.Clip(t.Warnings), fmt.Sprintf("table %q shares its topic with a table whose truncation has deleted the "+
				"rows of both: run %s (--dismiss only clears this warning)", t.Schema+"."+t.Name, SnapshotCommand(t.Connector, t.Schema+"."+t.Name)))
		}
	}
}

// headerEnds is on the truncation before a snapshot. It has an offset for each partition, as in "12,0,7". All records below those are
// older than the truncation, so a table loses nothing with them.
const headerEnds = "ms-ends"

// EndsHeader returns the header for a truncation that is about to be written to a topic with these ends.
func EndsHeader(ends []record.Offset) record.Header {
	texts := make([]string, len(ends))
	for p, end := range ends {
		texts[p] = strconv.FormatInt(int64(end), 10)
	}
	return record.Header{Key: headerEnds, Value: []byte(strings.Join(texts, ","))}
}

// Ends is the inverse of EndsHeader. It returns nil if that header is missing or invalid.
func Ends(headers []record.Header) (ends []record.Offset) {
	at := slices.IndexFunc(headers, func(h record.Header) bool { return h.Key == headerEnds })
	if at < 0 {
		return nil
	}
	for text := range strings.SplitSeq(string(headers[at].Value), ",") {
		end, err := strconv.ParseInt(text, 10, 64)
		if err != nil {
			return nil
		}
		ends = append(ends, record.Offset(end))
	}
	return ends
}

// CoveredEnd returns the offset below which a truncation certainly covers the records of partition p. The truncation is at an offset of
// the partition in, and has these Ends.
func CoveredEnd(p, in int, offset record.Offset, ends []record.Offset) record.Offset {
	switch {
	case p == in:
		return offset
	case p < len(ends):
		return ends[p]
	}
	return 0
}

// RefillCommands returns the shell commands that replace the rows of a topic with those of its tables. Without truncate, they only
// write all rows again.
func RefillCommands(topic string, compacted, truncate bool, tables []Table) (all []string) {
	flag := ""
	if truncate {
		flag = " --truncate"
	}
	for _, t := range tables {
		if t.Name == "" || t.Dropped {
			continue
		}
		if flag != "" && compacted { // it would reject the truncation, which has no key
			all = append(all, "millstream topic alter "+topic+" --config cleanup.policy=delete")
		}
		// A second truncation of a shared topic would delete the first table's rows.
		all, flag = append(all, SnapshotCommand(t.Connector, t.Schema+"."+t.Name)+flag), ""
	}
	return all
}
