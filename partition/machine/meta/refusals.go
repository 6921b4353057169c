package meta

import (
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

func topicExists(name string) error {
	return fault.New(fault.TopicAlreadyExists, "topic %s already exists", name).
		WithHint("use it, or delete it first")
}

func unknownTopic(name string) error {
	return fault.New(fault.UnknownTopicOrPartition, "topic %s does not exist", name).
		WithHint("check the name, or make the topic first")
}

func unknownTopicID(id record.TopicID) error {
	return fault.New(fault.UnknownTopicID, "there is no topic of id %s", id).
		WithHint("it was deleted: ask for the metadata again")
}

func unknownMember(id record.MemberID) error {
	return fault.New(fault.InvalidReplicaAssignment, "node %d is unknown", id).
		WithHint("name nodes that have joined the cluster")
}

func internalTopic(name, verb string) error {
	return fault.New(fault.InvalidTopic, "topic %s is internal: only the cluster itself %s it", name, verb).
		WithHint("choose another topic")
}

// Removed refuses a member that the cluster has removed.
func Removed(id record.MemberID) error {
	return fault.New(fault.FencedInstanceID, "node %d was removed from the cluster", id).
		WithHint("to use this machine again, start it with an empty data directory")
}

// fenced refuses a member whose data directory must not be used any more.
func fenced(format string, args ...any) error {
	return fault.New(fault.FencedInstanceID, format, args...).
		WithHint("do not restore it: give this node an empty data directory and let it join")
}
