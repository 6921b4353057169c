package runner

import (
	"time"

	"github.com/millstream-io/millstream/partition/placement"
)

// copyState says whether a target has got rows of a partition that later records may delete.
type copyState uint8

const (
	notCopied copyState = iota
	copyUnreported
	copyReported
)

// reportInputs calls Attempt.Reading until it succeeds, and then every minute: there may be room for more topics by then, or a node of
// 0.3.0 may have dropped them.
func (k *sink) reportInputs() {
	if k.Reading == nil || time.Now().Before(k.inputsDue) {
		return
	}
	var topics []*placement.Topic
	for i, p := range k.parts {
		if i == 0 || p.topic != k.parts[i-1].topic {
			topics = append(topics, p.topic)
		}
	}
	if k.Reading(k.calls, topics) {
		k.inputsDue = time.Now().Add(time.Minute)
	}
}

// reportCopies calls Attempt.Copied. raw has the records that are about to be sent, if any.
func (k *sink) reportCopies(raw []fetched) {
	if k.Copied == nil {
		return
	}
	for i := range raw {
		if p := raw[i].part; p.copyState == notCopied && (p.topic.Config.Compact || raw[i].isChange()) {
			p.copyState = copyUnreported
		}
	}
	var parts []*part
	var topics []*placement.Topic
	for _, p := range k.parts {
		earlier := p.copyState == notCopied && p.topic.Config.Compact && p.done > 0 // release 0.3.0 has reported nothing
		if earlier || p.copyState == copyUnreported {
			parts, topics = append(parts, p), append(topics, p.topic)
		}
	}
	if len(parts) > 0 && k.Copied(k.calls, topics) {
		for _, p := range parts {
			p.copyState = copyReported
		}
	}
}
