package restproxy

import (
	"net"
	"slices"
	"strconv"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/record"
)

func (c *call) clusters() error { return c.collection("KafkaCluster", []object{c.clusterData()}) }

func (c *call) cluster() error { return c.ok(c.clusterData()) }

func (c *call) clusterData() object {
	at := c.root()
	data := object{
		"acls": at.related("/acls"), "brokers": at.related("/brokers"), "broker_configs": at.related("/broker-configs"),
		"consumer_groups": at.related("/consumer-groups"), "topics": at.related("/topics"),
		"partition_reassignments": at.related("/topics/-/partitions/-/reassignment"),
	}
	if controller := c.Port.Cluster(c.Who).Controller; controller != 0 {
		data["controller"] = at.in("brokers", controller).related("")
	}
	return at.resource("KafkaCluster", data)
}

func (c *call) brokers() error { return c.collection("KafkaBroker", each(c.members(), c.brokerData)) }

// memberOfPath also finds a broker that is down, because replicas link to it.
func (c *call) memberOfPath() (member, error) {
	for _, m := range c.Port.Cluster(c.Who).Members {
		if strconv.FormatUint(uint64(m.ID), 10) == c.PathValue("broker") {
			return member{m.ID, m.Address, m.Rack}, nil
		}
	}
	return member{}, refuse(notFound, "there is no broker %.20q; GET the list to see which there are", c.PathValue("broker"))
}

func (c *call) broker() error {
	m, err := c.memberOfPath()
	if err != nil {
		return err
	}
	return c.ok(c.brokerData(m))
}

func (c *call) brokerData(m member) object {
	at := c.root().in("brokers", m.id)
	host, port, _ := net.SplitHostPort(m.address) // both are null without a Kafka listener
	number, _ := strconv.Atoi(port)
	return at.resource("KafkaBroker", object{
		"broker_id": m.id, "host": orNull(host), "port": orNull(number), "rack": orNull(m.rack),
		"configs": at.related("/configs"), "partition_replicas": at.related("/partition-replicas"),
	})
}

func (c *call) brokerReplicas() error {
	m, err := c.memberOfPath()
	if err != nil {
		return err
	}
	var data []object
	for _, p := range c.assignmentsOf(c.Port.Topics(c.Who)...) {
		if slices.Contains(p.replicas, m.id) {
			data = append(data, c.replicaData(p, m.id))
		}
	}
	return c.collection("KafkaReplica", data)
}

func (c *call) configsOfBroker() ([]object, error) {
	m, err := c.memberOfPath()
	if err != nil {
		return nil, err
	}
	entries, err := c.configsOf(broker.ResourceBroker, c.PathValue("broker"))
	return configData(c.root().in("brokers", m.id), "configs", "KafkaBrokerConfig", entries, object{"broker_id": m.id}), err
}

func (c *call) configsOfCluster() ([]object, error) {
	entries, err := c.configsOf(broker.ResourceBroker, "")
	return configData(c.root(), "broker-configs", "KafkaClusterConfig", entries, object{"config_type": "BROKER"}), err
}

func (c *call) partitionLocator(topic string, p record.Partition) locator {
	return c.root().in("topics", topic).in("partitions", p)
}

func (c *call) partitions() error {
	t, err := c.topicOfPath()
	if err != nil {
		return err
	}
	return c.collection("KafkaPartition", each(c.assignmentsOf(t), c.partitionData))
}

func (c *call) assignmentOfPath() (assignment, error) {
	t, p, err := c.partitionOfPath(notFound)
	if err != nil {
		return assignment{}, err
	}
	return c.assignmentOf(t, p), nil
}

func (c *call) partition() error {
	p, err := c.assignmentOfPath()
	if err != nil {
		return err
	}
	return c.ok(c.partitionData(p))
}

func (c *call) partitionData(p assignment) object {
	at := c.partitionLocator(p.topic, p.partition)
	data := object{
		"topic_name": p.topic, "partition_id": p.partition, "replicas": at.related("/replicas"), "reassignment": at.related("/reassignment"),
	}
	if p.leader != 0 {
		data["leader"] = at.in("replicas", p.leader).related("")
	}
	return at.resource("KafkaPartition", data)
}

func (c *call) replicasOfPath() ([]object, error) {
	p, err := c.assignmentOfPath()
	return each(p.replicas, func(m record.MemberID) object { return c.replicaData(p, m) }), err
}

func (c *call) replicaData(p assignment, m record.MemberID) object {
	return c.partitionLocator(p.topic, p.partition).in("replicas", m).resource("KafkaReplica", object{
		"topic_name": p.topic, "partition_id": p.partition, "broker_id": m, "is_leader": m == p.leader,
		"is_in_sync": slices.Contains(p.inSync, m), "broker": c.root().in("brokers", m).related(""),
	})
}

// reassignments lists those of one partition, or of all if the path has "-" in place of a name.
func (c *call) reassignments() error {
	if c.PathValue("partition") != "-" {
		p, err := c.assignmentOfPath()
		switch {
		case err != nil:
			return err
		case len(p.next) == 0:
			return refuse(notFound, "partition %d of topic %q is not being moved", p.partition, p.topic)
		}
		return c.ok(c.reassignmentData(p))
	}
	topics := c.Port.Topics(c.Who)
	if c.PathValue("topic") != "-" {
		t, err := c.topicOfPath()
		if err != nil {
			return err
		}
		topics = []broker.Topic{t}
	}
	moving := slices.DeleteFunc(c.assignmentsOf(topics...), func(p assignment) bool { return len(p.next) == 0 })
	return c.collection("KafkaReassignment", each(moving, c.reassignmentData))
}

func (c *call) reassignmentData(p assignment) object {
	at := c.partitionLocator(p.topic, p.partition)
	return at.below("reassignment").resource("KafkaReassignment", object{
		"topic_name": p.topic, "partition_id": p.partition, "replicas": at.related("/replicas"),
		"adding_replicas": without(p.next, p.replicas), "removing_replicas": without(p.replicas, p.next),
	})
}
