package nats

import (
	"strings"

	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/nats"
)

// mayHear reports whether the user may receive an advisory: whether it may describe the stream, and the consumer if there is one. The
// reason of a termination may quote its message, so that needs Read on the stream. Any goroutine may call it.
func (u *user) mayHear(advisory *nats.Message) bool {
	tokens := strings.Split(string(advisory.Subject[len(nats.AdvisoryPrefix):]), ".")
	ofConsumer := len(tokens) == 4 && tokens[0] == "CONSUMER"
	if ofStream := len(tokens) == 3 && tokens[0] == "STREAM"; !ofStream && !ofConsumer {
		return false
	}
	topic, onTopic := tokens[2], access.Describe
	if tokens[1] == "MSG_TERMINATED" {
		onTopic = access.Read
	}
	headers, _ := nats.ParseHeader(advisory.Header, nil)
	for _, h := range headers {
		if h.Key == nats.HeaderAdvisoryTopic {
			topic = string(h.Value)
		}
	}
	rules := u.c.s.o.Rules
	return rules.Operations(u.who, access.Resource{Kind: access.Topic, Name: topic}).Has(onTopic) &&
		(!ofConsumer || rules.Operations(u.who, access.Resource{Kind: access.Group, Name: tokens[3]}).Has(access.Describe))
}
