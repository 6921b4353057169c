package restproxy

import (
	"bytes"
	_ "embed"
	"encoding/json"
	"maps"
	"net/http"
	"strings"
	"sync"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/serde/registered"
)

// Options is what the routes work with.
type Options struct {
	// Client makes a client of the guarded port that asks as who does. The proxy closes it.
	Client func(who broker.Who, opts ...client.Option) *client.Client
	// Registry is the schema registry with the rights of who. It is not called without Languages.
	Registry func(who broker.Who) registered.Registry
	// Languages are those of the registry; none refuses the formats that need one.
	Languages map[schema.Type]schema.Language
	// Instances keeps the consumers. Its owner closes it.
	Instances *Instances
	// Address is where clients reach this very member, "host:port". Empty is where each request was sent to.
	Address string
}

type proxy struct {
	Options
	parsed parsedSchemas
}

// call is one request that was let in.
type call struct {
	*router.Call
	p *proxy

	asks *client.Client // made when it is first needed
}

type routes map[string]func(*call) error

const instancePath = "/consumers/{group}/instances/{instance}"

var v2Routes = routes{
	"GET /brokers":                                       (*call).v2Brokers,
	"GET /topics":                                        (*call).v2Topics,
	"GET /topics/{topic}":                                (*call).v2Topic,
	"POST /topics/{topic}":                               (*call).v2Produce,
	"GET /topics/{topic}/partitions":                     (*call).v2Partitions,
	"GET /topics/{topic}/partitions/{partition}":         (*call).v2Partition,
	"POST /topics/{topic}/partitions/{partition}":        (*call).v2Produce,
	"GET /topics/{topic}/partitions/{partition}/offsets": (*call).v2Offsets,

	"POST /consumers/{group}":                       (*call).createInstance,
	"DELETE " + instancePath:                        onInstance((*call).deleteInstance),
	"GET " + instancePath + "/subscription":         onInstance((*call).subscription),
	"POST " + instancePath + "/subscription":        onInstance((*call).subscribe),
	"DELETE " + instancePath + "/subscription":      onInstance((*call).unsubscribe),
	"GET " + instancePath + "/assignments":          onInstance((*call).assignments),
	"POST " + instancePath + "/assignments":         onInstance((*call).assign),
	"GET " + instancePath + "/offsets":              onInstance((*call).committed),
	"POST " + instancePath + "/offsets":             onInstance((*call).commit),
	"POST " + instancePath + "/positions":           onInstance((*call).seek),
	"POST " + instancePath + "/positions/beginning": onInstance(seekTo(client.FromEarliest())),
	"POST " + instancePath + "/positions/end":       onInstance(seekTo(client.FromLatest())),
}

const (
	clusterPath   = "/v3/clusters/{cluster}"
	topicPath     = clusterPath + "/topics/{topic}"
	partitionPath = topicPath + "/partitions/{partition}"
	groupPath     = clusterPath + "/consumer-groups/{group}"
	consumerPath  = groupPath + "/consumers/{consumer}"
	inTopic       = "/{topic}/partitions/{partition}"

	// cloudPrefix stands before the paths of v3 at Confluent's cloud, whose tools know no others.
	cloudPrefix = "/kafka"
)

var byPartition = by{"topic_name": "topic", "partition_id": "partition"}

var v3Routes = routes{
	"GET /v3/clusters":                                            (*call).clusters,
	"GET " + clusterPath:                                          (*call).cluster,
	"GET " + clusterPath + "/brokers":                             (*call).brokers,
	"GET " + clusterPath + "/brokers/{broker}":                    (*call).broker,
	"GET " + clusterPath + "/brokers/{broker}/partition-replicas": (*call).brokerReplicas,
	"GET " + clusterPath + "/brokers/{broker}/configs":            listOf("KafkaBrokerConfig", (*call).configsOfBroker),
	"GET " + clusterPath + "/brokers/{broker}/configs/{name}":     oneOf("config", (*call).configsOfBroker, by{"name": "name"}),
	"GET " + clusterPath + "/broker-configs":                      listOf("KafkaClusterConfig", (*call).configsOfCluster),
	"GET " + clusterPath + "/broker-configs/{name}":               oneOf("config", (*call).configsOfCluster, by{"name": "name"}),

	"GET " + clusterPath + "/topics":  (*call).topics,
	"POST " + clusterPath + "/topics": (*call).createTopic,
	"GET " + topicPath:                (*call).topic,
	"PATCH " + topicPath:              (*call).growTopic,
	"DELETE " + topicPath:             (*call).deleteTopic,
	"POST " + topicPath + "/records":  (*call).v3Produce,

	"GET " + topicPath + "/configs":           listOf("KafkaTopicConfig", (*call).configsOfTopic),
	"POST " + topicPath + "/configs:alter":    (*call).alterConfigs,
	"GET " + topicPath + "/configs/{name}":    oneOf("config", (*call).configsOfTopic, by{"name": "name"}),
	"PUT " + topicPath + "/configs/{name}":    (*call).setConfig,
	"DELETE " + topicPath + "/configs/{name}": (*call).resetConfig,

	"GET " + topicPath + "/partitions":            (*call).partitions,
	"GET " + partitionPath:                        (*call).partition,
	"GET " + partitionPath + "/replicas":          listOf("KafkaReplica", (*call).replicasOfPath),
	"GET " + partitionPath + "/replicas/{broker}": oneOf("replica", (*call).replicasOfPath, by{"broker_id": "broker"}),
	"GET " + partitionPath + "/reassignment":      (*call).reassignments,

	"GET " + clusterPath + "/consumer-groups":        listOf("KafkaConsumerGroup", (*call).groupsOfCluster),
	"GET " + groupPath:                               (*call).group,
	"GET " + groupPath + "/consumers":                listOf("KafkaConsumer", (*call).consumersOfPath),
	"GET " + consumerPath:                            oneOf("consumer", (*call).consumersOfPath, by{"consumer_id": "consumer"}),
	"GET " + consumerPath + "/assignments":           listOf("KafkaConsumerAssignment", (*call).assignmentsOfPath),
	"GET " + consumerPath + "/assignments" + inTopic: oneOf("assignment", (*call).assignmentsOfPath, byPartition),
	"GET " + groupPath + "/lags":                     listOf("KafkaConsumerLag", (*call).lagsOfPath),
	"GET " + groupPath + "/lags" + inTopic:           oneOf("lag", (*call).lagsOfPath, byPartition),
	"GET " + groupPath + "/lag-summary":              (*call).lagSummary,

	"GET " + clusterPath + "/acls":        listOf("KafkaAcl", (*call).rulesOfQuery),
	"POST " + clusterPath + "/acls":       (*call).createRule,
	"POST " + clusterPath + "/acls:batch": (*call).createRules,
	"DELETE " + clusterPath + "/acls":     (*call).deleteRules,
}

// Mount adds the routes to a door.
func Mount(door *router.Router, o Options) {
	p := &proxy{Options: o}
	v3 := routes{}
	for pattern, route := range v3Routes {
		v3[pattern] = inCluster(route)
		v3[strings.Replace(pattern, " ", " "+cloudPrefix, 1)] = v3[pattern]
	}
	none := []byte("{}")
	door.Mount(router.Set{Routes: p.bind(v2Routes), Refuse: refuseV2, OpenAPI: described()})
	door.Mount(router.Set{Routes: p.bind(v3), Refuse: refuseV3, OpenAPI: none})
	door.Mount(router.Set{
		Routes: p.bind(routes{"GET " + instancePath + "/records": (*call).records}), Refuse: refuseV2, OpenAPI: none,
		Patience: maxPollWait + router.DefaultPatience,
	})
}

func (p *proxy) bind(all routes) map[string]router.Route {
	bound := map[string]router.Route{}
	for pattern, route := range all {
		bound[pattern] = func(x *router.Call) error {
			c := &call{Call: x, p: p}
			defer c.closeClient()
			return route(c)
		}
	}
	return bound
}

//go:embed openapi.json
var openAPI []byte

// described is openAPI with the paths of v3 once more, behind cloudPrefix. One that cannot be read is the door's to tell of.
var described = sync.OnceValue(func() []byte {
	var part map[string]map[string]json.RawMessage
	if json.Unmarshal(openAPI, &part) != nil {
		return openAPI
	}
	for path, item := range maps.Clone(part["paths"]) {
		if strings.HasPrefix(path, "/v3/") {
			part["paths"][cloudPrefix+path] = bytes.ReplaceAll(item, []byte(`"operationId": "v3`), []byte(`"operationId": "kafkaV3`))
		}
	}
	return router.AppendJSON(nil, part)
})

// client asks as who has sent the request, until that is answered. It takes no producer id: one for each request would fill the
// tables of the partitions, and a client that repeats its request writes twice anyway.
func (c *call) client() *client.Client {
	if c.asks == nil {
		c.asks = c.p.Client(c.Who, client.WithClientID(c.Who.ClientID), client.WithoutIdempotence(), client.WithCloseTimeout(0),
			client.WithMaxRecordBytes(router.MaxBodyBytes), client.WithMaxBufferedBytes(maxBufferedBytes),
			client.WithDeliveryTimeout(deliveryTimeout))
	}
	return c.asks
}

func (c *call) closeClient() {
	if c.asks != nil {
		_ = c.asks.Close() // each record has had its own answer
	}
}

// origin is how the URLs of a host begin, for who has sent r.
func origin(r *http.Request, host string) string {
	if r.TLS != nil || r.Header.Get("X-Forwarded-Proto") == "https" {
		return "https://" + host
	}
	return "http://" + host
}
