package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
)

// topicOf returns one topic, or the error that it does not exist. work is the operation that the command is about to perform on
// it.
func topicOf(ctx context.Context, cl *client.Client, work access.Operation, name string) (client.TopicMetadata, error) {
	topics, err := topicsOf(ctx, cl, work, []string{name})
	if err != nil {
		return client.TopicMetadata{}, err
	}
	return topics[0], nil
}

// topicsOf returns topics, deduplicated and sorted by name, or the error that one does not exist.
func topicsOf(ctx context.Context, cl *client.Client, work access.Operation, names []string) ([]client.TopicMetadata, error) {
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	topics, err := cl.Topics(ctx, names...)
	if err != nil {
		return nil, refused(fmt.Sprintf("topic %q could not be looked up", strings.Join(names, ", ")), err)
	}
	for _, t := range topics {
		if errors.Is(t.Err, fault.UnknownTopicOrPartition) {
			return nil, noSuchTopic(t.Name)
		}
		if t.Err == nil {
			continue
		}
		f := refused(fmt.Sprintf("topic %q could not be looked up", t.Name), t.Err)
		if errors.Is(t.Err, fault.TopicDenied) {
			if command := ruleFor(ctx, cl, work, t.Name); command != "" {
				f = f.hint("an administrator can allow it: %s", command)
			}
		}
		return nil, f
	}
	return topics, nil
}

// ruleFor returns the command that allows the operation on a topic, and thereby its lookup, so that the user needs an
// administrator only once. It returns "" if another ACL would not help.
func ruleFor(ctx context.Context, cl *client.Client, work access.Operation, topic string) (command string) {
	me, err := cl.WhoAmI(ctx)
	if err != nil {
		return ""
	}
	for _, op := range []access.Operation{access.Describe, work} {
		e, err := cl.Explain(ctx, access.Question{
			User: me.User, Host: me.Host, Operation: op, Resource: access.Resource{Kind: access.Topic, Name: topic},
		})
		if err != nil || e.Rule != nil {
			return ""
		}
		command = e.Command
	}
	return command
}
