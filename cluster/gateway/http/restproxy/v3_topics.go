package restproxy

import (
	"cmp"
	"maps"
	"net/http"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/record"
)

func (c *call) topics() error { return c.collection("KafkaTopic", each(c.publicTopics(), c.topicData)) }

func (c *call) topic() error {
	t, err := c.topicOfPath()
	if err != nil {
		return err
	}
	return c.ok(c.topicData(t))
}

func (c *call) topicData(t broker.Topic) object {
	data := c.plannedTopic(t.Name, len(t.Partitions), len(t.Partitions[0].Replicas))
	data["is_internal"] = t.Internal
	return data
}

func (c *call) plannedTopic(name string, partitions, replicas int) object {
	may := []string{}
	if c.Flag("include_authorized_operations") {
		allowed := c.Port.Operations(c.Who, topicResource(name))
		for op := access.Read; op <= access.IdempotentWrite; op++ {
			if allowed.Has(op) {
				may = append(may, capitals(op))
			}
		}
	}
	at := c.root().in("topics", name)
	return at.resource("KafkaTopic", object{
		"topic_name": name, "is_internal": false, "replication_factor": replicas, "partitions_count": partitions,
		"partitions": at.related("/partitions"), "configs": at.related("/configs"),
		"partition_reassignments": at.related("/partitions/-/reassignment"), "authorized_operations": may,
	})
}

type configChange struct {
	Name      string       `json:"name"`
	Value     *router.Word `json:"value"`
	Operation string       `json:"operation"`
}

func (c *call) createTopic() error {
	body := struct {
		Name        string                    `json:"topic_name"`
		Partitions  int32                     `json:"partitions_count"`
		Replicas    int16                     `json:"replication_factor"`
		Configs     router.List[configChange] `json:"configs"`
		Validate    bool                      `json:"validate_only"`
		Assignments router.List[struct {
			Partition record.Partition  `json:"partition_id"`
			Members   []record.MemberID `json:"broker_ids"`
		}] `json:"replicas_assignments"`
	}{Partitions: -1, Replicas: -1}
	const like = `{"topic_name":"orders","partitions_count":3,"configs":[{"name":"retention.ms","value":"-1"}]}`
	if err := c.DecodeLoosely(&body, like); err != nil {
		return err
	}
	t := broker.NewTopic{Name: body.Name, Partitions: body.Partitions, Replicas: body.Replicas, Configs: map[string]*string{}}
	for _, s := range body.Configs {
		t.Configs[s.Name] = (*string)(s.Value)
	}
	for _, a := range body.Assignments {
		if t.Assignment == nil {
			t.Assignment = map[record.Partition][]record.MemberID{}
		}
		t.Assignment[a.Partition] = a.Members
	}
	made, err := c.create(t, body.Validate)
	if err != nil {
		return err
	}
	data := c.plannedTopic(t.Name, int(made.Partitions), int(made.Replicas))
	if body.Validate {
		return c.ok(data)
	}
	c.Writer.Header().Set("Location", c.root().in("topics", t.Name).url)
	return c.JSON(http.StatusCreated, data)
}

// only waits for the port's response to a request with one item.
func only[A any](c *call, ask func(done func([]A))) (a A, err error) {
	all, err := broker.Await(c.Context(), ask)
	if err != nil {
		return a, err
	}
	return all[0], nil
}

func (c *call) create(t broker.NewTopic, validateOnly bool) (broker.CreatedTopic, error) {
	made, err := only(c, func(done func([]broker.CreatedTopic)) {
		c.Port.CreateTopics(c.Who, []broker.NewTopic{t}, validateOnly, c.deadline(), done)
	})
	return made, cmp.Or(err, made.Err)
}

func (c *call) growTopic() error {
	var body struct {
		Partitions int32 `json:"partitions_count"`
	}
	if err := c.DecodeLoosely(&body, `{"partitions_count":6}`); err != nil {
		return err
	}
	grown, err := only(c, func(done func([]broker.TopicResult)) {
		c.Port.CreatePartitions(c.Who, []broker.MorePartitions{{Topic: c.PathValue("topic"), Count: body.Partitions}}, false, c.deadline(), done)
	})
	if err = cmp.Or(err, grown.Err); err != nil {
		return err
	}
	return c.topic()
}

func (c *call) deleteTopic() error {
	gone, err := only(c, func(done func([]broker.DeletedTopic)) {
		c.Port.DeleteTopics(c.Who, []broker.TopicRef{{Name: c.PathValue("topic")}}, c.deadline(), done)
	})
	if err = cmp.Or(err, gone.Err); err != nil {
		return err
	}
	return c.Done()
}

func (c *call) configsOf(kind broker.ResourceType, name string) ([]config.Entry, error) {
	d := c.Port.DescribeConfigs(c.Who, []broker.ConfigResource{{Type: kind, Name: name}})[0]
	return d.Entries, d.Err
}

var sourceNames = map[config.Source]string{
	config.SourceTopic: "DYNAMIC_TOPIC_CONFIG", config.SourceBroker: "STATIC_BROKER_CONFIG", config.SourceDefault: "DEFAULT_CONFIG",
	config.SourceCluster: "DYNAMIC_DEFAULT_BROKER_CONFIG",
}

// configData adds to each entry the fields that identify its resource.
func configData(of locator, collection, kind string, entries []config.Entry, whose object) []object {
	return each(entries, func(e config.Entry) object {
		synonyms := []object{{"name": e.Key, "value": e.Value, "source": sourceNames[e.Source]}}
		if e.Source != config.SourceDefault {
			synonyms = append(synonyms, object{"name": e.Key, "value": e.Default, "source": sourceNames[config.SourceDefault]})
		}
		data := object{
			"name": e.Key, "value": e.Value, "is_default": e.Source == config.SourceDefault, "is_read_only": e.ReadOnly,
			"is_sensitive": false, "source": sourceNames[e.Source], "synonyms": synonyms,
		}
		maps.Copy(data, whose)
		return of.in(collection, e.Key).resource(kind, data)
	})
}

func (c *call) configsOfTopic() ([]object, error) {
	topic := c.PathValue("topic")
	entries, err := c.configsOf(broker.ResourceTopic, topic)
	return configData(c.root().in("topics", topic), "configs", "KafkaTopicConfig", entries, object{"topic_name": topic}), err
}

func (c *call) setConfig() error {
	var change configChange
	if err := c.DecodeLoosely(&change, `{"value":"86400000"}`); err != nil {
		return err
	}
	return c.alter(false, configChange{Name: c.PathValue("name"), Value: change.Value})
}

func (c *call) resetConfig() error {
	return c.alter(false, configChange{Name: c.PathValue("name"), Operation: "DELETE"})
}

func (c *call) alterConfigs() error {
	var body struct {
		Changes  router.List[configChange] `json:"data"`
		Validate bool                      `json:"validate_only"`
	}
	const like = `{"data":[{"name":"retention.ms","value":"-1"},{"name":"cleanup.policy","operation":"DELETE"}]}`
	if err := c.DecodeLoosely(&body, like); err != nil {
		return err
	}
	return c.alter(body.Validate, body.Changes...)
}

// alter applies all changes to the topic in the path, or none.
func (c *call) alter(validateOnly bool, changes ...configChange) error {
	a := broker.AlterConfig{Type: broker.ResourceTopic, Name: c.PathValue("topic")}
	for _, change := range changes {
		verb, known := map[string]config.Verb{"": config.Set, "SET": config.Set, "DELETE": config.Delete}[change.Operation]
		if !known {
			return refuse(badRequest, "the operation for %.100q is %.20q; it may be SET or DELETE", change.Name, change.Operation)
		}
		a.Ops = append(a.Ops, config.Op{Key: change.Name, Verb: verb, Value: (*string)(change.Value)})
	}
	altered, err := only(c, func(done func([]broker.AlteredConfig)) {
		c.Port.AlterConfigs(c.Who, []broker.AlterConfig{a}, validateOnly, c.deadline(), done)
	})
	if err = cmp.Or(err, altered.Err); err != nil {
		return err
	}
	return c.Done()
}
