package mailbox

import "strings"

// Both topics end like repartition topics, so that resets, ACLs and tiering treat them as the application's own.
const (
	mailboxInfix = "-mailbox."
	repliesInfix = "-replies."
	topicSuffix  = "-repartition"
)

// Topic names the mailbox of an actor type.
func Topic(app, actorType string) string { return app + mailboxInfix + actorType + topicSuffix }

// RepliesTopic names the topic with the replies to the callers of an actor type.
func RepliesTopic(app, actorType string) string { return app + repliesInfix + actorType + topicSuffix }

// ParseTopic is the inverse of Topic. It is unambiguous, because the name of a type has no dot.
func ParseTopic(topic string) (app, actorType string, ok bool) {
	rest, ok := strings.CutSuffix(topic, topicSuffix)
	at := strings.LastIndex(rest, mailboxInfix)
	if !ok || at < 1 || CheckType(rest[at+len(mailboxInfix):]) != nil {
		return "", "", false
	}
	return rest[:at], rest[at+len(mailboxInfix):], true
}

// StateStore names the key-value store with the states of a type. A row's key is the actor's id; see DecodeState.
func StateStore(actorType string) string { return actorType }

// SystemStore names the key-value store with the timers, request ids and unfinished messages of a type.
func SystemStore(actorType string) string { return actorType + ".system" }
