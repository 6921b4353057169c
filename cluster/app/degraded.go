package app

import (
	"fmt"
	"strings"
	"time"
)

// DegradedFor is how long an application or a connector counts as degraded after it last dropped a record.
const DegradedFor = time.Hour

// maxDetailBytes bounds Degraded.Detail, which may quote a record.
const maxDetailBytes = 500

// Degraded says that records were recently dropped, skipped or written as dead letters. The zero value says that none was.
type Degraded struct {
	Records int64  `json:"records"`          // since each task's last period of DegradedFor without any
	Reason  string `json:"reason"`           // of the last one: "late", "dead letter", … It never quotes a record.
	Detail  string `json:"detail,omitempty"` // where that happened, and the error
	AtMs    int64  `json:"at_ms"`            // when, in milliseconds since 1970

	// Warnings counts a connector's current warnings, such as tables whose topics lack changes. The connector's status has their
	// texts.
	Warnings int64 `json:"warnings,omitempty"`
}

// Any reports whether there is a dropped record or a warning.
func (d Degraded) Any() bool { return d.Records > 0 || d.Warnings > 0 }

// NewDegraded describes records that were dropped at now.
func NewDegraded(now time.Time, records int64, reason, detail string) Degraded {
	if len(detail) > maxDetailBytes {
		detail = detail[:maxDetailBytes] + "…"
	}
	return Degraded{Records: records, Reason: reason, Detail: strings.ToValidUTF8(detail, ""), AtMs: now.UnixMilli()}
}

// AsOf returns d, without its records if the last one is at least DegradedFor older than now.
func (d Degraded) AsOf(now time.Time) Degraded {
	if now.UnixMilli()-d.AtMs >= DegradedFor.Milliseconds() {
		return Degraded{Warnings: d.Warnings}
	}
	return d
}

// Plus adds the counts, and keeps the reason of the later record.
func (d Degraded) Plus(other Degraded) Degraded {
	records, warnings := d.Records+other.Records, d.Warnings+other.Warnings
	if other.Records > 0 && other.AtMs >= d.AtMs {
		d = other
	}
	d.Records, d.Warnings = records, warnings
	return d
}

// Public returns d without its detail, for callers that may not read records.
func (d Degraded) Public() Degraded {
	d.Detail = ""
	return d
}

// String gives the count and the last reason; it is empty for the zero value.
func (d Degraded) String() string {
	if d.Warnings > 0 {
		text := fmt.Sprintf("%d warnings", d.Warnings)
		if d.Warnings == 1 {
			text = "1 warning"
		}
		d.Warnings = 0
		return strings.TrimSuffix(text+"; "+d.String(), "; ")
	}
	if d.Records == 0 {
		return ""
	}
	text := fmt.Sprintf("%d records, last: %s", d.Records, d.Reason)
	if d.Records == 1 {
		text = "1 record: " + d.Reason
	}
	if d.Detail != "" {
		text += " (" + d.Detail + ")"
	}
	return text
}

// The kinds of a DegradedEntry.
const (
	KindApplication = "application" // also a query
	KindConnector   = "connector"
)

// DegradedEntry is a degraded application or connector in a list of both.
type DegradedEntry struct {
	Kind     string   `json:"kind"`
	Name     string   `json:"name"`
	Degraded Degraded `json:"degraded"`
	Failed   bool     `json:"failed,omitempty"` // it is a job that has failed, or has failed tasks

	BlockedActors int64 `json:"blocked_actors,omitempty"` // of an application
}
