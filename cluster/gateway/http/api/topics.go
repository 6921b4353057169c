package api

import (
	"cmp"
	"net/http"
	"net/url"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

type listedTopic struct {
	Name       string `json:"name"`
	Partitions int    `json:"partitions"`
	Replicas   int    `json:"replicas"`
	Internal   bool   `json:"internal"`
	Mirror     string `json:"mirror,omitempty"`
}

type shownTopic struct {
	Name       string           `json:"name"`
	Internal   bool             `json:"internal"`
	Mirror     string           `json:"mirror,omitempty"`
	Replicas   int              `json:"replicas"`
	Partitions []shownPartition `json:"partitions"`
	Configs    []shownConfig    `json:"configs"`
}

// shownPartition has -1 for an unknown value, and 0 for no leader.
type shownPartition struct {
	Partition record.Partition  `json:"partition"`
	Leader    record.MemberID   `json:"leader"`
	Replicas  []record.MemberID `json:"replicas"`
	Start     record.Offset     `json:"start"`
	End       record.Offset     `json:"end"`
	Bytes     int64             `json:"bytes"`
	NewestMs  int64             `json:"newest_ms"`
	Tiering   *broker.Tiering   `json:"tiering,omitempty"`
	Error     string            `json:"error,omitempty"`
}

type shownConfig struct {
	Name     string `json:"name"`
	Value    string `json:"value"`
	Default  bool   `json:"default"`
	ReadOnly bool   `json:"read_only"`
	Doc      string `json:"doc,omitempty"`
	Note     string `json:"note,omitempty"`
}

func (c call) topic(name string) (broker.Topic, error) {
	return c.Port.Topic(c.Who, broker.TopicRef{Name: name})
}

// refresh returns the current metadata of a topic. It fails if the topic was deleted, even if a new one has its name.
func (c call) refresh(was broker.Topic) (broker.Topic, error) {
	t, err := c.topic(was.Name)
	if fault.CodeOf(err) == fault.UnknownTopicOrPartition || err == nil && t.ID != was.ID {
		err = fault.New(fault.UnknownTopicOrPartition, "topic %q has been deleted", was.Name)
	}
	return t, err
}

func topicNamed(name string) access.Resource { return access.Resource{Kind: access.Topic, Name: name} }

func replicasOf(t broker.Topic) int { return len(t.Partitions[0].Wished()) }

func partitionsOf(t broker.Topic) []broker.PartitionName {
	all := make([]broker.PartitionName, len(t.Partitions))
	for n := range all {
		all[n] = broker.PartitionName{Topic: t.Name, Partition: record.Partition(n)}
	}
	return all
}

func noPartition(t broker.Topic, n int) error {
	return fault.New(fault.UnknownTopicOrPartition, "topic %q has no partition %d", t.Name, n).
		WithHint("its partitions are 0 to %d", len(t.Partitions)-1)
}

func (c call) listTopics() error {
	topics := []listedTopic{}
	for _, t := range c.Port.Topics(c.Who) {
		topics = append(topics, listedTopic{t.Name, len(t.Partitions), replicasOf(t), t.Internal, t.Mirror})
	}
	return c.JSON(http.StatusOK, map[string]any{"topics": topics})
}

func (c call) showTopic() error { return c.respondWithTopic(http.StatusOK, c.PathValue("topic")) }

// respondWithTopic leaves out the settings if the caller may not see them.
func (c call) respondWithTopic(status int, name string) error {
	t, err := c.topic(name)
	if err != nil {
		return err
	}
	logs, err := broker.Await(c.Context(), func(done func([]broker.PartitionLog)) {
		broker.DescribeLogs(c.Port, c.Who, partitionsOf(t), c.Now().Add(lookupTimeout), done)
	})
	if err != nil {
		return err
	}
	s := shownTopic{Name: t.Name, Internal: t.Internal, Mirror: t.Mirror, Replicas: replicasOf(t), Configs: []shownConfig{}}
	for n, l := range logs {
		p := shownPartition{Partition: record.Partition(n), Start: l.Start, End: l.End, Bytes: l.Bytes, NewestMs: l.NewestMs, Tiering: l.Tiering}
		if lead := c.Port.Leader(c.Who, broker.TopicRef{Name: t.Name}, p.Partition); lead.Known {
			p.Leader = lead.Member
		}
		for _, r := range t.Partitions[n].Replicas {
			p.Replicas = append(p.Replicas, r.Member)
		}
		if l.Err != nil {
			p.Error = l.Err.Error()
		}
		s.Partitions = append(s.Partitions, p)
	}
	if c.Port.Operations(c.Who, topicNamed(name)).Has(access.DescribeConfigs) {
		for _, e := range c.Port.DescribeConfigs(c.Who, []broker.ConfigResource{{Type: broker.ResourceTopic, Name: name}})[0].Entries {
			s.Configs = append(s.Configs, shownConfig{e.Key, e.Value, e.Source != config.SourceTopic, e.ReadOnly, e.Doc, e.Note})
		}
	}
	return c.JSON(status, s)
}

func (c call) createTopic() error {
	const like = `{"name":"orders","partitions":3,"configs":{"retention.ms":"86400000"}}`
	var body struct {
		Name       string                  `json:"name"`
		Partitions int32                   `json:"partitions"`
		Replicas   int16                   `json:"replicas"`
		Configs    map[string]*router.Word `json:"configs"`
	}
	if err := c.Decode(&body, like); err != nil {
		return err
	}
	if body.Name == "" {
		return invalid("the body names no topic").WithHint("send one like %s", like)
	}
	t := broker.NewTopic{
		Name: body.Name, Partitions: cmp.Or(body.Partitions, -1), Replicas: cmp.Or(body.Replicas, -1), Configs: map[string]*string{},
	}
	for key, value := range body.Configs {
		t.Configs[key] = (*string)(value)
	}
	if err := c.create(t); err != nil {
		return err
	}
	c.Writer.Header().Set("Location", "/api/v1/topics/"+url.PathEscape(t.Name))
	return c.respondToChange(http.StatusCreated, t.Name)
}

func (c call) create(t broker.NewTopic) error {
	return only(c.Context(), func(done func([]broker.CreatedTopic)) {
		c.Port.CreateTopics(c.Who, []broker.NewTopic{t}, false, c.by(), done)
	}, func(a broker.CreatedTopic) error { return a.Err })
}

// respondToChange succeeds for a caller that may change a topic but not describe it, because the change has been made.
func (c call) respondToChange(status int, name string) error {
	if !c.Port.Operations(c.Who, topicNamed(name)).Has(access.Describe) {
		return c.JSON(status, shownTopic{Name: name, Partitions: []shownPartition{}, Configs: []shownConfig{}})
	}
	return c.respondWithTopic(status, name)
}

// alterTopic validates both changes before it makes either.
func (c call) alterTopic() error {
	name := c.PathValue("topic")
	var body struct {
		Partitions *int32                  `json:"partitions"`
		Configs    map[string]*router.Word `json:"configs"`
	}
	if err := c.Decode(&body, `{"partitions":6,"configs":{"retention.ms":"86400000","cleanup.policy":null}}`); err != nil {
		return err
	}
	if body.Partitions != nil {
		if t, err := c.topic(name); err != nil {
			return err
		} else if int(*body.Partitions) == len(t.Partitions) {
			body.Partitions = nil
		}
	}
	if body.Partitions == nil && len(body.Configs) == 0 {
		return c.showTopic()
	}
	for _, try := range []bool{true, false} {
		if err := c.configure(name, body.Configs, try); err != nil {
			return err
		}
		if body.Partitions == nil {
			continue
		}
		err := only(c.Context(), func(done func([]broker.TopicResult)) {
			c.Port.CreatePartitions(c.Who, []broker.MorePartitions{{Topic: name, Count: *body.Partitions}}, try, c.by(), done)
		}, func(a broker.TopicResult) error { return a.Err })
		if err != nil {
			return err
		}
	}
	return c.respondToChange(http.StatusOK, name)
}

func (c call) configure(name string, settings map[string]*router.Word, try bool) error {
	if len(settings) == 0 {
		return nil
	}
	change := broker.AlterConfig{Type: broker.ResourceTopic, Name: name, Ops: configOps(settings)}
	return only(c.Context(), func(done func([]broker.AlteredConfig)) {
		c.Port.AlterConfigs(c.Who, []broker.AlterConfig{change}, try, c.by(), done)
	}, func(a broker.AlteredConfig) error { return a.Err })
}

func (c call) deleteTopic() error {
	err := only(c.Context(), func(done func([]broker.DeletedTopic)) {
		c.Port.DeleteTopics(c.Who, []broker.TopicRef{{Name: c.PathValue("topic")}}, c.by(), done)
	}, func(a broker.DeletedTopic) error { return a.Err })
	if err != nil {
		return err
	}
	return c.Done()
}
