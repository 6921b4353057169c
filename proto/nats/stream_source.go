package nats

import (
	"fmt"
	"strconv"
	"strings"
)

// The headers of a message that a stream has copied from one of its sources.
const (
	HeaderStreamSource   = "Nats-Stream-Source"
	HeaderCounterSources = "Nats-Counter-Sources" // JSON: the totals that a counter includes, by stream and subject
)

// StreamSource is the value of HeaderStreamSource. No field has a space.
type StreamSource struct {
	Stream                string
	Sequence              uint64
	Filters, Destinations string // of the source, with a form feed between several
	Subject               string // in the origin
	Tag                   string // tells the stream that it has made the copy itself, and of which origin
}

// Append appends the header's value.
func (s StreamSource) Append(dst []byte) []byte {
	return fmt.Appendf(dst, "%s %d %s %s %s %s", s.Stream, s.Sequence, s.Filters, s.Destinations, s.Subject, s.Tag)
}

// ParseStreamSource reads what Append has written. Earlier versions of nats-server write no tag, or no subject either.
func ParseStreamSource(value []byte) (StreamSource, bool) {
	if len(value) == 0 {
		return StreamSource{}, false
	}
	fields := strings.SplitN(string(value), " ", 7)
	if len(fields) < 4 || len(fields) > 6 {
		return StreamSource{}, false
	}
	fields = append(fields, "", "")
	sequence, err := strconv.ParseUint(fields[1], 10, 64)
	return StreamSource{fields[0], sequence, fields[2], fields[3], fields[4], fields[5]}, err == nil
}
