package restproxy

import (
	"cmp"
	"crypto/rand"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/pattern"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	// maxNameBytes bounds the names of an instance, of its group and of its topics.
	maxNameBytes = 255
	// maxPatternBytes bounds the pattern of a subscription, and maxPatternSteps its size with repetitions expanded.
	maxPatternBytes = 4 << 10
	maxPatternSteps = 10_000
	// maxNamed bounds the topics or partitions that one request to an instance names.
	maxNamed = 10_000
)

type instanceSettings struct {
	Name       string      `json:"name"`
	ID         string      `json:"id"` // the older name of Name
	Format     format      `json:"format"`
	Reset      string      `json:"auto.offset.reset"`
	Isolation  string      `json:"isolation.level"`
	AutoCommit router.Word `json:"auto.commit.enable"`
	AsInKafka  router.Word `json:"enable.auto.commit"`
	WaitMs     router.Word `json:"consumer.request.timeout.ms"`
}

func (s instanceSettings) consumer(group string) (consumer, error) {
	k := consumer{group: group, id: cmp.Or(s.Name, s.ID, "rest-consumer-"+strings.ToLower(rand.Text()))}
	k.format = cmp.Or(format(strings.ToLower(string(s.Format))), formatBinary)
	switch strings.ToLower(s.Reset) {
	case "", "latest", "largest":
		k.start = client.FromLatest()
	case "earliest", "smallest":
		k.start = client.FromEarliest()
	default:
		return k, refuse(invalidSettings, "auto.offset.reset is %.40q; it may be earliest or latest", s.Reset)
	}
	switch strings.ToLower(s.Isolation) {
	case "", "read_uncommitted":
	case "read_committed":
		k.isolation = client.ReadCommitted
	default:
		return k, refuse(invalidSettings, "isolation.level is %.40q; it may be read_uncommitted or read_committed", s.Isolation)
	}
	auto := cmp.Or(s.AutoCommit, s.AsInKafka, "true")
	k.autoCommit = strings.EqualFold(string(auto), "true")
	ms, err := strconv.ParseInt(cmp.Or(string(s.WaitMs), "-1"), 10, 64)
	k.wait = pollWait(ms, defaultPollWait)
	switch {
	case err != nil:
		return k, refuse(invalidSettings, "consumer.request.timeout.ms is %.40q; it must be a whole number", s.WaitMs)
	case !k.autoCommit && !strings.EqualFold(string(auto), "false"):
		return k, refuse(invalidSettings, "auto.commit.enable is %.40q; it may be true or false", auto)
	case !slices.Contains(v2Formats, k.format):
		return k, refuse(invalidSettings, "the format is %.40q; it may be one of %v", s.Format, v2Formats)
	case len(k.id) > maxNameBytes || len(group) > maxNameBytes || k.id == "." || k.id == "..":
		return k, refuse(invalidSettings, "the names of an instance and of its group are part of a URL, and may have %d bytes", maxNameBytes)
	}
	return k, nil
}

// pollWait clamps a timeout in milliseconds. For a negative one it returns otherwise.
func pollWait(ms int64, otherwise time.Duration) time.Duration {
	if ms < 0 {
		return otherwise
	}
	return max(time.Duration(min(ms, maxPollWait.Milliseconds()))*time.Millisecond, minPollWait)
}

func (c *call) createInstance() error {
	var s instanceSettings
	if err := c.DecodeLoosely(&s, `{"name":"one","format":"json","auto.offset.reset":"earliest"}`); err != nil {
		return err
	}
	k, err := s.consumer(c.PathValue("group"))
	if err == nil && languageOf[k.format] != "" {
		err = c.p.needRegistry(invalidSettings)
	}
	if err == nil {
		err = c.Port.Authorize(c.Who, access.Read, k.resource())
	}
	if err == nil {
		err = c.p.Instances.add(nameOf(c.Who, k.group, k.id), k)
	}
	if err != nil {
		return err
	}
	path := "/consumers/" + url.PathEscape(k.group) + "/instances/" + url.PathEscape(k.id)
	return c.okV2(object{"instance_id": k.id, "base_uri": origin(c.Request, cmp.Or(c.p.Address, c.Host)) + path})
}

func (c *call) instanceName() instanceName {
	return nameOf(c.Who, c.PathValue("group"), c.PathValue("instance"))
}

// instanceRequest is the body of any request to an instance.
type instanceRequest struct {
	Topics     router.List[string]      `json:"topics"`
	Pattern    *string                  `json:"topic_pattern"`
	Partitions router.List[v2Partition] `json:"partitions"`
	Offsets    router.List[v2Offset]    `json:"offsets"`
}

type v2Partition struct {
	Topic     string            `json:"topic"`
	Partition *record.Partition `json:"partition"`
}

type v2Offset struct {
	v2Partition
	Offset   *record.Offset `json:"offset"`
	Metadata string         `json:"metadata"`
}

func (p v2Partition) name() client.TopicPartition {
	return client.TopicPartition{Topic: p.Topic, Partition: *p.Partition}
}

func (o instanceRequest) check() error {
	incomplete := func(p v2Partition) bool { return p.Topic == "" || p.Partition == nil || *p.Partition < 0 }
	switch {
	case max(len(o.Topics), len(o.Partitions), len(o.Offsets)) > maxNamed:
		return refuse(unprocessable, "a request may name %d topics or partitions", maxNamed)
	case slices.ContainsFunc(o.Topics, func(t string) bool { return t == "" || len(t) > maxNameBytes }):
		return refuse(unprocessable, "the name of a topic is empty, or has more than %d bytes", maxNameBytes)
	case slices.ContainsFunc(o.Partitions, incomplete):
		return refuse(unprocessable, `each of partitions must be like {"topic":"orders","partition":0}`)
	case slices.ContainsFunc(o.Offsets, func(o v2Offset) bool { return incomplete(o.v2Partition) || o.Offset == nil }):
		return refuse(unprocessable, `each of offsets must be like {"topic":"orders","partition":0,"offset":12}`)
	}
	return nil
}

// onInstance reads the body before it locks the instance, so that a slow sender blocks no other request. A caller that has lost
// its permission on the group may still delete the instance.
func onInstance(route func(*call, *instance, instanceRequest) error) func(*call) error {
	return func(c *call) error {
		var o instanceRequest
		if err := c.DecodeLoosely(&o, `{"topics":["orders"]}, or {"partitions":[{"topic":"orders","partition":0}]}`); err != nil {
			return err
		}
		if err := o.check(); err != nil {
			return err
		}
		return c.p.Instances.use(c.Context(), c.instanceName(), true, func(in *instance) error {
			if c.Method != "DELETE" {
				if err := c.Port.Authorize(c.Who, access.Read, in.resource()); err != nil {
					return err
				}
			}
			return route(c, in, o)
		})
	}
}

func (c *call) deleteInstance(in *instance, _ instanceRequest) error {
	in.finish(c.Context())
	c.p.Instances.delete(in)
	return c.Done()
}

func (c *call) subscription(in *instance, _ instanceRequest) error {
	if in.pattern != nil && in.ownClient == nil {
		in.match(c)
	}
	return c.okV2(object{"topics": append([]string{}, in.topics...)})
}

func (c *call) subscribe(in *instance, o instanceRequest) error {
	var compiled *regexp.Regexp
	switch {
	case len(in.assigned) > 0:
		return refuse(illegalState, "the instance has partitions assigned; DELETE its subscription first, which takes them away")
	case o.Topics != nil && o.Pattern != nil:
		return refuse(illegalState, "a subscription has topics or a topic_pattern, not both")
	case o.Topics == nil && o.Pattern == nil:
		return refuse(unprocessable, `a subscription is like {"topics":["orders"]} or {"topic_pattern":"orders-.*"}`)
	case o.Pattern != nil && len(*o.Pattern) > maxPatternBytes:
		return refuse(unprocessable, "topic_pattern may have %d bytes", maxPatternBytes)
	case o.Pattern != nil && pattern.Steps(*o.Pattern) > maxPatternSteps:
		return refuse(unprocessable, "topic_pattern repeats too much; write * or + in the place of large counts")
	case o.Pattern != nil:
		var err error
		if compiled, err = regexp.Compile(*o.Pattern); err != nil {
			return refuse(unprocessable, "topic_pattern is not an RE2 regular expression: %v", err)
		}
		compiled.Longest()
	}
	topics := slices.Compact(slices.Sorted(slices.Values(o.Topics)))
	if err := c.mayRead(topics...); err != nil {
		return err
	}
	in.pattern, in.matched = compiled, 0
	if compiled != nil {
		in.match(c)
	} else if !slices.Equal(topics, in.topics) {
		in.finish(c.Context())
		in.topics = topics
	}
	return c.Done()
}

func (c *call) mayRead(topics ...string) error {
	for _, t := range topics {
		if err := c.Port.Authorize(c.Who, access.Read, topicResource(t)); err != nil {
			return err
		}
	}
	return nil
}

func (c *call) unsubscribe(in *instance, _ instanceRequest) error {
	in.finish(c.Context())
	in.topics, in.pattern, in.assigned = nil, nil, nil
	return c.Done()
}

func (c *call) assignments(in *instance, _ instanceRequest) error {
	parts := in.assigned
	if in.subscribed() {
		parts = each(in.positions(), func(o client.GroupOffset) client.TopicPartition { return o.TopicPartition })
	}
	return c.okV2(object{"partitions": each(parts, func(p client.TopicPartition) v2Partition { return v2Partition{p.Topic, &p.Partition} })})
}

// assign keeps the offsets of partitions that stay assigned.
func (c *call) assign(in *instance, o instanceRequest) error {
	switch {
	case in.subscribed():
		return refuse(illegalState, "the instance has a subscription; DELETE that first")
	case o.Partitions == nil:
		return refuse(unprocessable, `an assignment is like {"partitions":[{"topic":"orders","partition":0}]}`)
	}
	parts := each(o.Partitions, v2Partition.name)
	if err := c.readable(parts); err != nil {
		return err
	}
	slices.SortFunc(parts, byName)
	staying := slices.DeleteFunc(in.positions(), func(o client.GroupOffset) bool {
		_, stays := slices.BinarySearchFunc(parts, o.TopicPartition, byName)
		return !stays
	})
	in.finish(c.Context())
	in.assigned = slices.Compact(parts)
	err := in.read(c)
	for i := 0; err == nil && i < len(staying); i++ {
		err = in.source.Seek(c.Context(), staying[i].Topic, client.FromOffset(staying[i].Offset), staying[i].Partition)
	}
	if err != nil {
		return err
	}
	return c.Done()
}

func byName(a, b client.TopicPartition) int {
	return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
}

// readable returns an error if the partitions cannot be assigned.
func (c *call) readable(parts []client.TopicPartition) error {
	for _, p := range parts {
		if err := c.mayRead(p.Topic); err != nil {
			return err
		}
		t, err := c.topicNamed(p.Topic)
		if err == nil {
			_, err = partitionIn(t.Name, len(t.Partitions), strconv.Itoa(int(p.Partition)), unknownPartition)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
