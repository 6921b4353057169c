package api

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/observe/logbuffer"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// The limits of a request for log lines.
const (
	defaultLines = 1000
	maxLines     = 10_000
	pageBytes    = 8 << 20 // from one node
	maxTextBytes = 1024    // of a name, and of the search text
)

// logRequest is the fan-out request for log lines. Its field names are wire format.
type logRequest struct {
	logbuffer.Query
	// Member is the only node that should return lines; 0: all nodes.
	Member record.MemberID
	// Cursors is nil in the first request. Later it says how far each node's log was read. A node without a cursor returns all
	// lines since BeganMs.
	Cursors map[record.MemberID]logbuffer.Cursor
	BeganMs int64
}

// ReportLogs responds to a request of Options.Logs from the log buffer of one node.
func ReportLogs(book *logbuffer.Buffer, self record.MemberID, now time.Time, asked []byte) ([]byte, error) {
	var r logRequest
	if err := json.Unmarshal(asked, &r); err != nil {
		return nil, fmt.Errorf("decode a request for log lines: %w", err)
	}
	if r.Member != 0 && r.Member != self {
		return nil, nil
	}
	if r.Cursors != nil {
		at, known := r.Cursors[self]
		r.After = &at
		if !known {
			r.SinceMs = max(r.SinceMs, r.BeganMs)
		}
	}
	return json.Marshal(book.Read(r.Query, now))
}

// parseLogRequest reads the query of a URL. Apart from Only, it leaves the choice of sources to logReader.authorize.
func parseLogRequest(v url.Values, now time.Time) (r logRequest, err error) {
	r.Query = logbuffer.Query{
		Only: v.Get("app") + v.Get("connector"), Contains: v.Get("contains"), Level: slog.LevelDebug - 4, Lines: defaultLines, Bytes: pageBytes,
	}
	r.BeganMs = now.UnixMilli()
	bad := func(name, what, hint string) (logRequest, error) {
		return logRequest{}, fault.New(fault.InvalidRequest, "%s=%.40q is %s", name, v.Get(name), what).WithHint("%s", hint)
	}
	for _, name := range []string{"app", "connector", "contains"} {
		if len(v.Get(name)) > maxTextBytes {
			return bad(name, "too long", fmt.Sprintf("give at most %d bytes", maxTextBytes))
		}
	}
	if v.Get("app") != "" && v.Get("connector") != "" {
		return bad("connector", "given together with an application", "give only one of them")
	}
	if s := v.Get("level"); s != "" && r.Level.UnmarshalText([]byte(s)) != nil {
		return bad("level", "not a level", "use debug, info, warn or error")
	}
	if s := v.Get("member"); s != "" {
		id, err := strconv.ParseUint(s, 10, 64)
		r.Member = record.MemberID(id)
		if err != nil || id == 0 {
			return bad("member", "not a node id", "`millstream cluster ls` has the ids")
		}
	}
	if s := v.Get("limit"); s != "" {
		if r.Lines, err = strconv.Atoi(s); err != nil || r.Lines < 0 || r.Lines > maxLines {
			return bad("limit", "not a number of lines", fmt.Sprintf("give 0 to %d", maxLines))
		}
	}
	if s := v.Get("since"); s != "" {
		var ok bool
		if r.SinceMs, ok = parseSince(s, now); !ok {
			return bad("since", "not a time", "give an age such as 10m, a time such as 2026-01-31T12:00:00Z, or milliseconds since 1970")
		}
	}
	return r, nil
}

func parseSince(s string, now time.Time) (ms int64, ok bool) {
	if ms, err := strconv.ParseInt(s, 10, 64); err == nil {
		return ms, ms >= 0
	}
	if age, err := time.ParseDuration(s); err == nil {
		return now.Add(-age.Abs()).UnixMilli(), true
	}
	t, err := time.Parse(time.RFC3339, strings.ReplaceAll(s, " ", "+")) // a plus that was not escaped
	return t.UnixMilli(), err == nil
}
