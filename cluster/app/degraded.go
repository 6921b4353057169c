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

// Degraded says that records were lately dropped, skipped or written as dead letters. The zero value says that none was.
type Degraded struct {
	Records int64  `json:"records"`          // since the last period of DegradedFor without any
	Reason  string `json:"reason"`           // of the last one: "late", "dead letter", … It never quotes a record.
	Detail  string `json:"detail,omitempty"` // where that happened, and the error
	AtMs    int64  `json:"at_ms"`            // when, in milliseconds since 1970
}

// NewDegraded describes records that were dropped at now.
func NewDegraded(now time.Time, records int64, reason, detail string) Degraded {
	if len(detail) > maxDetailBytes {
		detail = detail[:maxDetailBytes] + "…"
	}
	return Degraded{Records: records, Reason: reason, Detail: strings.ToValidUTF8(detail, ""), AtMs: now.UnixMilli()}
}

// AsOf is d, or the zero value if its last record was DegradedFor or more before now.
func (d Degraded) AsOf(now time.Time) Degraded {
	if now.UnixMilli()-d.AtMs >= DegradedFor.Milliseconds() {
		return Degraded{}
	}
	return d
}

// Plus adds the counts, and keeps the reason of the later record.
func (d Degraded) Plus(other Degraded) Degraded {
	records := d.Records + other.Records
	if other.Records > 0 && other.AtMs >= d.AtMs {
		d = other
	}
	d.Records = records
	return d
}

// Public is d without its detail, for readers who may not see records.
func (d Degraded) Public() Degraded {
	d.Detail = ""
	return d
}

// String gives the count and the last reason; it is empty for the zero value.
func (d Degraded) String() string {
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
}
