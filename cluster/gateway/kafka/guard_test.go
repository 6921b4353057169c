package kafka

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/record"
)

// guard stands before a port and tells nobody but "insider" that topic "secret" exists.
type guard struct{ *memPort }

func (g guard) Topics(who broker.Who) []broker.Topic {
	return slices.DeleteFunc(g.memPort.Topics(who), func(t broker.Topic) bool {
		return t.Name == "secret" && who.ClientID != "insider"
	})
}

func (g guard) Topic(who broker.Who, t broker.TopicRef) (broker.Topic, error) {
	return g.memPort.Topic(who, hide(who, t))
}

func (g guard) CheckProduce(who broker.Who, t broker.TopicRef, p record.Partition, size int) error {
	return g.memPort.CheckProduce(who, hide(who, t), p, size)
}

// hide gives a topic that who may not know of a name that there is not.
func hide(who broker.Who, t broker.TopicRef) broker.TopicRef {
	if t.Name == "secret" && who.ClientID != "insider" {
		t.Name = "absent"
	}
	return t
}

// Goal: a guard before the port decides alone who learns of a topic: the listener tells nothing that it has not been told.
// Method: every request that names topics, by a stranger and by an insider, for a topic that is hidden and for one that
// is not there; to the stranger both look the same.
func TestGuardHidesTopics(t *testing.T) {
	port := newMemPort()
	port.topic("secret", 1)
	d := openDoorOn(t, guard{port})
	asks := map[string]func(name string) kmsg.Request{
		"metadata": func(name string) kmsg.Request { return metadataRequest(9, []string{name}, false) },
		"all":      func(string) kmsg.Request { return metadataRequest(9, nil, false) },
		"produce": func(name string) kmsg.Request {
			return produceRequest(9, name, record.TopicID{}, 0, testBatch("v", 1))
		},
		"partitions": func(name string) kmsg.Request {
			r := kmsg.NewPtrDescribeTopicPartitionsRequest()
			r.Topics = []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: name}}
			return r
		},
		"elect": func(name string) kmsg.Request {
			r := kmsg.NewPtrElectLeadersRequest()
			r.Version, r.Topics = 2, []kmsg.ElectLeadersRequestTopic{{Topic: name, Partitions: []int32{0}}}
			return r
		},
		"reassign": func(name string) kmsg.Request {
			r := kmsg.NewPtrAlterPartitionAssignmentsRequest()
			p := kmsg.AlterPartitionAssignmentsRequestTopicPartition{Replicas: []int32{1}}
			r.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{
				{Topic: name, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{p}},
			}
			return r
		},
		"resources": func(string) kmsg.Request {
			r := kmsg.NewPtrListConfigResourcesRequest()
			r.Version = 1
			return r
		},
	}
	for what, ask := range asks {
		tell := func(client, name string) string {
			r := d.dial()
			r.write(kmsg.NewRequestFormatter(kmsg.FormatterClientID(client)).AppendRequest(nil, ask(name), 1))
			_, b := r.answer()
			return strings.ReplaceAll(string(b), "secret", "absent") // it is named as it was asked for
		}
		hidden, absent := tell("stranger", "secret"), tell("stranger", "absent")
		if hidden != absent {
			t.Errorf("%s: a stranger sees\n%q, and of no topic\n%q", what, hidden, absent)
		}
		if got := tell("insider", "secret"); got == hidden {
			t.Errorf("%s: an insider sees no more than a stranger: %q", what, got)
		}
	}
	if !port.takenAre(1, 0) {
		t.Error("the port was handed other records than the insider's")
	}
}
