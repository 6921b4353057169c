package nats

import "strings"

// AdvisoryPrefix starts the subjects of JetStream's advisories. It is followed by STREAM.<event>.<stream>, or by
// CONSUMER.<event>.<stream>.<consumer>.
const AdvisoryPrefix = "$JS.EVENT.ADVISORY."

// HeaderAdvisoryTopic names the topic of an advisory's stream, if the two have different names.
const HeaderAdvisoryTopic = "Millstream-Topic"

// IsAdvisory reports whether a subject starts with AdvisoryPrefix.
func IsAdvisory(subject []byte) bool {
	return len(subject) >= len(AdvisoryPrefix) && string(subject[:len(AdvisoryPrefix)]) == AdvisoryPrefix
}

// CapturesAdvisories reports whether a stream's subject names advisories, and does not only match them through a leading wildcard.
func CapturesAdvisories(filter string) bool {
	return strings.HasPrefix(filter, "$JS.EVENT.") && Overlap(filter, AdvisoryPrefix+">")
}
