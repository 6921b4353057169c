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

// The limits of a request for lines.
const (
	defaultLines = 1000
	maxLines     = 10_000
	pageBytes    = 8 << 20 // from one member
	maxTextBytes = 1024    // of a name, and of what is searched for
)

// logRequest is what all members are asked.
type logRequest struct {
	logbuffer.Query
	// Member is the only one that is to tell; 0: all.
	Member record.MemberID
	// Cursors is nil in the first request. Later it has how far each member was read. One that has not told yet tells all from
	// BeganMs on.
	Cursors map[record.MemberID]logbuffer.Cursor
	BeganMs int64
}

// ReportLogs answers a request of Options.Logs from the book of one member.
func ReportLogs(book *logbuffer.Buffer, self record.MemberID, now time.Time, asked []byte) ([]byte, error) {
	var r logRequest
	if err := json.Unmarshal(asked, &r); err != nil {
		return nil, fmt.Errorf("read a request for lines: %w", err)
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

// parseLogRequest reads the query of a URL. It leaves open whose lines are meant, but for Only.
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
		return bad("connector", "given beside an application", "ask for one of them")
	}
	if s := v.Get("level"); s != "" && r.Level.UnmarshalText([]byte(s)) != nil {
		return bad("level", "no level", "use debug, info, warn or error")
	}
	if s := v.Get("member"); s != "" {
		id, err := strconv.ParseUint(s, 10, 64)
		r.Member = record.MemberID(id)
		if err != nil || id == 0 {
			return bad("member", "no id of a member", "`millstream cluster ls` has the ids")
		}
	}
	if s := v.Get("limit"); s != "" {
		if r.Lines, err = strconv.Atoi(s); err != nil || r.Lines < 0 || r.Lines > maxLines {
			return bad("limit", "no number of lines", fmt.Sprintf("give 0 to %d", maxLines))
		}
	}
	if s := v.Get("since"); s != "" {
		var ok bool
		if r.SinceMs, ok = parseSince(s, now); !ok {
			return bad("since", "no time", "give an age such as 10m, a time such as 2026-01-31T12:00:00Z, or milliseconds since 1970")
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
